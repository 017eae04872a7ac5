package kube_test

import (
	"fmt"
	"testing"
	"time"

	"suffrage/membership"
	"suffrage/membership/kube"
	"suffrage/mesh-tests/kubetest"
)

// The Writer has only the permissions that Suffrage ships.
func TestVoterLosesTheNameOfItsRemovedMember(t *testing.T) {
	t.Parallel()
	const user, removed = "system:serviceaccount:suffrage:suffrage", "etcd.k3s.cattle.io/removed-node-name"
	s := kubetest.New(t, user)
	s.Create(t, nodes, server("h3", "h3-new", "10.0.0.3"))
	forK3s(t, s)
	n := connectAs(t, s, user)
	dryRun := func(in *membership.Inputs) { in.Policy.Mode = membership.DryRun }
	for _, c := range []struct {
		name       string
		annotation map[string]any
		change     func(*membership.Inputs)
		cleared    bool
	}{
		{name: "a voter", cleared: true},
		{name: "dry-run after a swap", cleared: true, change: func(in *membership.Inputs) {
			dryRun(in)
			in.Operations = []membership.Operation{{ID: "op1", In: "h3", Out: "h4"}}
		}},
		{name: "dry-run without a swap", change: dryRun},
		{name: "a learner", change: func(in *membership.Inputs) { in.View.Members[2].Learner = true }},
		{name: "an old request", annotation: map[string]any{"etcd.k3s.cattle.io/remove": "true"}},
		{name: "a removal by Suffrage", annotation: map[string]any{"suffrage.io/removal": "{}"}},
		{name: "removed since the round", annotation: map[string]any{removed: "h3-new"}},
		{name: "the Node names no member", annotation: map[string]any{"etcd.k3s.cattle.io/node-name": nil}},
	} {
		s.Patch(t, nodes+"/h3", patch(map[string]any{removed: "h3-old", kube.AsOf: nil,
			"etcd.k3s.cattle.io/remove": nil, "suffrage.io/removal": nil}))
		if c.annotation != nil {
			s.Patch(t, nodes+"/h3", patch(c.annotation))
		}
		in, d := fleetOf(time.Now())
		in.Policy.Flavour, in.Policy.Mode, in.View.Members[2].Name = "k3s", membership.Active, "h3-new"
		if c.change != nil {
			c.change(&in)
		}
		w, _, stop := teller(t, n, 10*time.Millisecond)
		w.Offer(in, d)
		until(t, func() error { // a pass writes AsOf after it has cleared the name
			if got := annotations(t, s, "h3"); got[kube.AsOf] == "" || (got[removed] == "") != c.cleared {
				return fmt.Errorf("%s: the Node has %v", c.name, got)
			}
			return nil
		})
		stop()
	}
}
