package control

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
)

// distantAgents need ten round trips for a report: a new connection, and a long answer.
type distantAgents struct {
	Agents
	roundTrip time.Duration
}

func (a distantAgents) Pull(ctx context.Context, host string, after uint64) (fitness.Report, error) {
	for trip := range 10 {
		if !poll.Sleep(ctx, a.roundTrip) {
			return fitness.Report{}, ctx.Err()
		}
		if trip >= int(rtt.Connect) && host != "h3" { // h3 sends nothing
			rtt.Progress(ctx)
		}
	}
	return a.Agents.Pull(ctx, host, after)
}

func TestSlowAgentIsNotSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 600 * time.Millisecond
		laptop := netip.MustParseAddr("192.0.2.1")
		rtt.Record(laptop, roundTrip)
		defer rtt.Record(laptop, 0)
		g := newTestFleet(3*time.Second, 3, 0).gatherer()
		g.Agents = distantAgents{g.Agents, roundTrip}
		in, err := g.Gather(t.Context())
		if err != nil || len(in.View.Hosts) != 3 {
			t.Fatalf("%d hosts: %v", len(in.View.Hosts), err)
		}
		for _, h := range in.View.Hosts {
			if h.Reachable != (h.Name != "h3") {
				t.Errorf("%s is reachable: %t (%s)", h.Name, h.Reachable, h.Error)
			}
		}
	})
}
