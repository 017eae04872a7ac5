package kube

import (
	"context"
	"errors"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/rtt"
	"suffrage/membership"
)

// K3s leaves k3sRemoved on the Node of a host that gets a vote again. It then keeps the new member when the owner deletes
// that Node (onRemove in pkg/etcd/member_controller.go). So the Writer clears the annotation.

// managedVoters returns the member's name, by host, of each voter whose k3sRemoved may be cleared. Outside mode active,
// these are only the hosts that an operation has changed.
func managedVoters(in membership.Inputs) map[string]string {
	if in.View.Error != "" || !in.Policy.Distro().RemovesByNode {
		return nil
	}
	names := map[string]string{}
	for _, m := range in.View.Voters() {
		changedIt := func(op membership.Operation) bool { return op.In == m.Host || op.Out == m.Host }
		if in.Policy.Mode == membership.Active || slices.ContainsFunc(in.Operations, changedIt) {
			names[m.Host] = m.Name
		}
	}
	return names
}

// hasStaleRemoval reports whether a Node names this member, and an earlier one as removed. Each join makes a new name.
//
// A Node with a removal request never counts. Without k3sRemoved, K3s would carry out an old request again, and
// Suffrage would take a finished one for refused.
func hasStaleRemoval(annotations map[string]string, member string) bool {
	_, requested := annotations[k3sRemove]
	_, ours := annotations[removalAnnotation]
	return member != "" && annotations[k3sName] == member && isRemovalDone(annotations) && annotations[k3sRemoved] != member &&
		!requested && !ours
}

// clearStaleRemovals needs no Lease: a removal that begins meanwhile changes the Node, and this write then fails.
func (n *Nodes) clearStaleRemovals(ctx context.Context, nodes []meta.PartialObjectMetadata, voters map[string]string) (failed error) {
	for _, node := range nodes {
		if !hasStaleRemoval(node.Annotations, voters[node.Name]) {
			continue
		}
		call, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
		err := n.patchMetadataIfUnchanged(call, node, map[string]any{k3sRemoved: nil})
		cancel()
		if !apierrors.IsNotFound(err) {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}
