package daemon

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/recovery"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// regrowInterval is short, because a restored fleet has one voter until it has grown.
const regrowInterval = time.Second

// regrower requests the voters of a restored fleet as its hosts join. The loop adds them, like any others.
type regrower struct {
	f     *fleet.Client
	right etcd.Right
	log   *slog.Logger
}

// run looks once at each round of the loop. In a fleet that was not restored it ends after the first.
func (r regrower) run(ctx context.Context, loop *control.Loop) {
	var seen *control.State
	for failed := ""; poll.Sleep(ctx, regrowInterval); {
		round := loop.Last()
		if round == nil || round == seen || round.Inputs.View.Error != "" {
			continue
		}
		seen = round
		over, err := r.step(ctx, round.Inputs)
		if err == nil && over {
			return
		}
		if err != nil && err.Error() != failed && ctx.Err() == nil {
			failed = err.Error()
			r.log.Warn("cannot tell or request how a restored fleet grows; trying again", "err", err)
		}
	}
}

// step does what is due. over is true if nothing will be due any more.
func (r regrower) step(ctx context.Context, in membership.Inputs) (over bool, err error) {
	list, err := r.f.Settings.HostList().LoadList()
	if err != nil {
		return true, nil // a fleet that was set up by hand has no list
	}
	var policy etcd.Policy
	err = r.f.Call(ctx, func(ctx context.Context) (err error) {
		policy, err = etcd.LoadPolicy(ctx, r.f.KV)
		return err
	})
	switch {
	case err != nil:
		return false, err
	case policy.Regrow == nil:
		return r.adoptOlderRestore(ctx, in, list)
	case list.Voters > 1: // the hosts of an older restore are no standbys until the CA has changed the list
		return false, nil
	}
	next := membership.NextRegrow(in, policy.Regrow.At)
	if next.Done || !policy.Regrows() {
		return true, r.f.Call(ctx, func(ctx context.Context) error { return etcd.EndRegrow(ctx, r.f.KV, r.right) })
	}
	now := time.Now().UTC()
	if err := r.markEligible(ctx, next.Mark, membership.Say{Value: true, By: policy.Regrow.By, At: now}); err != nil || next.Target == 0 {
		return false, err
	}
	r.log.Info("the restored fleet grows", "voters", next.Target)
	return false, r.f.Call(ctx, func(ctx context.Context) error { return etcd.RequestRegrow(ctx, r.f.KV, r.right, next.Target, now) })
}

// markEligible keeps a mark that the owner has set since the round.
func (r regrower) markEligible(ctx context.Context, hosts []string, say membership.Say) error {
	if len(hosts) == 0 {
		return nil
	}
	return r.f.Call(ctx, func(ctx context.Context) error {
		_, err := etcd.UpdateMarks(ctx, r.f.KV, hosts, func(m membership.Mark) (membership.Mark, error) {
			if m.Eligible == nil {
				m.Eligible = &say
			}
			return m, nil
		})
		return err
	})
}

// adoptOlderRestore continues a restore of an older version that never got all its voters. That version wrote their
// number into the host list, and let the members add themselves. With three voters or more the restore counts as
// finished: the owner may have removed the others by hand.
func (r regrower) adoptOlderRestore(ctx context.Context, in membership.Inputs, list *identity.List) (over bool, err error) {
	v := in.View
	shrunk := slices.ContainsFunc(in.Operations, func(op membership.Operation) bool { return op.ClusterID == v.ClusterID && op.Out != "" })
	if len(v.Voters()) >= min(3, list.Voters) || len(list.First) == 0 || shrunk {
		return true, nil
	}
	call, cancel := r.f.Settings.WithHostTimeout(ctx)
	defer cancel()
	first, err := r.f.Agents.Standing(call, list.First[0])
	if err != nil {
		return false, err
	}
	if !recovery.MadeByRestore(first.Record) || first.Record.ID != v.ClusterID {
		return true, nil
	}
	r.log.Info("continuing the restore of an older version", "voters", list.Voters)
	return false, r.f.Call(ctx, func(ctx context.Context) error {
		return etcd.AdoptRegrow(ctx, r.f.KV, r.right, recovery.RegrowTo(list.Voters, list.First[0], first.Record.At))
	})
}
