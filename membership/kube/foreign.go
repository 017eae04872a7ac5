package kube

import (
	"fmt"
	"strconv"
	"strings"

	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/text"
	"suffrage/membership"
)

// What other controllers of etcd's membership leave on the Nodes that they manage.
const (
	// capiOwner is Cluster API's annotation for the kind of the machine's owner. KubeadmControlPlane,
	// RKE2ControlPlane, KThreesControlPlane and others add and remove members. The owners of workers do not.
	capiOwner          = "cluster.x-k8s.io/owner-kind"
	controlPlaneSuffix = "ControlPlane"
	// Rancher labels every machine that it provisions, and removes the member of one
	// with etcd when it deletes the machine.
	rancherMachine = "rke.cattle.io/machine"
	etcdRole       = "node-role.kubernetes.io/etcd"
)

// findForeignControllers returns the signs on a Node that Cluster API or Rancher manages its etcd
// member.
func findForeignControllers(node meta.PartialObjectMetadata) (all []membership.Foreign) {
	add := func(who, format string, args ...any) {
		all = append(all, membership.Foreign{Host: node.Name, Who: who, Sign: fmt.Sprintf(format, args...)})
	}
	if kind := node.Annotations[capiOwner]; strings.HasSuffix(kind, controlPlaneSuffix) {
		add("Cluster API", "annotation %s is %s", capiOwner, strconv.Quote(text.Cut(clipLine(kind), 100)))
	}
	if _, machine := node.Labels[rancherMachine]; machine {
		if _, etcd := node.Labels[etcdRole]; etcd {
			add("Rancher", "there are labels %s and %s", rancherMachine, etcdRole)
		}
	}
	return all
}
