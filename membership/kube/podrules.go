package kube

import (
	"context"
	"maps"
	"slices"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// meetsPodRules reports whether required pod affinity, anti-affinity and topology spread allow a pod on a Node. Of the
// other pods' anti-affinity it sees only that of the pods on this Node.
func (k packing) meetsPodRules(ctx context.Context, p core.Pod, node statusNode) bool {
	for _, other := range k.podsOn(ctx, node) {
		for _, term := range antiAffinityOf(other) {
			if _, inDomain := node.Labels[term.TopologyKey]; inDomain && termSelects(term, other, p) {
				return false
			}
		}
	}
	hasNeighbour := func(term core.PodAffinityTerm) bool {
		return slices.ContainsFunc(k.podsNear(ctx, node, term.TopologyKey), func(other core.Pod) bool { return termSelects(term, p, other) })
	}
	lacksNeighbour := func(term core.PodAffinityTerm) bool { return !hasNeighbour(term) }
	breaksSpread := func(c core.TopologySpreadConstraint) bool {
		return c.WhenUnsatisfiable == core.DoNotSchedule && !k.keepsSpread(ctx, p, node, c)
	}
	return !slices.ContainsFunc(antiAffinityOf(p), hasNeighbour) &&
		!slices.ContainsFunc(affinityOf(p), lacksNeighbour) &&
		!slices.ContainsFunc(p.Spec.TopologySpreadConstraints, breaksSpread)
}

// podsNear returns the pods on the Nodes that have the same value of a label as this one.
func (k packing) podsNear(ctx context.Context, node statusNode, label string) (pods []core.Pod) {
	domain, inDomain := node.Labels[label]
	for _, other := range k.others {
		if value, has := other.Labels[label]; inDomain && has && value == domain {
			pods = append(pods, k.podsOn(ctx, other)...)
		}
	}
	return pods
}

// keepsSpread reports whether a pod on this Node stays within a constraint's skew. By default the scheduler counts a
// drained Node as an empty domain, although no pod can go there.
func (k packing) keepsSpread(ctx context.Context, p core.Pod, node statusNode, c core.TopologySpreadConstraint) bool {
	domain, inDomain := node.Labels[c.TopologyKey]
	if !inDomain {
		return false
	}
	honoursTaints := c.NodeTaintsPolicy != nil && *c.NodeTaintsPolicy == core.NodeInclusionPolicyHonor
	ignoresAffinity := c.NodeAffinityPolicy != nil && *c.NodeAffinityPolicy == core.NodeInclusionPolicyIgnore
	isCounted := func(n statusNode) bool {
		_, inDomain := n.Labels[c.TopologyKey]
		return inDomain && (ignoresAffinity || n.isSelectedBy(p))
	}

	counts := map[string]int32{domain: 0}
	for _, n := range k.drained {
		if isCounted(n) && !honoursTaints {
			counts[n.Labels[c.TopologyKey]] = 0
		}
	}
	for _, n := range k.others {
		if isCounted(n) && (!honoursTaints || !n.repels(p)) {
			counts[n.Labels[c.TopologyKey]] += countSpread(c, p, k.podsOn(ctx, n))
		}
	}

	fewest := slices.Min(slices.Collect(maps.Values(counts)))
	if c.MinDomains != nil && len(counts) < int(*c.MinDomains) {
		fewest = 0
	}
	return counts[domain]+countSpread(c, p, []core.Pod{p})-fewest <= c.MaxSkew
}

// countSpread counts the pods that a constraint of its owner spreads.
func countSpread(c core.TopologySpreadConstraint, owner core.Pod, pods []core.Pod) (count int32) {
	for _, p := range pods {
		differs := func(label string) bool { return p.Labels[label] != owner.Labels[label] }
		if p.Namespace == owner.Namespace && selectsPod(c.LabelSelector, p) && !slices.ContainsFunc(c.MatchLabelKeys, differs) {
			count++
		}
	}
	return count
}

// termSelects reports whether a term of its owner is about a pod. Suffrage may not read namespaces, so any selector of
// namespaces counts as all of them.
func termSelects(term core.PodAffinityTerm, owner, p core.Pod) bool {
	namespaces := term.Namespaces
	if len(namespaces) == 0 {
		namespaces = []string{owner.Namespace}
	}
	return (term.NamespaceSelector != nil || slices.Contains(namespaces, p.Namespace)) && selectsPod(term.LabelSelector, p)
}

// selectsPod reports whether a selector matches a pod's labels. A nil selector matches none.
func selectsPod(s *meta.LabelSelector, p core.Pod) bool {
	selector, err := meta.LabelSelectorAsSelector(s)
	return err == nil && selector.Matches(labels.Set(p.Labels))
}

func affinityOf(p core.Pod) []core.PodAffinityTerm {
	if a := p.Spec.Affinity; a != nil && a.PodAffinity != nil {
		return a.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	}
	return nil
}

func antiAffinityOf(p core.Pod) []core.PodAffinityTerm {
	if a := p.Spec.Affinity; a != nil && a.PodAntiAffinity != nil {
		return a.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	}
	return nil
}
