package kube

import (
	"context"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/rtt"
)

// addressedNode is a Node with its addresses.
type addressedNode struct {
	meta.PartialObjectMetadata
	Status struct {
		Addresses []core.NodeAddress `json:"addresses"`
	} `json:"status"`
}

// checkNoOtherName refuses a host without a Node of its name, if a Node of another name seems to run
// there. It does not drain that Node, because a guess could evict the pods of another host.
func (d Drainer) checkNoOtherName(ctx context.Context, host string) error {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	nodes, err := listAll[addressedNode](ctx, d.Nodes, listQuery{kind: "Nodes", accept: fullObjects, size: fullNodePageSize})
	if err != nil {
		return err
	}
	own := core.NodeAddress{Type: core.NodeInternalIP, Address: d.Address.String()}
	for _, node := range nodes {
		sign := "its name with another domain"
		if slices.Contains(node.Status.Addresses, own) {
			sign = "its address"
		} else if !strings.HasPrefix(node.Name, host+".") && !strings.HasPrefix(host, node.Name+".") {
			continue
		}
		return advice.Errorf("no Node is called %s, but Node %s has %s, and Suffrage drains only a Node with the host's name: "+
			"run '%s', then this command with --no-drain, and afterwards '%s'",
			host, node.Name, sign, advice.Run("kubectl drain --ignore-daemonsets %s", node.Name), advice.Run("kubectl uncordon %s", node.Name))
	}
	return nil
}
