package daemon

import (
	"context"
	"log/slog"
	"slices"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/nodelease"
	"suffrage/membership"
	"suffrage/membership/host"
)

// newNodeKeeper returns what keeps this host's Node Ready while an order restarts its K3s.
func newNodeKeeper(s settings.Settings, log *slog.Logger) *nodelease.Keeper {
	return nodelease.NewKeeper(func() (nodelease.Lease, error) { return nodelease.Open(s.Kubernetes, s.K3s.DataDir) }, log)
}

// stopsKubelet has the orders that stop K3s's kubelet for a time.
var stopsKubelet = []membership.Verb{membership.StartMember, membership.Regrade, membership.Retire, membership.Restart}

// nodeKeepingServer tells the Keeper of those orders.
type nodeKeepingServer struct {
	agent.Server
	keeper *nodelease.Keeper
}

func (s nodeKeepingServer) Order(ctx context.Context, o host.Order) (r host.Result) {
	if !slices.Contains(stopsKubelet, o.Verb) {
		return s.Server.Order(ctx, o)
	}
	s.keeper.Cover(func() bool {
		r = s.Server.Order(ctx, o)
		return r.Outcome != host.Refused
	})
	return r
}
