package observe

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/rtt"
	"suffrage/internal/rules/cause"
	"suffrage/membership/etcd"
)

// tripsWanted is how many samples a run aims at: more than the 100 that a p99
// needs, since a slow member gives fewer.
const tripsWanted = 150

func (o Options) sampleInterval() time.Duration {
	return min(max(o.For/tripsWanted, 5*time.Millisecond), 400*time.Millisecond)
}

// trips measures one member until end. At a shared URL others may answer, too.
func (o Options) trips(ctx context.Context, id, url string, shared bool, end time.Time) (trip RoundTrip) {
	t, err := o.Etcd.TLS()
	if err != nil {
		return RoundTrip{} // Observe has said so
	}
	dial := func() (*etcd.Conn, error) {
		if !shared {
			return etcd.Dial(url, t)
		}
		ctx, cancel := rtt.WithTimeout(ctx, o.Etcd.Timeout.Std(), rtt.Connect+rtt.Request)
		defer cancel()
		return etcd.DialMember(ctx, url, t, id)
	}
	c, err := dial()
	if err != nil {
		return RoundTrip{}
	}
	defer func() { c.Close() }()
	tick := time.NewTicker(o.sampleInterval())
	defer tick.Stop()
	_ = o.ping(ctx, c) // makes the connection; it is no sample
	var samples []float64
	var times cause.Times
	defer func() { trip.times = times }()
	for time.Now().Before(end) && ctx.Err() == nil {
		begun := time.Now()
		err := o.ping(ctx, c)
		times.Add(time.Since(begun), 1)
		switch {
		case err == nil:
			samples = append(samples, time.Since(begun).Seconds())
		case errors.Is(err, etcd.ErrOtherMember):
			again, err := dial()
			if err != nil { // it has gone from behind this URL
				return tripOf(append(samples, math.Inf(1)))
			}
			c.Close()
			c = again
		case ctx.Err() == nil:
			samples = append(samples, math.Inf(1))
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
	return tripOf(samples)
}

func (o Options) ping(ctx context.Context, c *etcd.Conn) error {
	ctx, cancel := rtt.WithTimeout(ctx, o.Etcd.Timeout.Std(), rtt.Connect+rtt.Request)
	defer cancel()
	return c.Ping(ctx)
}

// tripOf ranks the samples: nearest rank, lost ones after every number.
func tripOf(samples []float64) RoundTrip {
	n := len(samples)
	r := RoundTrip{Count: n}
	if n == 0 {
		return r
	}
	sorted := slices.Sorted(slices.Values(samples))
	rank := func(percent int) *fitness.Figure {
		return new(fitness.Figure(sorted[(n*percent+99)/100-1]))
	}
	r.P50 = rank(50)
	if n >= fitness.WindowSize {
		r.P99 = rank(99)
	}
	for _, s := range samples {
		if math.IsInf(s, 1) {
			r.Lost++
		}
	}
	return r
}
