package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"suffrage/internal/host/journal"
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
	reading, stopReading := context.WithCancel(outside)
	defer stopReading()
	past := lookBack(reading, journal.Query{Unit: o.unit()})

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
		evidence := o.examineEndpoints(ctx)
		evidence.Past = past()
		return report(o, first, first, measurement{}, nil).withEvidence(evidence), ErrUnreachable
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
	var pages sync.WaitGroup
	pages.Go(func() { o.readPagesAgain(ctx, measured) })
	if others := measured.rescueEndpoints(first); len(others) > 0 {
		config := o.Etcd
		config.Endpoints = slices.Compact(slices.Sorted(slices.Values(append(others, config.Endpoints...))))
		observer = etcd.NewObserver(config, etcd.Options{ReadOnly: true})
	}
	last := clarify(observer.Observe(ctx))
	pages.Wait()
	if len(first.Clusters) > len(last.Clusters) {
		last = first // a cluster that went silent still has its data, and may come back
	}
	if len(last.Members) == 0 { // it went away meanwhile: the last list known, with today's error
		last.Members = first.Members
		for i := range last.Members {
			last.Members[i].Responding, last.Members[i].Error = false, "it does not answer any more"
		}
	}
	measured.past = past()
	return report(o, first, last, measured, compare(last)), nil
}

// finishTime is for the program's start, the last sample, and the timeouts of a member that fails during the run.
const finishTime = 9 * time.Second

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

// rescueEndpoints returns the voters that served reads until the end, if another one has stopped doing so. That one may be the only
// endpoint, and its failure must not look like that of all.
func (m measurement) rescueEndpoints(first etcd.Observation) (serving []string) {
	failed := false
	for id, url := range first.Reached {
		switch h := m.of(id).raft; {
		case len(h.reads) == 0: // a learner, or behind a load balancer
		case len(h.served) > 0 && m.ended.Sub(h.served[len(h.served)-1]) < time.Second:
			serving = append(serving, url)
		default:
			failed = true
		}
	}
	if !failed {
		return nil
	}
	return serving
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
