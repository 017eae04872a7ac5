package kube

import (
	"context"

	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/text"
)

// upgradeNode is the label of system-upgrade-controller's pods. Its value is the Node that the pod upgrades.
const upgradeNode = "upgrade.cattle.io/node"

// Upgrades returns the unfinished pod of system-upgrade-controller for each Node that has one.
func (n *Nodes) Upgrades(ctx context.Context) (map[string]string, error) {
	pods, err := listAll[meta.PartialObjectMetadata](ctx, n, listQuery{kind: "Pods", accept: metadataOnly, size: pageSize,
		labels: upgradeNode, fields: "status.phase!=Succeeded,status.phase!=Failed"})
	byNode := map[string]string{}
	for _, p := range pods {
		byNode[p.Labels[upgradeNode]] = text.Line(p.Namespace + "/" + p.Name)
	}
	return byNode, err
}
