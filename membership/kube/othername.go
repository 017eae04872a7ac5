package kube

import (
	"context"
	"net/netip"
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
	other, sign, err := d.findOtherName(ctx, host, d.Address)
	if other == "" {
		return err
	}
	return advice.Errorf("no Node is called %s, but Node %s has %s, and Suffrage drains only a Node with the host's name: "+
		"run '%s', then this command with --no-drain, and afterwards '%s'",
		host, other, sign, advice.Run("kubectl drain --ignore-daemonsets %s", other), advice.Run("kubectl uncordon %s", other))
}

// findOtherName returns the Node that seems to run on a host under another name, or "". sign is what they share.
func (n *Nodes) findOtherName(ctx context.Context, host string, address netip.Addr) (name, sign string, err error) {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	nodes, err := listAll[addressedNode](ctx, n, fullNodes)
	own := core.NodeAddress{Type: core.NodeInternalIP, Address: address.String()}
	for _, node := range nodes {
		switch {
		case slices.Contains(node.Status.Addresses, own):
			return node.Name, "its address", nil
		case strings.HasPrefix(node.Name, host+"."), strings.HasPrefix(host, node.Name+"."):
			return node.Name, "its name with another domain", nil
		}
	}
	return "", "", err
}
