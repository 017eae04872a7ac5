package main

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"suffrage/fitness"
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
	last page.Look
	at   time.Time
}

// Look is page.Source.
func (p *pageSource) Look(ctx context.Context) (page.Look, error) {
	l, err := p.look(ctx)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, p.fleet.Settings.Etcd.Timeout.Std())
		defer cancel()
		l.Address = p.fleet.VirtualIP(ctx)
	}
	return l, err
}

func (p *pageSource) look(ctx context.Context) (page.Look, error) {
	if s, l := p.loop.Last(), p.leads.Load(); s != nil && l != nil {
		return page.Look{Inputs: s.Inputs, Decision: s.Decision, Rollout: p.loop.Rollout.Load(), Leads: true, Controller: l.Host, Since: l.Since, Series: s.Series}, nil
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
		return page.Look{}, err
	}
	own := p.own
	p.last = page.Look{Inputs: l.Inputs, Decision: l.Decision, Rollout: l.Rollout, Note: l.ControllerNote,
		Series: func(host string) []fitness.Series { return own.Series(host) }}
	if l.Controller != nil {
		p.last.Controller, p.last.Since = l.Controller.Host, l.Controller.Since
	}
	p.history.Take(p.last.Round())
	p.at = time.Now()
	return p.last, nil
}
