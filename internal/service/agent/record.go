package agent

import (
	"maps"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/host"
)

// record is the host's history of two days: summaries of its signals, and its absences. The mutex of its
// store guards it.
type record struct {
	// summaries outlast the rings, which exist only while the agent pings their peer.
	summaries map[seriesKey][]fitness.Summary
	absences  []fitness.Absence
	// orderedUntil is the time up to which an order explains that the host or its member stops.
	orderedUntil int64
	// restartOrdered is true from an order to restart the member until that restart is seen.
	restartOrdered bool
	// urgent asks for an early save.
	urgent chan struct{}
}

type seriesKey struct {
	signal fitness.Signal
	peer   string
}

// recordAge is how far back a record reaches.
func recordAge(period time.Duration) time.Duration {
	return fitness.RecordSize * fitness.WindowSize * period
}

// appendBounded appends v, and drops the oldest element if the list is full.
func appendBounded[T any](list []T, v T, size int) []T {
	if len(list) >= size {
		list = slices.Delete(list, 0, 1)
	}
	return append(list, v)
}

// summarize feeds a ring's newest sample to its summarizer, and stores the summary when a window is
// complete.
func (r *record) summarize(g *ring) {
	if g.summarizer == nil {
		return
	}
	if s, complete := g.summarizer.Add(*g.newest()); complete {
		k := seriesKey{g.signal, g.peer}
		r.summaries[k] = appendBounded(r.summaries[k], s, fitness.RecordSize)
	}
}

// summariesAfter copies the summaries above a sequence number. With 0 it copies all, including those
// of earlier runs.
func (r *record) summariesAfter(k seriesKey, after uint64) []fitness.Summary {
	all := r.summaries[k]
	i := len(all)
	for i > 0 && (after == 0 || all[i-1].Seq > after) {
		i--
	}
	return append([]fitness.Summary(nil), all[i:]...)
}

// addAbsence records that the host was away, and asks for an early save.
func (r *record) addAbsence(cause fitness.Cause, from, to int64) {
	a := fitness.Absence{From: time.UnixMicro(from).UTC(), To: time.UnixMicro(to).UTC(), Cause: cause}
	r.absences = appendBounded(r.absences, a, fitness.MaxAbsences)
	r.saveSoon()
}

// saveSoon asks for an early save of the record. It never waits.
func (r *record) saveSoon() {
	select {
	case r.urgent <- struct{}{}:
	default:
	}
}

// updateAbsences records a gap between two ticks as a stall, and drops an absence that has grown too old.
func (r *record) updateAbsences(previous, now int64, period time.Duration) {
	if previous != 0 && now-previous >= fitness.ShortestStall(period).Microseconds() {
		r.addAbsence(fitness.Stalled, previous, now)
	}
	if len(r.absences) > 0 && now-r.absences[0].To.UnixMicro() > recordAge(period).Microseconds() {
		r.absences = slices.Delete(r.absences, 0, 1)
	}
}

// addRestart records that the host or its member is back, unless an order explains the restart.
func (r *store) addRestart(lastSeen, now int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.record.orderedUntil == 0 || lastSeen > r.record.orderedUntil {
		r.record.addAbsence(fitness.Restarted, lastSeen, now)
	}
}

// setOrderedUntil sets the time up to which restarts are no absences, and returns the previous one.
func (r *store) setOrderedUntil(until int64) (previous int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous, r.record.orderedUntil = r.record.orderedUntil, until
	return previous
}

// setRestartOrdered sets whether an ordered restart of the member is still to be seen, and returns the
// previous value.
func (r *store) setRestartOrdered(ordered bool) (previous bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous, r.record.restartOrdered = r.record.restartOrdered, ordered
	return previous
}

// takeOrderedRestart reports whether an order explains a restart of the member. One order explains one restart, so a
// crash right after it counts.
func (r *store) takeOrderedRestart(now int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	ordered := r.record.restartOrdered && now <= r.record.orderedUntil
	r.record.restartOrdered = false
	return ordered
}

// keepPeers drops the summaries of hosts that are not in peers.
func (r *store) keepPeers(peers map[string]*peer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.record.summaries, func(k seriesKey, _ []fitness.Summary) bool { return k.peer != "" && peers[k.peer] == nil })
}

// excuseOrder keeps the restarts that an order causes out of the record, and an ordered restart of the member out of
// the stability signal. Call done when the order has ended.
func (a *Agent) excuseOrder(verb membership.Verb) (done func(host.Result)) {
	if verb == membership.SaveSnapshot || verb == membership.StoreSwap {
		return func(host.Result) {}
	}
	previous := a.store.setOrderedUntil(a.store.now() + orderTimeout.Microseconds())
	awaited := false // whether an earlier order's restart is still to be seen
	if verb == membership.Restart {
		awaited = a.store.setRestartOrdered(true)
	}
	return func(r host.Result) {
		if verb == membership.Restart && r.Outcome == host.Refused && !awaited {
			a.store.setRestartOrdered(false)
		}
		// systemd may still be at work when the order ends.
		margin := fitness.WindowSize * a.o.Config.Period.Std()
		if verb == membership.Reboot || verb == membership.Run {
			margin = max(margin, orderTimeout)
		}
		until := max(previous, a.store.now()+margin.Microseconds())
		if r.Outcome == host.Refused {
			until = previous
		}
		a.store.setOrderedUntil(until)
	}
}
