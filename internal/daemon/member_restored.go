package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"suffrage/internal/fleet"
	"suffrage/internal/poll"
	"suffrage/internal/settings"
	"suffrage/internal/setup"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/host"
)

// The first voters of a restored fleet cannot make a cluster together, because the first of them has it
// already. The others join it as learners, in the order of the host list, and promote themselves. They
// begin when all of them answer, so there are two voters only for a moment.

// joinRestored adds this host to the restored cluster as a learner, and returns the peer URLs of all
// members. It returns nil if the fleet was not restored, or if this host has been a member.
func joinRestored(ctx context.Context, s settings.Settings, log *slog.Logger) (peers map[string]string, err error) {
	if here, err := s.Standing(); err != nil || here.Datastore || !setup.JoinsRestored(s) {
		return nil, err
	}
	err = retry(ctx, s, log, "this host has no vote yet", func(f *fleet.Client) error {
		peers, err = tryJoinRestored(ctx, f)
		return err
	})
	return peers, err
}

func tryJoinRestored(ctx context.Context, f *fleet.Client) (map[string]string, error) {
	s := f.Settings
	l, err := s.HostList().LoadList()
	if err != nil {
		return nil, err
	}
	position := slices.Index(l.First, s.Host)
	if position < 1 {
		return nil, nil
	}
	standing := func(name string) (host.Standing, error) {
		ctx, cancel := s.WithHostTimeout(ctx)
		defer cancel()
		st, err := f.Agents.Standing(ctx, name)
		if err != nil {
			err = errors.New("no answer from the agent of " + name)
		}
		return st, err
	}
	if first, err := standing(l.First[0]); err != nil || first.Record == nil || first.Record.By != host.ByReset {
		return nil, err
	}
	if hosts, all := l.Founders(); !all {
		return nil, fmt.Errorf("%d of %d first voters have joined", len(hosts), l.Voters)
	}
	v, own, err := findOwnMember(ctx, f)
	if err != nil {
		return nil, err
	}
	if own != nil {
		if !own.Learner || len(own.ClientURLs) > 0 {
			return nil, nil // it has lost its datastore, and must not come back with the same ID
		}
		peers := map[string]string{}
		for _, m := range v.Members {
			peers[m.Host] = f.PeerURL(m.Host)
		}
		return peers, nil
	}
	if started, err := host.Started(s.Data); started || err != nil {
		return nil, err // its member was removed
	}
	if len(v.Members) != position || len(v.Voters()) != position {
		return nil, errors.New(l.First[position-1] + " gets its vote first")
	}
	for _, name := range l.First {
		if _, err := standing(name); err != nil {
			return nil, err
		}
	}
	if err := changeMembers(ctx, f, func(ctx context.Context, m control.Members) error { return m.AddLearner(ctx, f.PeerURL(s.Host)) }); err != nil {
		return nil, err
	}
	return nil, errors.New("it was added as a learner")
}

// promoteSelf gives this host's learner its vote, once it has caught up.
func promoteSelf(ctx context.Context, s settings.Settings, log *slog.Logger) {
	_ = retry(ctx, s, log, "this host's learner has no vote yet", func(f *fleet.Client) error { // it ends with the member
		_, own, err := findOwnMember(ctx, f)
		if err != nil || own == nil || !own.Learner {
			return err
		}
		return changeMembers(ctx, f, func(ctx context.Context, m control.Members) error { return m.Promote(ctx, own.ID) })
	})
}

func findOwnMember(ctx context.Context, f *fleet.Client) (v membership.View, own *membership.Member, err error) {
	if v = f.ViewEtcd(ctx); v.Error != "" {
		return v, nil, errors.New(v.Error)
	}
	if i := slices.IndexFunc(v.Members, func(m membership.Member) bool { return m.Host == f.Settings.Host }); i >= 0 {
		own = &v.Members[i]
	}
	return v, own, nil
}

// changeMembers makes one change under the Lease, while no operation is open.
func changeMembers(ctx context.Context, f *fleet.Client, change func(context.Context, control.Members) error) error {
	return f.WithLease(ctx, "first vote of "+f.Settings.Host, nil, func(ctx context.Context, o *control.Operator) error {
		if open, err := f.OpenOperation(ctx); err != nil {
			return err
		} else if open != nil {
			return errors.New("operation " + open.ID + " is open")
		}
		if err := o.Journal.Check(ctx); err != nil {
			return err
		}
		return change(ctx, o.Members)
	})
}

// retry calls try with the current host list until it succeeds, and logs each new reason.
func retry(ctx context.Context, s settings.Settings, log *slog.Logger, message string, try func(*fleet.Client) error) error {
	for last := ""; ; {
		f, err := fleet.Open(s.Path, nil)
		if err == nil {
			err = try(f)
			f.Close()
		}
		if err == nil {
			return nil
		}
		if err.Error() != last && ctx.Err() == nil {
			last = err.Error()
			log.Info(message, "waits", last)
		}
		if !poll.Sleep(ctx, foundEvery) {
			return ctx.Err()
		}
	}
}
