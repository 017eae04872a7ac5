package symptoms

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"suffrage/fitness"
)

// This file makes the samples of fitness.Stall: how long a request that was due at a random moment waited for K3s or etcd.

// resolution is the longest tick of a kernel's clock, by which the answers are timed. A shorter wait counts as none.
const resolution = 10 * time.Millisecond

// moments draws one random moment in each interval. A fixed pace could miss stalls that have one too. Its clock stands still
// while the host sleeps.
type moments struct {
	interval time.Duration
	begin    time.Time
	drawn    int64
	due      time.Duration // the next moment, since begin
}

func newMoments(interval time.Duration) *moments {
	m := &moments{interval: interval, begin: time.Now()}
	m.draw()
	return m
}

func (m *moments) draw() {
	m.due = time.Duration(m.drawn)*m.interval + rand.N(m.interval)
	m.drawn++
}

func (m *moments) untilNext() time.Duration { return max(0, m.due-time.Since(m.begin)) }

// takePassed returns how long each moment that has passed had to wait for this agent, the oldest first. lost is the time that the
// host's clock has missed since the last call. Nobody knows when that was, so it counts as one pause at a random place.
func (m *moments) takePassed(lost time.Duration) (waits []time.Duration) {
	now := time.Since(m.begin)
	m.begin = m.begin.Add(-lost)
	m.drawn = max(m.drawn, int64((now+lost)/m.interval)-fitness.WindowSize) // older ones would leave the window at once
	for ; m.due <= now+lost; m.draw() {
		waits = append(waits, max(0, now-m.due, lost-rand.N(m.interval+lost)))
	}
	return waits
}

// AddLostTime takes a peer's word that this host's clock has stood still, as that of a paused virtual machine does.
func (w *Watcher) AddLostTime(peer string, lost time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lost[peer] += lost
}

// takeLostTime returns the time that two peers have confirmed since the last call. One faulty peer must not make a host look starved.
func (w *Watcher) takeLostTime() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	claims := slices.Sorted(maps.Values(w.lost))
	clear(w.lost)
	if len(claims) < 2 {
		return 0
	}
	return claims[len(claims)-2]
}

// stallMeter joins the agent's own waits with those of its requests.
type stallMeter struct {
	// kubelet is in K3s's process on a host without etcd. It is nil without K3s: there the agent stands in for a missing etcd.
	kubelet *processPing
	record  func(waited time.Duration)
}

// measure records one sample for each wait. The first one is at least as long as that of the last request. It records nothing
// while K3s does not run, because the small agent would make a saturated host look sound.
func (m stallMeter) measure(ctx context.Context, etcd pingResult, waits []time.Duration) {
	answer := etcd
	switch {
	case m.kubelet == nil:
	case etcd.state != refused:
		m.kubelet.close()
	default:
		answer = m.kubelet.check(ctx)
		if answer.state == refused {
			return
		}
	}

	for i, waited := range waits {
		if i == 0 {
			waited = max(waited, answer.waited)
		}
		if waited < resolution {
			waited = 0
		}
		m.record(waited)
	}
}
