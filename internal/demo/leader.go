package demo

import (
	"context"
	"maps"
	"slices"
	"time"

	"suffrage/membership/etcd"
)

const (
	// ledTime is what a leader move takes: it is recorded before it is made.
	ledTime = time.Second
	// timedAfter is for how long writes are timed then.
	timedAfter = 3 * time.Second
)

// leadSlow makes the first host that is to be slow the leader, if it votes. That is where a
// slow host costs most, and any election may put it there.
func (s *story) leadSlow(ctx context.Context) {
	for _, name := range slices.Sorted(maps.Keys(s.o.Slow)) {
		h, err := s.fleet.Host(name)
		if err != nil || !h.Voter || !s.o.Active || s.o.Slow[name] == 0 {
			continue
		}
		if err := makeLeader(ctx, s.fleet, h); err != nil {
			s.tell.say("%s could not be made the leader: %v", name, err)
			return
		}
		s.tell.say("%s leads etcd now, as it can after any election", name)
		return
	}
}

// watchLeader tells of the first leader move.
func (s *story) watchLeader(ctx context.Context) {
	if s.led != nil {
		return
	}
	m, err := readFirst(ctx, s.fleet, etcd.LeaderMoves)
	if err != nil || m == nil {
		return // etcd is asked again in a moment
	}
	s.led, s.ledAt = m, time.Now()
	s.tell.say("the leader moves %s → %s, because %s", m.From, m.To, m.Why)
}
