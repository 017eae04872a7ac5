package symptoms

import (
	"context"
	"math"
	"net/netip"
	"time"

	"suffrage/fitness"
	"suffrage/internal/host/pressure"
	"suffrage/internal/host/sockets"
	"suffrage/internal/rules/cause"
)

const (
	// loadInterval is the time between two reads of the kernel's counters.
	loadInterval = 5 * time.Second
	// idleShare of CPU pressure is too little to delay the agent.
	idleShare = 0.25
)

// loadMeter follows the kernel's counters.
type loadMeter struct {
	// root is the directory above procfs, and unit runs etcd.
	root, unit string
	// now is read right before the counters. On a host that thrashes, a minute can pass between the ping and the read.
	now func() time.Time
	// span is for how long a kill counts: as long as the restart that it causes.
	span time.Duration

	reads             timeline[pressure.Counters]
	kills, limitKills timeline[int]
	load              fitness.Load

	// etcd is whose limits count. The search is expensive, so it runs only while etcd is slow or gone.
	etcd               pressure.Scope
	searched           time.Time
	hasRunEtcd, isGone bool
}

// resume follows a long time in which the agent did not run. The older reads then say nothing about now. But a host that
// thrashes stops its agent too, and then those reads are the evidence.
func (m *loadMeter) resume(hasSlept bool) {
	wasShort := len(m.reads) > 0 && cause.IsShortage(m.loadUntil(pressure.Read(m.root, m.etcd, m.now())))
	if hasSlept || !wasShort {
		m.reads, m.load = nil, fitness.Load{}
	}
}

// measure returns the load of the last minute. address is where etcd listens.
func (m *loadMeter) measure(ctx context.Context, ping pingResult, address string) fitness.Load {
	if ping.state != refused {
		m.hasRunEtcd = true
	}
	if m.hasRunEtcd {
		m.followEtcd(ctx, m.now(), ping, address)
	}

	now := m.now()
	if n := len(m.reads); n > 0 && now.Sub(m.reads[n-1].at) < loadInterval {
		return m.load
	}

	// One read from before the last minute stays, because the agent may have stood still since then.
	m.reads.add(now, pressure.Read(m.root, m.etcd, now))
	for len(m.reads) > 2 && now.Sub(m.reads[1].at) >= shareSpan {
		m.reads = m.reads[1:]
	}

	if now.Sub(m.reads[0].at) >= 2*loadInterval {
		m.load = m.summarize(now)
	}
	return m.load
}

// followEtcd searches at once when etcd becomes slow or ends, and then once a minute while that lasts.
func (m *loadMeter) followEtcd(ctx context.Context, now time.Time, ping pingResult, address string) {
	isGone := ping.state == refused
	if isGone != m.isGone {
		m.isGone, m.searched = isGone, time.Time{}
	}

	hasTrouble := isGone || ping.waited >= slowPing
	if hasTrouble && now.Sub(m.searched) >= shareSpan {
		m.etcd, m.searched = m.findEtcd(ctx, address), now
	}
}

// findEtcd prefers etcd's process, whose threads tell more. But the agent's sandbox may hide it, and a killed one is gone.
func (m *loadMeter) findEtcd(ctx context.Context, address string) pressure.Scope {
	if at, err := netip.ParseAddrPort(address); err == nil {
		if pid := sockets.Root(m.root).FindProcess(at); pid != 0 {
			return pressure.ScopeOfProcess(m.root, pid)
		}
	}

	if m.unit == "" {
		return pressure.Scope{}
	}
	return pressure.ScopeOfUnit(ctx, m.unit)
}

// loadUntil returns the load since the oldest read.
func (m *loadMeter) loadUntil(newest pressure.Counters) cause.Load {
	var between []pressure.Counters
	for _, read := range m.reads[1:] {
		between = append(between, read.value)
	}
	return newest.Since(m.reads[0].value, between...)
}

// summarize needs two reads.
func (m *loadMeter) summarize(now time.Time) fitness.Load {
	newest := m.reads[len(m.reads)-1].value
	l, lately := m.loadUntil(newest), newest.Since(m.reads[len(m.reads)-2].value)
	load := fitness.Load{
		CPU: roundShare(l.CPU), Memory: roundShare(l.Memory), IO: roundShare(l.IO), Steal: roundShare(l.Steal),
		Busy:       math.Ceil(100*l.Busy) / 100, // 0 would say that the kernel counts pressure
		MemoryUsed: roundShare(l.MemoryUsed), SwapIns: math.Round(l.SwapIns), MajorFaults: math.Round(l.MajorFaults),
	}

	// Without etcd the limits are the agent's own. The oldest read may be from before the search.
	if m.etcd.IsKnown() {
		load.Throttled, load.Queued = roundShare(lately.Throttled), roundShare(lately.Queued)
		load.MemoryLimit = max(l.MemoryLimit, lately.MemoryLimit)
		m.limitKills.add(now, lately.LimitKills)
	}

	m.kills.add(now, lately.OOMKills)
	load.OOMKills, load.LimitKills = sum(m.kills.keepFrom(now.Add(-m.span))), sum(m.limitKills.keepFrom(now.Add(-m.span)))
	return load
}

// isPauseShared reports whether etcd stands still whenever the agent does, as in a container or virtual machine with a CPU limit.
// No ping can show that. On a host that is only busy, each process waits by itself.
func (m *loadMeter) isPauseShared() bool {
	l := m.load
	isIdle, isLimited := max(l.CPU, l.Busy) < idleShare, max(l.Throttled, l.Steal) >= cause.NotableShare
	return len(m.reads) > 2 && (isIdle || isLimited)
}
