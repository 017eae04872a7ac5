package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/rtt"
)

// FormerServer is a host that has lost its vote, with the pods that would stop if you switched it off.
type FormerServer struct {
	Host string `json:"host"`
	// Pods names those that need care, each with the reason, and counts the others. It is empty if the host has none, or is off.
	Pods string `json:"pods"`
	// CoreDNS are the names of its pods that answer DNS.
	CoreDNS []string `json:"coredns,omitempty"`
	// NeededForDNS: it has such a pod, and only former servers have one.
	NeededForDNS bool `json:"needed_for_dns,omitempty"`
	// ClosedBudget: the disruption budget of one of its pods allows no eviction now.
	ClosedBudget bool `json:"closed_budget,omitempty"`
	// Off: its Node is not ready, so a drain could not end its pods.
	Off bool `json:"off,omitempty"`
}

// FormerServers describes the pods on hosts that are switched off together, so no pod can move from one of them
// to another. It changes nothing.
func (n *Nodes) FormerServers(ctx context.Context, hosts []string) ([]FormerServer, error) {
	podsByHost := make([][]core.Pod, len(hosts))
	var dnsCount int
	var reads errgroup.Group
	for i, host := range hosts {
		reads.Go(func() (err error) {
			podsByHost[i], err = n.listPodsOn(ctx, host)
			return err
		})
	}
	reads.Go(func() (err error) {
		dnsCount, err = n.countCoreDNS(ctx)
		return err
	})
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	all := slices.DeleteFunc(slices.Concat(podsByHost...), func(p core.Pod) bool { return drainIgnores(p) || p.DeletionTimestamp != nil })
	stay, _, err := Drainer{Nodes: n}.splitStaying(ctx, hosts, all)
	if err != nil {
		return nil, err
	}
	held := n.selectHeldByBudgets(ctx, all)
	stay[closedBudget] = slices.DeleteFunc(slices.Clone(held), stay.has)
	dns := slices.DeleteFunc(slices.Clone(all), func(p core.Pod) bool { return !isCoreDNS(p.ObjectMeta) })

	var servers []FormerServer
	for _, host := range hosts {
		s := FormerServer{Host: host, Pods: describePodsOn(host, all, stay), ClosedBudget: len(selectPodsOn(host, held)) > 0}
		for _, p := range selectPodsOn(host, dns) {
			s.CoreDNS, s.NeededForDNS = append(s.CoreDNS, p.Name), dnsCount <= len(dns)
		}
		servers = append(servers, s)
	}
	return servers, nil
}

// countCoreDNS counts the CoreDNS pods of the cluster that run or are about to.
func (n *Nodes) countCoreDNS(ctx context.Context) (int, error) {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	pods, err := listAll[meta.PartialObjectMetadata](ctx, n, listQuery{kind: "Pods", accept: metadataOnly, size: pageSize,
		labels: "k8s-app=kube-dns", fields: "status.phase!=Succeeded,status.phase!=Failed"})
	pods = slices.DeleteFunc(pods, func(p meta.PartialObjectMetadata) bool { return !isCoreDNS(p.ObjectMeta) || p.DeletionTimestamp != nil })
	return len(pods), err
}

// describePodsOn names the staying pods on a host, and counts its other pods.
func describePodsOn(host string, all []core.Pod, stay stayingPods) string {
	here := stayingPods{}
	for why, pods := range stay {
		here[why] = selectPodsOn(host, pods)
	}
	movable := slices.DeleteFunc(selectPodsOn(host, all), here.has)
	if len(movable) == 0 {
		return here.String()
	}
	return strings.TrimPrefix(fmt.Sprintf("%s; %s that can move", here, formatPodCount(len(movable))), "; ")
}

func selectPodsOn(host string, pods []core.Pod) []core.Pod {
	return slices.DeleteFunc(slices.Clone(pods), func(p core.Pod) bool { return p.Spec.NodeName != host })
}
