package control

import (
	"context"
	"errors"
	"fmt"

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
// even if the controller dies in between, and the next one does not come too soon.
func (o *Operator) MoveLeader(ctx context.Context, m membership.LeaderMove) error {
	if err := o.Journal.Check(ctx); err != nil {
		return err
	}
	o.passCrashPoint("before leader record")
	if err := o.Leaders.Record(ctx, m); err != nil {
		return fmt.Errorf("control: %s: %w", m, err)
	}
	if err := o.Journal.Check(ctx); err != nil {
		return err
	}
	o.passCrashPoint("before leader move")
	moveErr := o.Members.MoveLeader(ctx, m.Member)
	o.passCrashPoint("after leader move")
	if moveErr == nil {
		return nil
	}
	m.Error = clipError(moveErr)
	return errors.Join(fmt.Errorf("control: %s: %w", m, moveErr), o.Leaders.Record(ctx, m))
}
