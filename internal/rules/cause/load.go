package cause

import (
	"fmt"
	"strings"

	"suffrage/internal/base/advice"
)

const (
	// notablePause is more than a process waits on a host that is only busy.
	notablePause Millis = 30
	// notableShare of the time, spent in pauses or under pressure, is trouble.
	notableShare = 0.10
	// severeShare of memory pressure or steal is trouble even if no request was seen to wait.
	severeShare = 0.30
	// busyShare of CPU pressure explains pauses. Alone it means little: on a busy host something nearly always waits.
	busyShare = 0.40
	// FullMemory is a share of used memory that explains a crash. Without swap, the kernel may count no pressure before it.
	FullMemory = 0.95
	// heavySwapping is in pages a second.
	heavySwapping = 250
)

// pausedShare returns the share of the time in which etcd did not run. On its own host no link is in the way, so all of a ping counts.
func (e Evidence) pausedShare(v Voter) float64 {
	paused := v.Pauses.sumFrom(notablePause)
	if v.Load != nil {
		paused = max(paused, v.Pings.sumFrom(notablePause))
	}
	return e.shareOf(paused)
}

func (e Evidence) isPausing(v Voter) bool {
	return e.pausedShare(v) >= notableShare || v.Pauses.longest() >= hungRead
}

// judgeLoad finds a host that is short of memory or processor time. Memory comes first, because swapping causes every other pressure.
func (e Evidence) judgeLoad(v Voter) (f *Finding) {
	if v.Load == nil {
		return nil
	}
	l, pause := *v.Load, v.Pauses.longest()
	waits := e.isPausing(v) || e.shareOf(e.OwnPauses.sumFrom(notablePause)) >= notableShare
	suffers := waits || v.Restarts > 0 || e.holdsReads(v) || e.judgeDisk(v) != nil
	// One pod at its own limit causes pressure too, while the host has memory to spare.
	isShort := l.SwapIns >= heavySwapping || l.MemoryUsed >= FullMemory
	switch {
	case l.Memory >= severeShare && isShort,
		suffers && (isShort || !v.hangs()) && (l.Memory >= notableShare || l.SwapIns >= heavySwapping),
		l.MemoryUsed >= FullMemory && (v.Restarts > 0 || v.Refused > 0):
		f = newFinding(v.Name, Memory, pause, "%s", describeMemory(l))
	case v.Refused > 0 || v.Restarts > 0 || v.Silent && !e.isPausing(v):
		return nil
	case l.Steal >= severeShare || waits && l.Steal >= notableShare:
		f = newFinding(v.Name, Processor, pause, "Its hypervisor kept %s of the processor time (steal).", formatShare(l.Steal))
		f.Next = advice.Textf("Give the virtual machine %s processors of its own, or move other guests away.", v.Name)
	case waits && l.Throttled >= notableShare:
		f = newFinding(v.Name, Processor, pause, "A CPU limit throttled etcd in %s of the scheduler's periods.", formatShare(l.Throttled))
		f.Next = advice.Textf("Raise or remove the CPU limit of etcd's unit or container on %s.", v.Name)
	case e.isPausing(v) && l.Queued >= max(notableShare, e.pausedShare(v)/2) && (!v.hangs() || l.Queued >= busyShare):
		f = newFinding(v.Name, Processor, pause, "One thread of etcd waited for a processor %s of the time.", formatShare(l.Queued))
	case !e.isPausing(v) || v.hangs():
		return nil
	case l.CPU >= busyShare:
		f = newFinding(v.Name, Processor, pause, "Processes waited for a processor %s of the time.", formatShare(l.CPU))
	case l.Busy >= 1-notableShare:
		f = newFinding(v.Name, Processor, pause, "Its processors were busy %s of the time.", formatShare(l.Busy))
	default:
		return nil
	}
	if share := e.pausedShare(v); share >= notableShare {
		f.Evidence += fmt.Sprintf(" etcd stood still for %s of the time.", formatShare(share))
	}
	return f
}

func describeMemory(l Load) string {
	var out []string
	if l.Memory >= 0.01 {
		out = append(out, fmt.Sprintf("Processes waited for memory %s of the time.", formatShare(l.Memory)))
	}
	if l.MemoryUsed > 0 {
		out = append(out, fmt.Sprintf("%s of it was in use.", formatShare(l.MemoryUsed)))
	}
	if l.SwapIns >= 2 {
		out = append(out, fmt.Sprintf("It swaps in %.0f pages a second.", l.SwapIns))
	}
	return strings.Join(out, " ")
}
