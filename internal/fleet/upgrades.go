package fleet

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"suffrage/internal/base/rtt"
)

// Upgrades is control.UpgradeBook's.
func (b store) Upgrades(ctx context.Context) (map[string]string, error) {
	if b.nodes == nil {
		return nil, nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	pods, err := b.nodes.Upgrades(ctx)
	if apierrors.IsForbidden(err) { // a fleet that never drains may lack the permission
		return nil, nil
	}
	return pods, err
}
