package kube

import (
	"cmp"
	"context"
	"maps"
	"slices"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"suffrage/internal/base/text"
	"suffrage/membership"
)

const (
	upgradeAPI = "/apis/upgrade.cattle.io/v1"
	// planLabelPrefix and a Plan's name are the label of a Node on which that Plan has run. Its value is the Plan's hash.
	planLabelPrefix = "plan.upgrade.cattle.io/"
)

// upgradePlan has the fields by which system-upgrade-controller chooses the Nodes that it drains (pkg/upgrade/plan in its source).
type upgradePlan struct {
	meta.ObjectMeta `json:"metadata"`
	Spec            struct {
		Concurrency  int64               `json:"concurrency"`
		NodeSelector *meta.LabelSelector `json:"nodeSelector"`
		Drain        *struct{}           `json:"drain"`
	} `json:"spec"`
	Status struct {
		LatestHash string `json:"latestHash"`
	} `json:"status"`
}

// drains reports whether the Plan drains a Node with these labels. A Plan that waits for its window or its version does so later.
func (p upgradePlan) drains(node labels.Set) bool {
	selector, err := meta.LabelSelectorAsSelector(p.Spec.NodeSelector) // without one it selects nothing
	if err != nil || p.Spec.Drain == nil || p.Spec.Concurrency <= 0 {
		return false
	}
	hash, hasRun := node[planLabelPrefix+p.Name]
	isDone := hasRun && (hash == "disabled" || hash == p.Status.LatestHash)
	return !isDone && node.Has(core.LabelHostname) && selector.Matches(node)
}

// UpgradePlans returns the Plans of system-upgrade-controller that a change of a host's role would set off, and that drain. It
// returns nil if there are none.
func (n *Nodes) UpgradePlans(ctx context.Context) *membership.UpgradePlans {
	plans, err := listAll[upgradePlan](ctx, n, listQuery{api: upgradeAPI, kind: "Plans", accept: fullObjects, size: pageSize})
	if apierrors.IsForbidden(err) { // that is also the answer if no such kind exists, which every user may look up
		if err = n.api.Verb("GET").AbsPath(upgradeAPI).SetHeader("Accept", fullObjects).Do(ctx).Error(); err == nil {
			return &membership.UpgradePlans{Forbidden: true}
		}
	}
	plans = slices.DeleteFunc(plans, func(p upgradePlan) bool { return p.Spec.Drain == nil })
	if apierrors.IsNotFound(err) || err == nil && len(plans) == 0 {
		return nil
	}

	var nodes []meta.PartialObjectMetadata
	if err == nil {
		nodes, err = n.listMetadata(ctx)
	}
	if err != nil {
		return &membership.UpgradePlans{Error: clipLine(err.Error())}
	}
	if drains := findDrains(plans, nodes); drains != nil {
		return &membership.UpgradePlans{Drains: drains}
	}
	return nil
}

// findDrains returns the Plans that would drain a Node on the way to its other role. It leaves out those that drain it anyway.
func findDrains(plans []upgradePlan, nodes []meta.PartialObjectMetadata) (drains []membership.UpgradeDrain) {
	hasMasters := slices.ContainsFunc(nodes, func(node meta.PartialObjectMetadata) bool { return node.Labels[k3sMaster] != "" })
	for _, node := range nodes {
		later := labelsOnTheWay(node.Labels, hasMasters)
		for _, p := range plans {
			if !p.drains(node.Labels) && slices.ContainsFunc(later, p.drains) {
				drains = append(drains, membership.UpgradeDrain{Host: node.Name, Plan: text.Line(p.Namespace + "/" + p.Name)})
			}
		}
	}
	slices.SortFunc(drains, func(x, y membership.UpgradeDrain) int {
		return cmp.Or(cmp.Compare(x.Host, y.Host), cmp.Compare(x.Plan, y.Plan))
	})
	return drains
}

// labelsOnTheWay returns the labels that a Node has, one after the other, until it has its other role. A server first loses its
// API server, and then etcd. An agent gets the two roles in either order.
func labelsOnTheWay(now labels.Set, hasMasters bool) []labels.Set {
	agent := labels.Set{}
	maps.Copy(agent, now)
	for _, role := range []string{etcdRole, k3sControlPlane, k3sMaster} {
		delete(agent, role)
	}

	etcd, controlPlane := labels.Set{etcdRole: "true"}, labels.Set{k3sControlPlane: "true"}
	if hasMasters {
		controlPlane[k3sMaster] = "true"
	}
	etcdOnly := labels.Merge(agent, etcd)
	if now.Has(etcdRole) {
		return []labels.Set{etcdOnly, agent}
	}
	return []labels.Set{etcdOnly, labels.Merge(agent, controlPlane), labels.Merge(etcdOnly, controlPlane)}
}
