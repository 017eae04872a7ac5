package cause

import (
	"fmt"

	"suffrage/fitness/shortage"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// Package shortage defines these, because the choice of hosts needs them too.
const severeShare, busyShare = shortage.Severe, shortage.BusyPressure

func countsNoPressure(l Load) bool { return shortage.CountsNoPressure(l) }

func isUnderMemoryPressure(l Load) bool {
	return l.Memory >= NotableShare || shortage.SwapsHeavily(l) || shortage.Thrashes(l)
}

// judgeLoad finds a host that is short of memory or processor time.
func (e Evidence) judgeLoad(v Voter) *Finding {
	if v.Load == nil {
		return nil
	}

	// Memory comes first, because swapping causes every other pressure.
	if e.isAtMemoryLimit(v) {
		return e.describeMemoryLimit(v)
	}
	if e.lacksMemory(v) {
		return newFinding(v.Name, Memory, v.Pauses.longest(), describeMemory(*v.Load), e.describeStandstill(v))
	}
	return e.findProcessorShortage(v)
}

func (e Evidence) isAtMemoryLimit(v Voter) bool {
	// The kernel's count may include other services, so etcd must have ended too.
	wasKilled := v.Load.LimitKills > 0 && (v.hasExited() || v.Silent)
	isHeldBack := v.Load.MemoryLimit > 0 && (e.suffers(v) || v.Silent)
	return wasKilled || isHeldBack
}

func (e Evidence) describeMemoryLimit(v Voter) *Finding {
	l := *v.Load
	f := newFinding(v.Name, Memory, v.Pauses.longest(),
		sentenceIf(l.MemoryLimit > 0, "The kernel holds it back at %s.", text.Size(l.MemoryLimit)),
		sentenceIf(l.LimitKills > 0, "The kernel killed %s at that limit.", countProcesses(l.LimitKills)),
		e.describeStandstill(v))
	f.Summary = v.Name + "'s etcd is at its memory limit."

	if e.Unit == "" {
		return f.withRemedy(advice.Textf("Raise or remove the memory limit of etcd's unit or container on %s.", v.Name))
	}
	return f.withRemedy(advice.Textf("Raise or remove the memory limit of its unit or container. To see the unit's, run %s",
		advice.Run("systemctl show %s -p MemoryHigh -p MemoryMax", e.Unit).On(v.Name)))
}

func (e Evidence) lacksMemory(v Voter) bool {
	l := *v.Load
	if shortage.OfMemory(l) {
		return true
	}
	hostIsShort := shortage.IsMemoryScarce(l)

	// The kernel has probably killed etcd.
	if shortage.IsMemoryFull(l) && v.hasExited() {
		return true
	}

	// A K3s that is down shows no slow answers.
	if e.isK3sDown(v) && hostIsShort && isUnderMemoryPressure(l) {
		return true
	}

	// Pressure alone does not explain a hang.
	if v.hangs() && !hostIsShort {
		return false
	}

	return isUnderMemoryPressure(l) && e.suffers(v)
}

// suffers reports whether a voter shows any trouble that a shortage can cause.
func (e Evidence) suffers(v Voter) bool {
	isSlow := e.hasToWait(v) || e.holdsReads(v) || e.judgeDisk(v) != nil
	return isSlow || v.Restarts > 0
}

// hasToWait reports whether etcd stood still, or the measuring process beside it.
func (e Evidence) hasToWait(v Voter) bool {
	return e.isPausing(v) || e.shareOf(e.OwnPauses.sumFrom(notablePause)) >= NotableShare
}

func (e Evidence) findProcessorShortage(v Voter) *Finding {
	l := *v.Load
	finding := func(evidence string, share float64) *Finding {
		return newFinding(v.Name, Processor, v.Pauses.longest(), fmt.Sprintf(evidence, formatShare(share)), e.describeStandstill(v))
	}

	// A slow processor ends no etcd, and leaves none silent without pauses. But K3s exits if it cannot renew its Leases.
	isGone := v.hasExited() || v.Silent && !e.isPausing(v)
	mayHaveEndedK3s := e.isK3sDown(v) && shortage.OfProcessor(l.Steal)
	if isGone && !mayHaveEndedK3s {
		return nil
	}

	stealExplainsWaits := e.hasToWait(v) && l.Steal >= NotableShare
	if shortage.OfProcessor(l.Steal) || stealExplainsWaits {
		return finding("Its hypervisor kept %s of the processor time (steal).", l.Steal).
			withRemedy(advice.Textf("Give the virtual machine %s processors of its own, or move other guests away.", v.Name))
	}

	if e.hasToWait(v) && l.Throttled >= NotableShare {
		return finding("A CPU limit throttled etcd in %s of the scheduler's periods.", l.Throttled).
			withRemedy(advice.Textf("Raise or remove the CPU limit of etcd's unit or container on %s.", v.Name))
	}

	if !e.isPausing(v) {
		return nil
	}

	// Only etcd's own wait in the scheduler's queue can explain a hang, and only a long one.
	needed := max(NotableShare, e.pausedShare(v)/2)
	if v.hangs() {
		needed = max(needed, busyShare)
	}
	switch {
	case l.Queued >= needed:
		return e.withPriority(finding("One thread of etcd waited for a processor %s of the time.", l.Queued), v)
	case v.hangs():
		return nil
	case l.CPU >= busyShare:
		return e.withPriority(finding("Processes waited for a processor %s of the time.", l.CPU), v)
	case l.Busy >= shortage.FullyBusy:
		return e.withPriority(finding("Its processors were busy %s of the time.", l.Busy), v)
	}
	return nil
}

func (e Evidence) describeStandstill(v Voter) string {
	share := e.pausedShare(v)
	return sentenceIf(share >= NotableShare, "etcd stood still for %s of the time.", formatShare(share))
}

func describeMemory(l Load) string {
	return joinSentences(
		sentenceIf(l.Memory >= 0.01, "Processes waited for memory %s of the time.", formatShare(l.Memory)),
		sentenceIf(l.MemoryUsed > 0, "%s of it was in use.", formatShare(l.MemoryUsed)),
		sentenceIf(l.SwapIns >= 2, "It swaps in %.0f pages a second.", l.SwapIns),
		sentenceIf(shortage.Thrashes(l) && !shortage.SwapsHeavily(l),
			"It thrashes: programs wait for pages from the disk %.0f times a second.", l.MajorFaults),
		sentenceIf(l.OOMKills > 0, "The kernel ran out of memory, and killed %s.", countProcesses(l.OOMKills)),
	)
}

func countProcesses(n int) string {
	if n == 1 {
		return "1 process"
	}
	return fmt.Sprintf("%d processes", n)
}
