package kube

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// Forget removes the controller's reports from a host's Node when a fleet ends. While a controller
// leads, it does that itself for hosts that have left.
func (n *Nodes) Forget(ctx context.Context, host string) error {
	var err error
	for range patchAttempts {
		node, gerr := n.readMetadata(ctx, host)
		if errors.Is(gerr, errNoNode) {
			return nil
		}
		if gerr != nil {
			return fmt.Errorf("kube: forget %s: %w", host, gerr)
		}
		gone := map[string]any{}
		for _, name := range Reported() {
			if _, there := node.Annotations[name]; there {
				gone[name] = nil
			}
		}
		if len(gone) == 0 {
			return nil
		}
		if err = n.patchMetadataIfUnchanged(ctx, node, gone); err != nil && !apierrors.IsConflict(err) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("kube: forget %s: %w", host, err)
	}
	return nil
}
