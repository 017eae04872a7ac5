package readdress

import (
	"context"
	"fmt"
	"slices"

	utilversion "k8s.io/apimachinery/pkg/util/version"

	"suffrage/internal/owner/machine"
	"suffrage/membership"
)

// netpolLoops are the releases of K3s, from the first up to the fix, that start their network policy controller
// before the kubelet has corrected the Node. K3s exits then, again and again (k3s-io/k3s#12639).
var netpolLoops = [][2]string{{"1.30.14", "1.31.0"}, {"1.31.10", "1.31.14"}, {"1.32.6", "1.32.10"}, {"1.33.2", "1.33.6"}, {"1.34.0", "1.34.2"}}

func hasNetpolLoop(release string) bool {
	has, err := utilversion.ParseGeneric(release)
	return err == nil && slices.ContainsFunc(netpolLoops, func(span [2]string) bool {
		return has.AtLeast(utilversion.MustParseGeneric(span[0])) && has.LessThan(utilversion.MustParseGeneric(span[1]))
	})
}

// checkNodeCanBeCorrected refuses to move a server with such a K3s, unless another server works. Only that one's
// API server stays up for correctNode.
func (r *run) checkNodeCanBeCorrected(ctx context.Context, v membership.View) error {
	isOtherServer := func(m membership.Member) bool { return m.Responding && m.ID != r.here.Member }
	clusterWorks := r.voter == voterServes || r.voter == voterMissing
	if r.from == r.to || r.voter == voterArrived || clusterWorks && slices.ContainsFunc(v.Voters(), isOtherServer) {
		return nil
	}
	release, _ := machine.NewStandby(r.s, nil).K3sVersion()(ctx) // standby check reports an unknown one
	if !hasNetpolLoop(release) {
		return nil
	}
	units, err := r.readK3sUnits(ctx)
	if err != nil {
		return err
	}
	given, err := units[0].Settings(r.s.K3s.ConfigDir)
	if err != nil {
		return err
	}
	for _, flag := range []string{"disable-network-policy", "disable-agent"} {
		if off, err := given.On(flag); off || err != nil {
			return err
		}
	}
	return fmt.Errorf("nothing was changed: K3s %s would restart for ever at a new address, because no other server can correct its Node\n"+
		"  → Set disable-network-policy: true in K3s's settings on every server, and run the same command again\n"+
		"  → When all servers have moved, remove that setting and restart K3s", release)
}
