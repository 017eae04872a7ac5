package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/demo"
	"suffrage/internal/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// DemoLed is a leader move, and what a client saw that wrote all the time.
type DemoLed struct {
	From         string  `json:"from"`
	To           string  `json:"to"`
	Before       float64 `json:"median_write_ms_before"`
	After        float64 `json:"median_write_ms_after"`
	Writes       int     `json:"writes"`
	FailedWrites int     `json:"failed_writes"`
}

func printLed(c *cobra.Command, r demo.Result) error {
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	out := DemoLed{r.Led.From, r.Led.To, ms(r.Before), ms(r.After), r.Writes.Writes, r.Writes.Failed}
	return printResultf(c, out, "the median write took %.0f ms with %s as the leader, and takes %.0f ms with %s; %d of %d writes failed\n",
		out.Before, out.From, out.After, out.To, out.FailedWrites, out.Writes)
}

// demoLead hands leadership to a host's member.
func demoLead(ctx context.Context, f *demo.Fleet, h demo.Host) error {
	s, err := demoSettings(f, f.Hosts[0], demo.Options{Period: 50 * time.Millisecond})
	if err != nil {
		return err
	}
	return forceLeader(ctx, s, h.Name)
}

// forceLeader makes a voter the leader as an election may, without asking any guard.
func forceLeader(ctx context.Context, s settings.Settings, host string) error {
	ob := etcd.NewObserver(s.Etcd, etcd.Options{}).Observe(ctx)
	for _, m := range ob.Members {
		if m.Name == host {
			return etcd.NewChanger(s.Etcd, s.Member.ElectionTimeout.Std()).MoveLeader(ctx, m.ID)
		}
	}
	return fmt.Errorf("it has no member: %s", ob.Error)
}

// demoLed gives the first leader move.
func demoLed(ctx context.Context, f *demo.Fleet) (*membership.LeaderMove, error) {
	client, err := demoClient(f)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	moves, err := etcd.LeaderMoves(ctx, client)
	if err != nil || len(moves) == 0 {
		return nil, err
	}
	return &moves[0], nil
}
