package writes

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/poll"
)

// bursts say how a host starves: all its processes stop for a part of each cycle. The zero value never stops them.
type bursts struct{ stopped, cycle time.Duration }

// starve stops a voter in bursts, until the returned function is called.
func (c *cluster) starve(voter string, b bursts) (end func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for host := c.servers[voter]; b.cycle > 0 && poll.Sleep(ctx, b.cycle-b.stopped); {
			began := time.Now()
			if err := host.Freeze(); err != nil {
				c.t.Error(err)
			}
			time.Sleep(b.stopped - time.Since(began))
			if err := host.Thaw(); err != nil {
				c.t.Error(err)
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// measureStall times a window of requests that need only a voter's process, at random moments within a span. It judges them as
// the controller judges an agent's samples.
func (c *cluster) measureStall(voter string, span time.Duration) fitness.Reading {
	const period = 3 * time.Second
	now, random := time.Now(), rand.New(rand.NewPCG(2, 0))
	samples := make([]fitness.Sample, fitness.WindowSize)
	var running sync.WaitGroup
	for i := range samples {
		due := time.After(time.Duration(random.Int64N(int64(span))))
		running.Go(func() {
			<-due
			ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			if _, err := c.servers[voter].client.MemberList(ctx, clientv3.WithSerializable()); err != nil {
				c.t.Errorf("a request to %s: %v", voter, err)
			}
			at := now.Add(-time.Duration(len(samples)-1-i) * period)
			samples[i] = fitness.Sample{Seq: uint64(i + 1), At: at.UnixMicro(), Value: time.Since(began).Seconds()}
		})
	}
	running.Wait()
	return fitness.Read(fitness.Series{Signal: fitness.Stall, Samples: samples},
		fitness.Context{Now: now, Period: period, Limit: fitness.DefaultLimits().For(fitness.Stall, 0)})
}
