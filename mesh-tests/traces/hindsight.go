package main

import (
	"math"
	"slices"

	"suffrage/membership"
)

// This file judges by the ground truth. It uses none of the product's rules, or a mistake in them
// would excuse itself.

// cost sums up one write a second. A write that takes longer than the election timeout counts as a
// second of stall time, and not for the mean.
type cost struct {
	sum            float64
	writes, stalls int
}

func (c *cost) add(took float64, timeout int) {
	if took > float64(timeout) {
		c.stalls++
	} else {
		c.sum += took
		c.writes++
	}
}

// mean is the mean write time in milliseconds.
func (c cost) mean() float64 {
	if c.writes == 0 {
		return math.Inf(1)
	}
	return 1000 * c.sum / float64(c.writes)
}

// stallTime is in seconds a day.
func (c cost) stallTime() float64 { return float64(c.stalls) * day / float64(c.writes+c.stalls) }

type score struct{ all, lastDay cost }

func (s *score) add(w *world, r *raft, t int) {
	took := w.write(r, t)
	s.all.add(took, w.timeout)
	if t >= w.end-day {
		s.lastDay.add(took, w.timeout)
	}
}

// replay scores voters that never change. With keepLeader, the first leader leads whenever it is present.
func (w *world) replay(r raft, keepLeader bool) (s score) {
	first := r.leader
	for t := range w.end {
		if keepLeader && r.leader != first && w.delay(first, t) < 1 {
			r.leader, r.electAt = first, 0
		}
		w.elect(&r, t)
		s.add(w, &r, t)
	}
	return s
}

// bestFixed returns the allowed voters and the leader with the fastest writes on the last day.
func (w *world) bestFixed() (best raft) {
	const step = 31 // shares no factor with the number of voters, so each of them is a client
	least, first := math.Inf(1), w.firstVoters().voters
	misses := w.findMisses()
	for set := range 1 << len(w.hosts) {
		var voters []int
		for h := range w.hosts {
			if set&(1<<h) != 0 {
				voters = append(voters, h)
			}
		}
		if len(voters) != w.voters || !misses.allowSwaps(without(voters, first...), without(first, voters...), voters) {
			continue
		}
		for _, leader := range voters {
			r, c := raft{voters: voters, leader: leader}, cost{}
			for t := max(0, w.end-day); t < w.end; t += step {
				c.add(w.write(&r, t), w.timeout)
			}
			if best.voters == nil || c.mean() < least {
				best, least = r, c.mean()
			}
		}
	}
	return best
}

// limitSet is a set of limits that a host misses.
type limitSet uint8

const (
	candidateRTT limitSet = 1 << iota
	voterRTT
	walFsync
	backendCommit
	enoughMemory
	safeMemory
	stability
)

// memoryLimit is in MiB.
const memoryLimit = 2048

// limitMisses has the limits that each host and each pair misses.
type limitMisses struct {
	eager bool
	host  [maxHosts]limitSet
	pair  [maxHosts][maxHosts]limitSet
}

func (s limitSet) when(missed bool) limitSet {
	if missed {
		return s
	}
	return 0
}

func (w *world) findMisses() *limitMisses {
	m := &limitMisses{eager: w.placement == membership.PlaceBest}
	for i, h := range w.hosts {
		available := w.available(i, true, false)
		m.host[i] = walFsync.when(w.isOftenOver(0.010, func(t int) float64 { return w.fsync(forWAL, i, t) })) |
			backendCommit.when(w.isOftenOver(0.025, func(t int) float64 { return w.commit(i, t) })) |
			enoughMemory.when(available < memoryLimit) |
			safeMemory.when(available < max(2*databaseSize, 256, h.memory.total/10)) |
			stability.when(h.pause > 0 && (h.pauseEvery <= day/3 || h.pause >= hour))
		for j := range i {
			rtt := func(t int) float64 { return w.linkDelay(i, t) + w.linkDelay(j, t) }
			m.pair[i][j] = candidateRTT.when(w.isOftenOver(float64(w.timeout)/20, rtt)) | voterRTT.when(w.isOftenOver(float64(w.timeout)/10, rtt))
			m.pair[j][i] = m.pair[i][j]
		}
	}
	return m
}

// isOftenOver reports whether the p99 is over a limit in a quarter of the last day's windows.
func (w *world) isOftenOver(limit float64, measure func(t int) float64) bool {
	windows, bad := 0, 0
	for from := max(0, w.end-day); from < w.end; from += window {
		over := 0
		for t := from; t < from+window; t += period {
			if measure(t) > limit {
				over++
			}
		}
		if windows++; over > 1 {
			bad++
		}
	}
	return 4*bad >= windows
}

// allowSwaps reports whether each incoming host may replace another one of the outgoing hosts.
func (m *limitMisses) allowSwaps(in, out, destination []int) bool {
	return len(in) == 0 || slices.ContainsFunc(out, func(o int) bool {
		return m.allowSwap(in[0], o, destination) && m.allowSwaps(in[1:], without(out, o), destination)
	})
}

func (m *limitMisses) allowSwap(in, out int, destination []int) bool {
	incoming, outgoing := m.host[in], m.host[out]
	for _, v := range without(destination, in) {
		incoming |= m.pair[in][v]
		outgoing |= m.pair[out][v]
	}
	if !m.eager {
		return incoming == 0 && outgoing&^candidateRTT != 0
	}
	return incoming&(safeMemory|stability) == 0 && incoming&^outgoing == 0
}

// isNeedless reports whether the incoming host of a swap is not even 5 % better than the outgoing
// one in any signal. Memory above the limit is no advantage.
func (w *world) isNeedless(in, out, t int) bool {
	signals := func(i int) []float64 {
		h, disk := w.hosts[i], w.diskAt(i, t)
		return []float64{h.link.mean, h.link.p99, disk.mean, disk.p99,
			float64(max(0, memoryLimit-w.available(i, true, false))), float64(h.pause) / float64(max(1, h.pauseEvery))}
	}
	return slices.EqualFunc(signals(in), signals(out), func(x, y float64) bool { return x >= 0.95*y })
}
