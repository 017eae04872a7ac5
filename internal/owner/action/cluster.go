package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// MoveLeader makes a voter etcd's leader. It checks the guards before it waits for the Lease, and again
// once it holds it.
func MoveLeader(ctx context.Context, f *fleet.Client, actor Actor, host string) (m membership.LeaderMove, err error) {
	plan := func(ctx context.Context, read StateFunc) error {
		state, err := read(ctx)
		if err != nil {
			return err
		}
		var refusals []membership.Refusal
		if m, refusals = membership.LeadTo(state.Inputs, host, actor.By); len(refusals) > 0 {
			return Refuse(refusals, state.Inputs, "the leader was not moved to %s", host)
		}
		m.Why, m.At = cmp.Or(actor.Reason, m.Why), time.Now().UTC()
		return nil
	}
	if err := plan(ctx, f.Inspect); err != nil || m.From == m.To {
		return m, err
	}
	err = f.WithLease(ctx, m.String(), f.Progress, func(ctx context.Context, o *control.Operator) error {
		if err := plan(ctx, f.State); err != nil || m.From == m.To {
			return err
		}
		unheld, err := o.MoveLeader(ctx, m)
		if err == nil && unheld != "" {
			f.Progress.Printf("%s", view.Wrap("note: some writes may have failed, because "+unheld, ""))
		}
		return err
	})
	if errors.As(err, new(*RefusedError)) {
		return m, err
	}
	return m, f.ExplainWrite(err)
}

// AcceptCluster accepts a restored cluster and cancels the work that it brought back. It returns the
// IDs of the voters.
func AcceptCluster(ctx context.Context, f *fleet.Client, id string) ([]string, error) {
	stop := f.Progress.IfSlow("Waiting for etcd")
	v := f.ViewEtcd(ctx)
	stop()
	if v.Error != "" {
		return nil, fmt.Errorf("membership-unknown: %s", v.Error)
	}
	if v.ClusterID != id {
		return nil, config.Invalid(fmt.Errorf("the running cluster is %s, not %s; nothing was changed", v.ClusterID, id))
	}
	var voters []string
	for _, m := range v.Voters() {
		voters = append(voters, m.ID)
	}
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	notes, err := etcd.CancelRestoredWork(ctx, f.KV, time.Now().UTC())
	if err != nil {
		return nil, f.ExplainWrite(err)
	}
	for _, note := range notes {
		f.Progress.Printf("%s", view.Wrap(note, ""))
	}
	return voters, f.ExplainWrite(etcd.Accept(ctx, f.KV, id, voters, time.Now().UTC()))
}

// WithdrawRemoval cancels a removal request, unless it belongs to the open operation.
func WithdrawRemoval(ctx context.Context, f *fleet.Client, host string) error {
	op, err := f.OpenOperation(ctx)
	if err != nil {
		return err
	}
	open := cmp.Or(op, &membership.Operation{}).ID
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	if !f.Settings.Distro().RemovesByNode {
		return etcd.WithdrawStale(ctx, f.KV, host, open)
	}
	if err := f.CheckWrites(); err != nil {
		return err
	}
	return f.Nodes.Withdraw(ctx, host, func(there membership.Removal) error {
		if open != "" && there.Operation == open {
			return fmt.Errorf("operation %s is open and cancels the request itself", open)
		}
		return nil
	})
}
