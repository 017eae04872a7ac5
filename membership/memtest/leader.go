package memtest

import (
	"context"

	"suffrage/membership"
)

// leaders keeps leader moves, as etcd does while the Lease is held.
type leaders struct{ *Controller }

// Record stores a leader move. It replaces an earlier record of the same move.
func (l leaders) Record(_ context.Context, m membership.LeaderMove) error {
	return l.call("record leader move", false, func() error {
		l.c.check.checkLeaderMove(l.Controller, m)
		if n := len(l.c.LeaderMoves); n > 0 && l.c.LeaderMoves[n-1].At.Equal(m.At) {
			l.c.LeaderMoves = l.c.LeaderMoves[:n-1]
		}
		l.c.LeaderMoves = append(l.c.LeaderMoves, m)
		return nil
	})
}

// checkMoveRecorded requires that a leader move outside an operation was recorded first.
func (k *checker) checkMoveRecorded(to string) {
	if n := len(k.c.LeaderMoves); k.c.Lease.Open == nil && (n == 0 || k.c.LeaderMoves[n-1].Member != to) {
		k.fail("the leader moves to %s, and nobody wrote that down", to)
	}
}

// checkLeaderMove requires that the leader moves to a voter that answered, while no operation is open, and not
// back and forth.
func (k *checker) checkLeaderMove(p *Controller, m membership.LeaderMove) {
	if m.Error != "" { // it is recorded that it was not made
		return
	}
	k.checkSender(m.String(), p)
	x := k.c.Member(m.Member)
	switch {
	case k.c.Lease.Open != nil:
		k.fail("%s while operation %s is open", m, k.c.Lease.Open.ID)
	case x == nil || x.Learner || !k.wasHealthy(x, &Caller{ViewAt: p.viewAt}):
		k.fail("%s, which does not answer as a voter", m)
	}
	if again := k.ledFrom[m.To]; !again.IsZero() && k.c.Now.Sub(again) < 2*k.c.Policy.Window() {
		k.fail("%s, which the leader left %s ago", m, k.c.Now.Sub(again))
	}
	k.ledFrom[m.From] = k.c.Now
}
