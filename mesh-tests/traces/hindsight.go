package main

import (
	"math"
	"slices"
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

// bestFixed returns the voters and the leader with the fastest writes on the last day. Any safe host
// may get a vote. An unsafe one keeps its vote only if there are too few safe hosts.
func (w *world) bestFixed() (best raft) {
	const step = 31 // shares no factor with the number of voters, so each of them is a client
	least, first := math.Inf(1), w.firstVoters().voters
	fewestUnsafe := max(0, w.voters-len(w.hosts)+w.countUnsafe(w.subset(1<<len(w.hosts)-1)))
	for set := range 1 << len(w.hosts) {
		voters := w.subset(set)
		if len(voters) != w.voters || w.countUnsafe(voters) > fewestUnsafe || w.countUnsafe(without(voters, first...)) > 0 {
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

// subset returns the hosts whose bits are set.
func (w *world) subset(bits int) (hosts []int) {
	for h := range w.hosts {
		if bits&(1<<h) != 0 {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

// countUnsafe counts the hosts that sleep or stall, or have no room for a second copy of the database
// beside their server.
func (w *world) countUnsafe(hosts []int) (n int) {
	for _, h := range hosts {
		if w.hosts[h].pauses() || w.available(h, true, false) < 2*databaseSize {
			n++
		}
	}
	return n
}

// memoryLimit is in MiB.
const memoryLimit = 2048

// isNeedless reports whether the incoming host of a swap is not even 5 % better than the outgoing
// one in any signal. Memory above the limit is no advantage.
func (w *world) isNeedless(in, out, t int) bool {
	signals := func(i int) []float64 {
		h, disk := w.hosts[i], w.diskAt(i, t, true)
		return []float64{h.link.mean, h.link.p99, disk.mean, disk.p99,
			float64(max(0, memoryLimit-w.available(i, true, false))), float64(h.pause) / float64(max(1, h.pauseEvery)),
			float64(h.night.length + h.office.length), h.starved.share()}
	}
	return slices.EqualFunc(signals(in), signals(out), func(x, y float64) bool { return x >= 0.95*y })
}
