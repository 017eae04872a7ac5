package main

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/internal/apiserver"
	"suffrage/internal/fleet"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// askEvery is the time between two looks of a controller that does not stand for
// election.
const askEvery = 5 * time.Second

// candidacy is when a controller stands for election: once the API server that it asks
// answers, or where nobody else stands. The election is in etcd, which answers where
// that API server does not, and a leader that gives way (control.ErrAway) to a
// controller that reaches none either would be given way to in turn, without end.
type candidacy struct {
	answers func(ctx context.Context) error // nil: there is no API server to ask
	leads   func(ctx context.Context) error // etcd.ErrNoLeader where nobody stands
	log     *slog.Logger
}

func newCandidacy(f *fleet.Client, log *slog.Logger) candidacy {
	bounded := func(ask func(ctx context.Context) error) func(ctx context.Context) error {
		return func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, f.CallTimeout())
			defer cancel()
			return ask(ctx)
		}
	}
	c := candidacy{log: log, leads: bounded(func(ctx context.Context) error {
		_, err := etcd.Leader(ctx, f.KV)
		return err
	})}
	if f.Nodes != nil {
		c.answers = bounded(func(ctx context.Context) error { return f.Nodes.Answers(ctx, f.Settings.Host) })
	}
	return c
}

// wait returns once the controller is to stand, or with the context's error.
func (c candidacy) wait(ctx context.Context) error {
	for said := false; c.answers != nil; {
		err := c.answers(ctx)
		if !apiserver.Away(err) || errors.Is(c.leads(ctx), etcd.ErrNoLeader) {
			return ctx.Err()
		}
		if !said {
			c.log.Warn("not standing for election: another controller leads, and the API server does not answer this one", "err", err)
			said = true
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(askEvery):
		}
	}
	return nil
}

// reportCandidacy is told whether this controller takes part in the election. It logs each new
// reason why not, and leaves it for /readyz and the metrics.
func reportCandidacy(ctx context.Context, f *fleet.Client, loop *control.Loop, log *slog.Logger) func(error) {
	return func(err error) {
		if err == nil {
			if loop.Blocked.Swap(nil) != nil {
				log.Info("this controller takes part in the election again")
			}
			return
		}
		alarm := "other"
		switch {
		case errors.Is(err, rpctypes.ErrNoSpace):
			alarm = "NOSPACE"
		case errors.Is(err, rpctypes.ErrCorrupt):
			alarm = "CORRUPT"
		}
		what, next := f.Settings.Etcd.Why(ctx, err)
		old := loop.Blocked.Swap(&control.Blocked{Alarm: alarm, What: what})
		if old == nil || old.What != what {
			log.Warn("this controller cannot take part in the election, and tries again", "err", what, "next", next)
		}
	}
}
