package apiserver

import (
	"context"
	"errors"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

// unknownNodeIP is not an address, so the cloud controller leaves a Node alone while the kubelet's annotation has it.
const unknownNodeIP = "unknown"

// uninitialized is the taint that a kubelet gives a new Node. The cloud controller removes it.
var uninitialized = corev1.Taint{Key: "node.cloudprovider.kubernetes.io/uninitialized", Value: "true", Effect: corev1.TaintEffectNoSchedule}

// ListSilentNodes returns the Nodes whose kubelet has not renewed its Lease after a revision of etcd. It compares no clocks,
// because each kubelet writes its own time.
func ListSilentNodes(ctx context.Context, cfg *rest.Config, revision int64) (silent []string, err error) {
	var nodes, leases meta.PartialObjectMetadataList
	if err := get(ctx, cfg, "/api/v1/nodes", onlyMetadata, &nodes); err != nil {
		return nil, err
	}
	if err := get(ctx, cfg, "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases", onlyMetadata, &leases); err != nil {
		return nil, err
	}

	renewed := map[string]bool{}
	for _, lease := range leases.Items {
		written, err := strconv.ParseInt(lease.ResourceVersion, 10, 64)
		renewed[lease.Name] = err == nil && written > revision
	}
	for _, node := range nodes.Items {
		if !renewed[node.Name] {
			silent = append(silent, node.Name)
		}
	}
	return silent, nil
}

// ForgetNodeAddresses lets any machine take over these Nodes. Each gets the state of a new Node: K3s waits until the
// cloud controller has removed the taint, and that waits until a kubelet has reported its address. Otherwise K3s exits
// on a machine with another address, as CorrectNodeIP explains.
//
// A host that is only away undoes this by itself, also without a restart of K3s. Deleting its Node would lose its
// labels and its pods, and on a server its member.
func ForgetNodeAddresses(ctx context.Context, cfg *rest.Config, names []string) error {
	var failures []error
	for _, name := range names {
		failures = append(failures, forgetAddresses(ctx, cfg, name))
	}
	return errors.Join(failures...)
}

func forgetAddresses(ctx context.Context, cfg *rest.Config, name string) error {
	var node corev1.Node
	path := nodePath(name)
	if err := get(ctx, cfg, path, "", &node); err != nil {
		return ignoreNotFound(err)
	}
	if node.Annotations[k3sNodeIP] == "" { // K3s's cloud controller is off, so nobody would remove the taint
		return nil
	}

	// The taint comes last, because the cloud controller would remove it at once from a Node with a valid address.
	node = corev1.Node{}
	err := mergePatch(ctx, cfg, path+"/status", &node, map[string]any{
		"metadata": map[string]any{"annotations": map[string]string{kubeletNodeIP: unknownNodeIP}},
		"status":   map[string]any{"addresses": nil},
	})
	if err != nil || slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.MatchTaint(&uninitialized) }) {
		return ignoreNotFound(err)
	}
	return ignoreNotFound(mergePatch(ctx, cfg, path, &node, map[string]any{
		"metadata": map[string]any{"resourceVersion": node.ResourceVersion},
		"spec":     map[string]any{"taints": append(node.Spec.Taints, uninitialized)},
	}))
}
