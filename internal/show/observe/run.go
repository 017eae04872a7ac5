package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"suffrage/membership"
	"suffrage/membership/etcd"
)

// ErrUnreachable means that not one endpoint gave a member list; the report
// that comes with it says why.
var ErrUnreachable = errors.New("observe: no endpoint gave a member list")

// Options are one run.
type Options struct {
	Etcd etcd.Config
	// For is how long to measure, 1s to 1h.
	For time.Duration
	// Within shortens the measurement, so that the whole run takes less than For.
	Within bool
	// Metrics are pages to read instead of looking for them; each says itself
	// which member it is of.
	Metrics []string
	// ElectionTimeout is used where no member tells; 0 assumes K3s's or etcd's
	// default.
	ElectionTimeout time.Duration
	K3s             bool
	// User and Password log in to an etcd that wants that; User is empty for none.
	User, Password string
	// Progress, if any, is called about once a second.
	Progress func(elapsed time.Duration, members, responding int)
}

// Run looks, measures for o.For, looks again and judges. If ctx ends while it measures, it
// judges what it has. If ctx ends before that, Run gives ctx's error.
func Run(ctx context.Context, o Options) (Report, error) {
	outside, started := ctx, time.Now()
	ctx, err := o.login(outside)
	if err != nil {
		return Report{}, err
	}
	observer := etcd.NewObserver(o.Etcd, etcd.Options{ReadOnly: true})
	first := clarify(observer.Observe(ctx))
	if others := elsewhere(first); len(others) > 0 {
		o.Etcd.Endpoints = slices.Compact(slices.Sorted(slices.Values(append(others, o.Etcd.Endpoints...))))
		observer = etcd.NewObserver(o.Etcd, etcd.Options{ReadOnly: true})
		first = clarify(observer.Observe(ctx))
	}
	if err := ctx.Err(); err != nil {
		return Report{}, err
	}
	if len(first.Members) == 0 {
		return report(o, first, first, nil, nil), ErrUnreachable
	}
	comparer := etcd.NewComparer(o.Etcd)
	compare := func(ob etcd.Observation) *membership.Data {
		var v membership.View
		ob.Fill(&v)
		return comparer.Compare(ctx, v, nil)
	}
	compare(first)
	began := time.Now()
	if o.Within {
		o.For = timeToMeasure(o.For, began.Sub(started))
	}
	measured := o.measure(ctx, first)
	if ctx.Err() != nil {
		o.For = time.Since(began).Round(100 * time.Millisecond)
	}
	if ctx, err = o.login(context.WithoutCancel(outside)); err != nil { // the first login may have ended
		return Report{}, err
	}
	last := clarify(observer.Observe(ctx))
	if len(first.Clusters) > len(last.Clusters) {
		last = first // a cluster that went silent still has its data, and may come back
	}
	if len(last.Members) == 0 { // it went away meanwhile: the last list known, with today's error
		last.Members = first.Members
		for i := range last.Members {
			last.Members[i].Responding, last.Members[i].Error = false, "it does not answer any more"
		}
	}
	return report(o, first, last, measured, compare(last)), nil
}

// finishTime is for the program's start, the last sample, and the second reading of the metrics.
const finishTime = 4 * time.Second

// timeToMeasure returns how much of a run's time is left for measuring. The last look at the cluster takes about as
// long as the first. Half of the time is always left, because a p99 needs samples.
func timeToMeasure(run, firstLook time.Duration) time.Duration {
	return max(run-finishTime-2*firstLook, run/2).Truncate(time.Second)
}

// elsewhere is where a quorum answers while none does at the endpoints: they may be those
// of a member that is cut off.
func elsewhere(ob etcd.Observation) []string {
	var out []string
	for _, m := range ob.Members {
		if ob.Error != "" && len(ob.Clusters) == 0 && m.Responding && !m.Learner {
			out = append(out, ob.Reached[m.ID])
		}
	}
	return out
}

func (o Options) login(ctx context.Context) (context.Context, error) {
	if o.User == "" {
		return ctx, nil
	}
	ctx, err := etcd.Login(ctx, o.Etcd, o.User, o.Password)
	if err != nil {
		return nil, fmt.Errorf("observe: %w", err)
	}
	return ctx, nil
}

// measured is what was measured of one member.
type measured struct {
	here  bool
	trip  RoundTrip
	link  RoundTrip
	page  pages
	tried []etcd.Trouble
}

// measure watches every member that answers, all at once, until the time is over or ctx ends.
func (o Options) measure(ctx context.Context, ob etcd.Observation) map[string]*measured {
	end := time.Now().Add(o.For)
	out := map[string]*measured{}
	var wg sync.WaitGroup
	up := 0
	found := o.findPages(ctx, ob)
	for _, m := range ob.Members {
		r := &measured{}
		out[m.ID] = r
		if p, ok := found[m.ID]; ok {
			r.page, r.tried = p.pages, p.tried
		}
		url := ob.Reached[m.ID]
		if url == "" {
			continue
		}
		if m.Responding {
			up++
		}
		shared := slices.Contains(ob.Shared, url)
		r.here = runsHere(m, url, r.page.url)
		wg.Go(func() { r.trip = o.trips(ctx, m.ID, url, shared, end) })
		if !shared && !m.Learner {
			wg.Go(func() { r.link = o.measureLink(ctx, url, end) })
		}
	}
	wg.Go(func() { o.progress(ctx, end, len(ob.Members), up) })
	wg.Wait()
	ctx = context.WithoutCancel(ctx)
	var again sync.WaitGroup
	for _, r := range out {
		if r.page.url != "" {
			again.Go(func() { r.tried = append(r.tried, o.readAgain(ctx, &r.page)...) })
		}
	}
	again.Wait()
	return out
}

func (o Options) progress(ctx context.Context, end time.Time, members, up int) {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		left := time.Until(end)
		if o.Progress != nil {
			o.Progress(o.For-max(left, 0), members, up)
		}
		if left <= 0 {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(left):
		case <-t.C:
		}
	}
}
