package control

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// upgrading is a Book that knows the pods of system-upgrade-controller.
type upgrading struct {
	Book
	pods map[string]string
	err  error
}

func (b upgrading) Upgrades(context.Context) (map[string]string, error) { return b.pods, b.err }

func TestRestartWaitsForAnUpgrade(t *testing.T) {
	for name, tc := range map[string]struct {
		book upgrading
		want string
	}{
		"no upgrade":           {upgrading{}, "step regrade(h3)"},
		"a standby":            {upgrading{pods: map[string]string{"h4": "system-upgrade/apply"}}, "step regrade(h3)"},
		"another voter":        {upgrading{pods: map[string]string{"h2": "system-upgrade/apply"}}, "refused voter-not-responding(h2)"},
		"the pods are unknown": {upgrading{err: errors.New("timeout")}, "refused membership-unknown()"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &armed{testFleet: newTestFleet(period, 3, 2), k3s: true}
				g := f.gatherer()
				g.Agents, g.Policy.Mode, g.Policy.Flavour = f, membership.Active, membership.K3s
				time.Sleep(window + whole)
				in, err := g.Gather(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				for i := range in.View.Hosts {
					in.View.Hosts[i].Node = &membership.Node{}
				}
				op := membership.Begin(in, membership.Plan{Regrade: "h3", To: fitness.EtcdOnly, Member: in.View.Members[2].ID}, 0, "anna", "")
				in.Open, g.Book = &op, tc.book
				if d := g.Decide(t.Context(), &in); d.Key() != tc.want {
					t.Errorf("got %s, want %s", d, tc.want)
				}
			})
		})
	}
}
