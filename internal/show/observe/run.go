package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"suffrage/internal/host/journal"
	"suffrage/internal/rules/incident"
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
	// K3sDataDir makes the run begin with the K3s server on this host. It then goes on if that has no etcd, or one that does not answer.
	K3sDataDir string
	// User and Password log in to an etcd that wants that; User is empty for none.
	User, Password string
	// Progress, if any, is called about once a second. members is 0 while none is known.
	Progress func(elapsed time.Duration, members, responding int)

	// k3sUnit is nil outside tests.
	k3sUnit k3sUnit
}

// Run looks, measures for o.For, looks again and judges. If ctx ends while it measures, it
// judges what it has. If ctx ends before that, Run gives ctx's error.
func Run(outside context.Context, o Options) (Report, error) {
	started := time.Now()
	outside, stop := context.WithCancel(outside)
	defer stop()
	ctx, err := o.login(outside)
	if err != nil {
		return Report{}, err
	}

	query, server := journal.Query{Unit: o.unit()}, o.watchOwnServer(ctx)
	if server != nil {
		query = server.query()
	}
	if !o.Within {
		query.TimeLimit = o.For
	}
	past := lookBack(outside, query)

	look := timedLook{o: o}
	var first etcd.Observation
	if server.hasEtcd() {
		first = look.at(ctx)
	}
	if err := ctx.Err(); err != nil {
		return Report{}, err
	}

	if len(first.Members) == 0 && server != nil {
		first = server.await(ctx, started.Add(o.timeToWait()), first, func() etcd.Observation { return look.at(ctx) })
	}
	if len(first.Members) == 0 {
		return o.reportWithoutMembers(ctx, first, server, past), ErrUnreachable
	}

	o = look.o
	if server != nil && server.waited > 0 {
		o.For = max(o.For-server.waited, min(o.For, minMeasureTime)).Truncate(time.Second)
	}
	r, err := o.measureAndJudge(outside, ctx, first, look.took, past)
	if err != nil || server == nil {
		return r, err
	}
	return r.withEvidence(server.addEvidence(ctx, r.Evidence)), nil
}

// timedLook is the first look at a cluster.
type timedLook struct {
	// o gets the endpoints that the look has found.
	o    Options
	took time.Duration
}

func (l *timedLook) at(ctx context.Context) etcd.Observation {
	began := time.Now()
	ob := l.o.observe(ctx)
	if others := elsewhere(ob); len(others) > 0 {
		l.o = l.o.withEndpoints(others)
		ob = l.o.observe(ctx)
	}
	l.took = time.Since(began)
	return ob
}

func (o Options) observe(ctx context.Context) etcd.Observation {
	return clarify(etcd.NewObserver(o.Etcd, etcd.Options{ReadOnly: true}).Observe(ctx))
}

func (o Options) withEndpoints(more []string) Options {
	o.Etcd.Endpoints = slices.Compact(slices.Sorted(slices.Values(slices.Concat(more, o.Etcd.Endpoints))))
	return o
}

// reportWithoutMembers judges what can be seen without etcd's answers. server may be nil.
func (o Options) reportWithoutMembers(ctx context.Context, ob etcd.Observation, server *ownServer, past func() *incident.Past) Report {
	if server == nil {
		e := o.examineEndpoints(ctx)
		e.Past = past()
		return report(o, ob, ob, measurement{}, nil).withEvidence(e)
	}

	if err := server.files.noEtcd; err != nil {
		ob = etcd.Observation{At: time.Now().UTC(), Error: err.Error()}
	}
	e := server.evidenceAlone(ctx, past())
	o.For = e.Period.Duration().Round(100 * time.Millisecond)

	r := report(o, ob, ob, measurement{}, nil).withEvidence(e)
	if !server.hasEtcd() {
		r.hasNoEtcd, r.Refusals, r.ungated = true, []membership.Refusal{}, nil // there is no vote to move
	}
	return r
}

// measureAndJudge begins with a look that has listed the members. ctx is outside with the login.
func (o Options) measureAndJudge(
	outside, ctx context.Context, first etcd.Observation, firstLook time.Duration, past func() *incident.Past,
) (Report, error) {
	comparer := etcd.NewComparer(o.Etcd)
	compare := func(ob etcd.Observation) *membership.Data {
		var v membership.View
		ob.Fill(&v)
		return comparer.Compare(ctx, v, nil)
	}
	comparing := time.Now()
	compare(first)

	began := time.Now()
	if o.Within {
		o.For = timeToMeasure(o.For, firstLook+began.Sub(comparing))
	}
	measured := o.measure(ctx, first)
	if ctx.Err() != nil {
		o.For = time.Since(began).Round(100 * time.Millisecond)
	}

	// The first login may have ended.
	ctx, err := o.login(context.WithoutCancel(outside))
	if err != nil {
		return Report{}, err
	}

	var pages sync.WaitGroup
	pages.Go(func() { o.readPagesAgain(ctx, measured) })
	last := keepKnown(first, o.withEndpoints(measured.rescueEndpoints(first)).observe(ctx))
	pages.Wait()

	measured.past = past()
	return report(o, first, last, measured, compare(last)), nil
}

// keepKnown fills the last look at a cluster with what only the first one has seen.
func keepKnown(first, last etcd.Observation) etcd.Observation {
	// A cluster that went silent still has its data, and may come back.
	if len(first.Clusters) > len(last.Clusters) {
		return first
	}

	if len(last.Members) == 0 {
		last.ClusterID, last.Members = first.ClusterID, slices.Clone(first.Members)
		for i := range last.Members {
			last.Members[i].Responding, last.Members[i].Error = false, "it does not answer any more"
		}
	}
	return last
}

const (
	// lastAttemptTime is for an attempt at a silent etcd that begins at the last moment, and for the shortest measurement after it.
	lastAttemptTime = 8 * time.Second
	minMeasureTime  = 5 * time.Second
)

// timeToWait returns for how long to keep trying an etcd that does not answer.
func (o Options) timeToWait() time.Duration {
	if o.Within {
		return o.For - finishTime - lastAttemptTime
	}
	return o.For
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
