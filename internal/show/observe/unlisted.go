package observe

import (
	"context"
	"os"
	"sync"
	"time"

	"suffrage/internal/base/text"
	"suffrage/internal/rules/cause"
)

// examineTime is enough to tell a hang from a pause.
const examineTime = 3 * time.Second

// examineEndpoints gathers evidence if no endpoint has listed the members. With --k3s, one etcd that hangs is enough for that.
// It covers only the endpoints that accept a connection and then stay silent. The report's troubles explain the others.
func (o Options) examineEndpoints(ctx context.Context) cause.Evidence {
	e := cause.Evidence{Period: cause.MillisOf(examineTime), Unit: o.unit()}
	voters := make([]cause.Voter, len(o.Etcd.Endpoints))
	var wg sync.WaitGroup
	for i, endpoint := range o.Etcd.Endpoints {
		wg.Go(func() { voters[i] = o.examineEndpoint(ctx, endpoint) })
	}
	wg.Wait()
	for _, v := range voters {
		if v.Silent {
			e.Voters = append(e.Voters, v)
		}
	}
	return e
}

func (o Options) examineEndpoint(ctx context.Context, endpoint string) (v cause.Voter) {
	ctx, stop := context.WithTimeout(ctx, examineTime)
	defer stop()
	p, ok := o.newPinger(endpoint)
	if !ok {
		return v
	}
	c, err := dialPing(ctx, p.endpoint.Host, smallSegment)
	if err != nil {
		return v
	}
	defer c.close()
	v.Name = p.endpoint.Host
	var load sync.WaitGroup
	if name, err := os.Hostname(); err == nil && o.K3s && isOwnAddress(p.endpoint.Hostname()) { // without K3s it may be a tunnel
		v.Name = text.Line(name)
		load.Go(func() { v.Load = new(watchLoad(ctx, endpoint)) })
	}
	x, err := c.greet(ctx, p.endpoint, p.tls)
	stop()
	load.Wait()
	v.Silent = err != nil && x.pause > examineTime*2/3
	v.Pauses.Add(x.pause, 1)
	return v
}
