package action

import (
	"context"
	"math"

	"suffrage/internal/base/version"
	"suffrage/internal/fleet"
	"suffrage/membership/etcd"
)

// mayOlderControllerLead reports whether the leading controller's host has another version than this program. Only
// agents tell theirs, and two builds between releases have no order.
func mayOlderControllerLead(ctx context.Context, f *fleet.Client) bool {
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	leader, err := etcd.Leader(ctx, f.KV)
	if err != nil || f.Key == nil {
		return false
	}
	report, err := f.Agents.Pull(ctx, leader.Host, math.MaxInt64) // no samples
	return err == nil && report.Software != version.This().String()
}
