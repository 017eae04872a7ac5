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

// splitPinned separates the running pods of some hosts that no other Node can take from the rest.
func (n *Nodes) splitPinned(ctx context.Context, hosts []string, all []core.Pod) (pinned, rest []core.Pod, err error) {
	isEvictable := func(p core.Pod) bool { return !drainIgnores(p) && p.DeletionTimestamp == nil }
	if !slices.ContainsFunc(all, isEvictable) {
		return nil, all, nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	nodes, err := listAll[statusNode](ctx, n, fullNodes)
	if err != nil {
		return nil, nil, err
	}
	others := slices.DeleteFunc(nodes, func(node statusNode) bool { return slices.Contains(hosts, node.Name) || !node.takesPods() })
	var volumes volumeAffinities
	if slices.ContainsFunc(all, func(p core.Pod) bool { return isEvictable(p) && len(claimsOf(p)) > 0 }) {
		volumes = n.readVolumeAffinities(ctx)
	}
	for _, p := range all {
		canMove := slices.ContainsFunc(others, func(node statusNode) bool { return node.canRunPod(p, volumes) })
		if isEvictable(p) && !canMove {
			pinned = append(pinned, p)
		} else {
			rest = append(rest, p)
		}
	}
	return pinned, rest, nil
}

// volumeAffinities has the Nodes that can mount each claim, by "namespace/name". Nil means all Nodes.
type volumeAffinities map[string]*core.NodeSelector

// readVolumeAffinities returns which Nodes can mount each claim. The result is empty if the volumes
// cannot be read, as with the permissions that older versions installed. Then every pod with a claim
// stays, which is safe on a host that stays up.
func (n *Nodes) readVolumeAffinities(ctx context.Context) volumeAffinities {
	volumes, _ := listAll[core.PersistentVolume](ctx, n, listQuery{kind: "PersistentVolumes", accept: fullObjects, size: pageSize})
	byClaim := volumeAffinities{}
	for _, v := range volumes {
		// A released volume still names its former claim, and a new claim may have that name.
		if v.Spec.ClaimRef == nil || v.Status.Phase == core.VolumeReleased || v.Status.Phase == core.VolumeFailed {
			continue
		}
		var required *core.NodeSelector
		if v.Spec.NodeAffinity != nil {
			required = v.Spec.NodeAffinity.Required
		}
		byClaim[v.Spec.ClaimRef.Namespace+"/"+v.Spec.ClaimRef.Name] = required
	}
	return byClaim
}

// claimsOf returns the claims that a pod's replacement would mount too, as "namespace/name".
func claimsOf(p core.Pod) (claims []string) {
	for _, v := range p.Spec.Volumes {
		if v.PersistentVolumeClaim != nil {
			claims = append(claims, p.Namespace+"/"+v.PersistentVolumeClaim.ClaimName)
		}
	}
	return claims
}

// takesPods reports whether the Node is neither cordoned nor known to be not Ready.
func (w statusNode) takesPods() bool {
	ready := w.toState().Ready
	return !w.Spec.Unschedulable && (ready == nil || ready.Is())
}

// canRunPod reports whether the pod's node selector, node affinity, tolerations and volumes allow this
// Node. It does not look at free resources or at other pods.
func (w statusNode) canRunPod(p core.Pod, volumes volumeAffinities) bool {
	for _, claim := range claimsOf(p) {
		if required, known := volumes[claim]; !known || !w.matchesSelector(required) {
			return false
		}
	}
	return labels.SelectorFromValidatedSet(p.Spec.NodeSelector).Matches(labels.Set(w.Labels)) &&
		w.matchesSelector(requiredNodes(p.Spec)) &&
		!slices.ContainsFunc(w.Spec.Taints, func(t core.Taint) bool { return repelsPod(t, p.Spec.Tolerations) })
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
