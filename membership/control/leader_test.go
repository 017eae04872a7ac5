package control

import (
	"context"
	"testing"

	"suffrage/membership"
)

// unheldMove moves the leader without a hold, and keeps what is recorded.
type unheldMove struct {
	Members
	Journal
	why string
}

func (*unheldMove) Check(context.Context) error { return nil }

func (*unheldMove) MoveLeader(context.Context, string) (string, error) {
	return "writes were not held on h2", nil
}

func (u *unheldMove) Record(_ context.Context, m membership.LeaderMove) error {
	u.why = m.Why
	return nil
}

func (u *unheldMove) Save(_ context.Context, op *membership.Operation) error {
	u.why = op.Why
	return nil
}

func TestRecordsNameUnheldWrites(t *testing.T) {
	const want = "h3 is slow; writes were not held on h2"
	u := &unheldMove{}
	o := Operator{Journal: u, Members: u, Leaders: u}

	if _, err := o.MoveLeader(t.Context(), membership.LeaderMove{Why: "h3 is slow"}); err != nil || u.why != want {
		t.Errorf("a move has the reason %q: %v", u.why, err)
	}
	u.why = "h3 is slow"
	for range 2 { // an operation can move the leader again
		if err := o.moveLeaderFor(t.Context(), membership.Operation{Why: u.why}, "id"); err != nil || u.why != want {
			t.Errorf("an operation has the reason %q: %v", u.why, err)
		}
	}
}
