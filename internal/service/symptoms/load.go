package symptoms

import (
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

// loadMeter follows the kernel's counters, once the host has run etcd.
type loadMeter struct {
	root  string
	reads timeline[pressure.Counters]
	load  fitness.Load
	// pid is etcd's process, or 0. The search reads all of /proc, so it runs only once, at the first slow ping.
	pid      int
	searched bool
}

func (m *loadMeter) forget() { m.reads, m.load = nil, fitness.Load{} }

// measure returns the load of the last minute. address is where etcd listens.
func (m *loadMeter) measure(now time.Time, ping pingResult, address string) fitness.Load {
	if ping.state == unknown || ping.state == refused {
		m.pid, m.searched = 0, false
	}
	if at, err := netip.ParseAddrPort(address); err == nil && ping.waited >= slowPing && !m.searched {
		m.pid, m.searched = sockets.Root(m.root).FindProcess(at), true
	}
	if n := len(m.reads); n > 0 && now.Sub(m.reads[n-1].at) < loadInterval || n == 0 && ping.state == refused {
		return m.load
	}
	counters := pressure.Read(m.root, m.pid, now)
	m.reads.add(now, counters)
	if oldest := m.reads[0]; now.Sub(oldest.at) >= 2*loadInterval {
		l := counters.Since(oldest.value)
		m.load = fitness.Load{CPU: roundShare(l.CPU), Memory: roundShare(l.Memory), IO: roundShare(l.IO), Busy: roundShare(l.Busy),
			Steal: roundShare(l.Steal), MemoryUsed: roundShare(l.MemoryUsed), SwapIns: math.Round(l.SwapIns)}
		if m.pid != 0 { // otherwise the limits are the agent's own
			lately := counters.Since(m.reads[len(m.reads)-2].value) // the oldest read may lack the process
			m.load.Throttled, m.load.Queued = roundShare(lately.Throttled), roundShare(lately.Queued)
		}
	}
	m.reads.keepFrom(now.Add(-shareSpan))
	return m.load
}

// isPauseShared reports whether etcd stands still whenever the agent does, as in a container or virtual machine with a CPU limit.
// No ping can show that. On a host that is only busy, each process waits by itself.
func (m *loadMeter) isPauseShared() bool {
	l := m.load
	isIdle, isLimited := max(l.CPU, l.Busy) < idleShare, max(l.Throttled, l.Steal) >= cause.NotableShare
	return len(m.reads) > 2 && (isIdle || isLimited)
}
