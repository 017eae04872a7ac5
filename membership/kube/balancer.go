package kube

import (
	"context"
	"slices"
	"strings"
)

// balancerNames are parts of the names that static load balancers for the API server have.
var balancerNames = []string{"kube-vip", "keepalived", "haproxy"}

// LastBalancer returns a host's static pods of load balancers that none of the remaining servers is known to have, or "".
func (n *Nodes) LastBalancer(ctx context.Context, host string, remaining []string) string {
	balancers := slices.DeleteFunc(n.readStaticPods(ctx, []string{host})[host], func(pod string) bool {
		return !slices.ContainsFunc(balancerNames, func(name string) bool { return strings.Contains(pod, name) })
	})
	if len(balancers) == 0 {
		return ""
	}
	for _, pods := range n.readStaticPods(ctx, remaining) {
		balancers = slices.DeleteFunc(balancers, func(pod string) bool { return slices.Contains(pods, pod) })
	}
	return joinSet(balancers)
}
