package kube

import (
	"context"
	"slices"

	core "k8s.io/api/core/v1"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"

	"suffrage/internal/base/rtt"
)

// destinations are the Nodes to which the pods of some hosts could move.
type destinations struct {
	others  []statusNode
	drained []statusNode // those of the hosts
	volumes claimedVolumes
}

// readDestinations reads the other Nodes, and the volumes that these pods need. Without pods it reads nothing.
func (n *Nodes) readDestinations(ctx context.Context, hosts []string, pods []core.Pod) (to destinations, err error) {
	if len(pods) == 0 {
		return to, nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	nodes, err := listAll[statusNode](ctx, n, fullNodes)
	if err != nil {
		return to, err
	}
	for _, node := range nodes {
		if slices.Contains(hosts, node.Name) {
			to.drained = append(to.drained, node)
		} else {
			to.others = append(to.others, node)
		}
	}
	if slices.ContainsFunc(pods, hasClaim) {
		to.volumes = n.readClaimedVolumes(ctx)
	}
	return to, nil
}

// wouldLeaveData reports whether a pod's replacement could start on another Node, without the data that the pod has on
// its host. A Node that takes no pods now counts too, because the replacement would wait for it.
func (to destinations) wouldLeaveData(p core.Pod) bool {
	return to.volumes.keepsDataOnHost(p) && slices.ContainsFunc(to.others, func(node statusNode) bool {
		return node.isSelectedBy(p) && to.volumes.allowNode(p, node)
	})
}

// findAllowed returns the Nodes that take pods, and that the pod's node selector, node affinity, tolerations and volumes allow.
func (to destinations) findAllowed(p core.Pod) []statusNode {
	return slices.DeleteFunc(slices.Clone(to.others), func(node statusNode) bool {
		return !node.takesPods() || !node.isSelectedBy(p) || node.repels(p) || !to.volumes.allowNode(p, node)
	})
}

// takesPods reports whether the Node is neither cordoned nor known to be not Ready.
func (w statusNode) takesPods() bool {
	ready := w.toState().Ready
	return !w.Spec.Unschedulable && (ready == nil || ready.Is())
}

// isSelectedBy reports whether the Node matches a pod's node selector and required node affinity. A term that cannot be
// parsed matches no Node, as in the scheduler.
func (w statusNode) isSelectedBy(p core.Pod) bool {
	matches, _ := nodeaffinity.GetRequiredNodeAffinity(&p).Match(&core.Node{ObjectMeta: w.ObjectMeta})
	return matches
}

// canReach reports whether the Node matches a volume's node affinity.
func (w statusNode) canReach(volume core.PersistentVolumeSpec) bool {
	if volume.NodeAffinity == nil || volume.NodeAffinity.Required == nil {
		return true
	}
	matches, _ := scheduling.MatchNodeSelectorTerms(&core.Node{ObjectMeta: w.ObjectMeta}, volume.NodeAffinity.Required)
	return matches
}

// repels reports whether the Node has a taint that keeps a pod away. The taint not-ready does not count: it only follows
// the condition Ready, which takesPods reads.
func (w statusNode) repels(p core.Pod) bool {
	counts := func(t *core.Taint) bool {
		return t.Effect != core.TaintEffectPreferNoSchedule && t.Key != core.TaintNodeNotReady
	}
	// The API server accepts the operators Gt and Lt only if their feature gate is on.
	const comparesNumbers = true
	_, isRepelled := scheduling.FindMatchingUntoleratedTaint(klog.Logger{}, w.Spec.Taints, p.Spec.Tolerations, counts, comparesNumbers)
	return isRepelled
}
