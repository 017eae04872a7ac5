package kube

import (
	"context"
	"slices"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"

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

// isSelectedBy reports whether the Node matches a pod's node selector and required node affinity.
func (w statusNode) isSelectedBy(p core.Pod) bool {
	return labels.SelectorFromValidatedSet(p.Spec.NodeSelector).Matches(labels.Set(w.Labels)) && w.matchesSelector(requiredNodes(p.Spec))
}

// repels reports whether the Node has a taint that keeps a pod away.
func (w statusNode) repels(p core.Pod) bool {
	return slices.ContainsFunc(w.Spec.Taints, func(t core.Taint) bool { return repelsPod(t, p.Spec.Tolerations) })
}

// requiredNodes returns the required node affinity of a pod, or nil.
func requiredNodes(spec core.PodSpec) *core.NodeSelector {
	if spec.Affinity == nil || spec.Affinity.NodeAffinity == nil {
		return nil
	}
	return spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
}

// matchesSelector reports whether the Node meets any term of a selector. A nil selector matches all Nodes.
func (w statusNode) matchesSelector(s *core.NodeSelector) bool {
	return s == nil || slices.ContainsFunc(s.NodeSelectorTerms, func(t core.NodeSelectorTerm) bool {
		return len(t.MatchExpressions)+len(t.MatchFields) > 0 &&
			meetsAll(w.Labels, t.MatchExpressions) &&
			meetsAll(labels.Set{meta.ObjectNameField: w.Name}, t.MatchFields)
	})
}

var selectorOperators = map[core.NodeSelectorOperator]selection.Operator{
	core.NodeSelectorOpIn:           selection.In,
	core.NodeSelectorOpNotIn:        selection.NotIn,
	core.NodeSelectorOpExists:       selection.Exists,
	core.NodeSelectorOpDoesNotExist: selection.DoesNotExist,
	core.NodeSelectorOpGt:           selection.GreaterThan,
	core.NodeSelectorOpLt:           selection.LessThan,
}

// meetsAll reports whether the values meet all requirements. A requirement that cannot be parsed is not
// met, so the pod stays.
func meetsAll(values labels.Set, requirements []core.NodeSelectorRequirement) bool {
	for _, r := range requirements {
		parsed, err := labels.NewRequirement(r.Key, selectorOperators[r.Operator], r.Values)
		if err != nil || !parsed.Matches(values) {
			return false
		}
	}
	return true
}

// repelsPod reports whether a taint keeps a pod with these tolerations away. The taint not-ready does
// not count: it only follows the condition Ready, which takesPods reads.
func repelsPod(taint core.Taint, tolerations []core.Toleration) bool {
	if taint.Effect == core.TaintEffectPreferNoSchedule || taint.Key == core.TaintNodeNotReady {
		return false
	}
	return !slices.ContainsFunc(tolerations, func(t core.Toleration) bool {
		anyValue := t.Operator == core.TolerationOpExists
		return (t.Effect == "" || t.Effect == taint.Effect) && (t.Key == "" || t.Key == taint.Key) && (anyValue || t.Value == taint.Value)
	})
}
