package control

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"suffrage/internal/base/text"
	"suffrage/membership"
)

// LeaderHistory keeps leader moves. It writes only while the Lease is held. Recording a move
// again replaces it.
type LeaderHistory interface {
	Record(ctx context.Context, m membership.LeaderMove) error
}

// dueLeaderMove returns the leader move that this round has to make, or nil. It changes no votes, so
// mode lead is enough for it.
func dueLeaderMove(d membership.Decision) *membership.LeaderMove {
	if d.Leadership == nil || d.Mode == membership.DryRun || d.Operation != nil {
		return nil
	}
	return d.Leadership.Move
}

// MoveLeader makes one leader move. It records the move before it makes it. So a move counts
// even if the controller dies in between, and the next one does not come too soon. unheld is as in Members.
func (o *Operator) MoveLeader(ctx context.Context, m membership.LeaderMove) (unheld string, err error) {
	if err := o.Journal.Check(ctx); err != nil {
		return "", err
	}
	o.passCrashPoint("before leader record")
	if err := o.Leaders.Record(ctx, m); err != nil {
		return "", fmt.Errorf("control: %s: %w", m, err)
	}
	if err := o.Journal.Check(ctx); err != nil {
		return "", err
	}
	o.passCrashPoint("before leader move")
	unheld, err = o.Members.MoveLeader(ctx, m.Member)
	o.passCrashPoint("after leader move")

	m.Why = withUnheld(m.Why, unheld)
	if err != nil {
		m.Error = clipError(err)
		return unheld, errors.Join(fmt.Errorf("control: %s: %w", m, err), o.Leaders.Record(ctx, m))
	}
	if unheld != "" {
		_ = o.Leaders.Record(ctx, m) // the leader has moved, so the caller has to go on
	}
	return unheld, nil
}

// moveLeaderFor moves the leader as a step of an operation.
func (o *Operator) moveLeaderFor(ctx context.Context, op membership.Operation, to string) error {
	unheld, err := o.Members.MoveLeader(ctx, to)
	if err == nil && unheld != "" {
		op.Why = withUnheld(op.Why, unheld)
		_ = o.saveJournal(ctx, nil, &op) // the leader has moved, so the step has not failed
	}
	return err
}

// withUnheld adds to the reason of a move or an operation which writes were not held. 0.3.0 would reject a new key in these records.
func withUnheld(why, unheld string) string {
	unheld = text.Clip(unheld, maxErrorBytes)
	switch {
	case strings.Contains(why, unheld): // it is empty, or an earlier try has added it
		return why
	case why == "":
		return unheld
	}
	return why + "; " + unheld
}
