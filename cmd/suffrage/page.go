package main

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/page"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// pageSource is what the page shows: the newest round where this controller leads,
// else a look of its own, at most one each round and only while somebody watches.
type pageSource struct {
	fleet   *fleet.Client
	loop    *control.Loop
	history *page.History
	leads   atomic.Pointer[etcd.Leadership] // nil while it stands by

	mu   sync.Mutex // one look at a time
	own  *control.Gatherer
	last fleet.State
	at   time.Time
}

// Look is page.Source.
func (p *pageSource) Look(ctx context.Context) (fleet.State, error) {
	l, err := p.look(ctx)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, p.fleet.Settings.Etcd.Timeout.Std())
		defer cancel()
		l.Address = p.fleet.VirtualIP(ctx)
	}
	return l, err
}

func (p *pageSource) look(ctx context.Context) (fleet.State, error) {
	if s, l := p.loop.Last(), p.leads.Load(); s != nil && l != nil {
		return fleet.State{Inputs: s.Inputs, Decision: s.Decision, Rollout: p.loop.Rollout.Load(), Leads: true, Controller: l, Series: s.Series}, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.at) < p.fleet.Settings.Controller.Round.Std() {
		return p.last, nil
	}
	if p.own == nil {
		p.own = p.fleet.NewGatherer(nil)
	}
	l, err := p.fleet.StateFrom(ctx, p.own)
	if err != nil {
		return fleet.State{}, err
	}
	p.history.Take(page.RoundOf(l))
	p.last, p.at = l, time.Now()
	return p.last, nil
}
