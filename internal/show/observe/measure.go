package observe

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/distro"
	"suffrage/internal/rules/incident"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// measurement is what a run has measured.
type measurement struct {
	members   map[string]*measured // by ID
	ownPauses cause.Times
	unit      string
	past      *incident.Past
	ended     time.Time
}

// measured is what was measured of one member.
type measured struct {
	here  bool
	trip  RoundTrip
	pings pings
	raft  raftHistory
	load  *cause.Load
	page  pages
	tried []etcd.Trouble
}

func (m measurement) of(id string) *measured { return cmp.Or(m.members[id], &measured{}) }

// unit is empty without --k3s, because RKE2 names its members as K3s does.
func (o Options) unit() string {
	if o.K3s {
		return distro.K3s.ServerUnit
	}
	return ""
}

// measure watches all members at once, until the time is over or ctx ends.
func (o Options) measure(ctx context.Context, ob etcd.Observation) measurement {
	end := time.Now().Add(o.For)
	// gRPC would pass a deadline on, and etcd would fail the last read a moment before it.
	running, stop := context.WithCancel(ctx)
	defer stop()
	defer time.AfterFunc(o.For, stop).Stop()
	run := measurement{members: map[string]*measured{}, unit: o.unit()}
	var wg sync.WaitGroup
	up := 0
	for _, m := range ob.Members {
		r := &measured{}
		run.members[m.ID] = r
		if m.Responding {
			up++
		}
		reached := ob.Reached[m.ID]
		url, shared := cmp.Or(reached, advertisedURL(m)), slices.Contains(ob.Shared, reached)
		if url == "" {
			continue
		}
		if !shared && !m.Learner {
			wg.Go(func() { r.pings = o.watchPings(running, url) })
			wg.Go(func() { r.raft = o.watchRaft(running, m.ID, url) })
		}
		if reached != "" {
			wg.Go(func() { r.trip = o.trips(ctx, m.ID, url, shared, end) })
		}
		wg.Go(func() { o.watchHost(ctx, running, m, ob, r) })
	}
	wg.Go(func() { run.ownPauses = o.watchOwnPauses(running) })
	wg.Go(func() { o.progress(ctx, end, len(ob.Members), up) })
	<-running.Done()
	run.ended = time.Now()
	wg.Wait()
	return run
}

// watchHost finds a member's metrics. If the member runs on this host, it also measures the load until running ends.
func (o Options) watchHost(ctx, running context.Context, m membership.Member, ob etcd.Observation, r *measured) {
	reached := ob.Reached[m.ID]
	url := cmp.Or(reached, advertisedURL(m))
	var load cause.Load
	var wg sync.WaitGroup
	wg.Go(func() { load = o.watchLoad(running, url) }) // starts at once, because a starved etcd is slow to show its metrics
	var found foundPage
	switch {
	case reached != "":
		found = o.findPage(ctx, m, url, slices.Contains(ob.Shared, url))
	case runsHere(m, url, ""): // a stalled disk holds Status up, but not the metrics
		found = o.findPage(running, m, url, false)
	}
	wg.Wait()
	r.page, r.tried = found.pages, found.tried
	if r.here = runsHere(m, url, r.page.url); r.here {
		r.load = &load
	}
}

// advertisedURL is where to watch a member that did not answer at first. It is empty if no URL leads there from another host.
func advertisedURL(m membership.Member) string {
	if len(m.ClientURLs) == 0 || isLocalOnly(m) {
		return ""
	}
	return m.ClientURLs[max(slices.IndexFunc(m.ClientURLs, func(u string) bool { return !isThisHost(hostOf(u)) }), 0)]
}

// readPagesAgain reads the metrics at the end of the run.
func (o Options) readPagesAgain(ctx context.Context, run measurement) {
	var wg sync.WaitGroup
	for _, r := range run.members {
		if r.page.url != "" {
			wg.Go(func() { r.tried = append(r.tried, o.readAgain(ctx, &r.page)...) })
		}
	}
	wg.Wait()
}
