package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"suffrage/fitness"
	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/view"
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
			return Refuse(refusals, state.Inputs.Now, "the leader was not moved to %s", host)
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
		return o.MoveLeader(ctx, m)
	})
	if errors.As(err, new(*RefusedError)) {
		return m, err
	}
	return m, f.Explain(err)
}

// handOverTimeout is how long a host that is about to stop tries to have another voter lead.
const handOverTimeout = 2 * time.Second

// HandOverLeader moves the leader away from this host, if it leads, before its etcd stops. An etcd that
// is stopped hands over by itself, but to any voter, also to a distant one.
func HandOverLeader(ctx context.Context, path string, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), handOverTimeout)
	defer cancel()
	f, err := fleet.Open(path, nil)
	if err != nil {
		log.Warn("the leader stays until etcd hands over by itself", "err", err)
		return
	}
	defer f.Close()
	p, err := etcd.LoadPolicy(ctx, f.KV)
	if m := view.NewMode(f, p); err != nil || m.Paused || m.Mode == membership.DryRun {
		return // without a quorum nobody leads
	}
	f.Settings.Controller.HostTimeout = min(f.Settings.Controller.HostTimeout, fitness.Duration(handOverTimeout/2)) // a silent agent must not take it all
	l, err := f.State(ctx)
	m := membership.LeaveTo(l.Inputs, f.Settings.Host)
	if err == nil && m == nil {
		return
	}
	if err == nil {
		err = etcd.NewChanger(f.Settings.Etcd, f.Settings.Member.ElectionTimeout.Std()).MoveLeader(ctx, m.Member)
	}
	if err != nil {
		log.Warn("the leader stays until etcd hands over by itself", "err", err)
		return
	}
	log.Info("this host is about to stop, so another voter leads now", "from", m.From, "to", m.To, "why", m.Why)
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
		return nil, f.Explain(err)
	}
	for _, note := range notes {
		f.Progress.Printf("%s", view.Wrap(note, ""))
	}
	return voters, f.Explain(etcd.Accept(ctx, f.KV, id, voters, time.Now().UTC()))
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
	return f.Nodes.Withdraw(ctx, host, func(there membership.Removal) error {
		if open != "" && there.Operation == open {
			return fmt.Errorf("operation %s is open and cancels the request itself", open)
		}
		return nil
	})
}
