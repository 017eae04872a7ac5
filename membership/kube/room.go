package kube

import (
	"cmp"
	"context"
	"slices"

	core "k8s.io/api/core/v1"
	"k8s.io/component-helpers/resource"

	"suffrage/internal/base/rtt"
)

// unfinishedOnly continues a field selector for pods.
const unfinishedOnly = ",status.phase!=Succeeded,status.phase!=Failed"

// packing predicts whether the scheduler will find a Node for the replacements of some pods. Pods are large objects, so it
// reads those of a Node only when an answer depends on them.
type packing struct {
	destinations
	client *Nodes
	// pods has, by Node, the pods that run there and those that are placed there.
	pods map[string][]core.Pod
	// unread has the Nodes whose pods could not be read. They have no room.
	unread map[string]bool
}

// splitByRoom separates the pods for which the other Nodes have room together from the rest. Both keep their order.
func (n *Nodes) splitByRoom(ctx context.Context, to destinations, pods []core.Pod) (fit, rest []core.Pod) {
	k := packing{destinations: to, client: n, pods: map[string][]core.Pod{}, unread: map[string]bool{}}
	largestFirst := slices.SortedStableFunc(slices.Values(pods), func(a, b core.Pod) int {
		return cmp.Compare(requestsOf(b)[core.ResourceMemory], requestsOf(a)[core.ResourceMemory])
	})
	isPlaced := map[string]bool{}
	for _, p := range largestFirst {
		isPlaced[podName(p)] = k.place(ctx, p)
	}
	for _, p := range pods {
		if isPlaced[podName(p)] {
			fit = append(fit, p)
		} else {
			rest = append(rest, p)
		}
	}
	return fit, rest
}

// place reserves room for a pod on the first Node that has it, and reports whether there is one.
func (k packing) place(ctx context.Context, p core.Pod) bool {
	for _, node := range k.findAllowed(p) {
		there := k.podsOn(ctx, node)
		if !k.unread[node.Name] && node.hasResources(p, there) && hasFreePorts(p, there) && k.meetsPodRules(ctx, p, node) {
			k.pods[node.Name] = append(there, p)
			return true
		}
	}
	return false
}

// podsOn returns the unfinished pods of a Node, with those that are placed there.
func (k packing) podsOn(ctx context.Context, node statusNode) []core.Pod {
	if pods, isRead := k.pods[node.Name]; isRead {
		return pods
	}
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	q := hostPodsQuery(node.Name, fullObjects, fullPodPageSize)
	q.fields += unfinishedOnly
	pods, err := listAll[core.Pod](ctx, k.client, q)
	k.pods[node.Name], k.unread[node.Name] = pods, err != nil
	return pods
}

// hasResources reports whether a Node can grant a pod's requests beside those of the pods that are there.
func (w statusNode) hasResources(p core.Pod, there []core.Pod) bool {
	if most, isKnown := w.Status.Allocatable[core.ResourcePods]; isKnown && int64(len(there)) >= most.Value() {
		return false
	}
	free := toAmounts(w.Status.Allocatable)
	for _, other := range there {
		for name, amount := range requestsOf(other) {
			free[name] -= amount
		}
	}
	for name, amount := range requestsOf(p) {
		if amount > 0 && amount > free[name] {
			return false
		}
	}
	return true
}

// amounts are quantities of resources, in thousandths of their units.
type amounts map[core.ResourceName]int64

func toAmounts(list core.ResourceList) amounts {
	a := amounts{}
	for name, quantity := range list {
		a[name] = quantity.MilliValue()
	}
	return a
}

// requestsOf returns what the scheduler reserves for a pod.
func requestsOf(p core.Pod) amounts {
	return toAmounts(resource.PodRequests(&p, resource.PodResourcesOptions{}))
}

// isSidecar reports whether an init container keeps running beside the others.
func isSidecar(c core.Container) bool {
	return c.RestartPolicy != nil && *c.RestartPolicy == core.ContainerRestartPolicyAlways
}

// hasFreePorts reports whether none of the pods on a Node has one of a pod's host ports.
func hasFreePorts(p core.Pod, there []core.Pod) bool {
	wanted := hostPortsOf(p)
	isTaken := func(used core.ContainerPort) bool {
		return slices.ContainsFunc(wanted, func(port core.ContainerPort) bool { return portsCollide(port, used) })
	}
	return !slices.ContainsFunc(there, func(other core.Pod) bool { return slices.ContainsFunc(hostPortsOf(other), isTaken) })
}

func hostPortsOf(p core.Pod) (ports []core.ContainerPort) {
	for _, c := range p.Spec.InitContainers {
		if isSidecar(c) {
			ports = append(ports, c.Ports...)
		}
	}
	for _, c := range p.Spec.Containers {
		ports = append(ports, c.Ports...)
	}
	return slices.DeleteFunc(ports, func(port core.ContainerPort) bool { return port.HostPort == 0 })
}

func portsCollide(a, b core.ContainerPort) bool {
	isAny := func(ip string) bool { return ip == "" || ip == "0.0.0.0" }
	sharesAddress := a.HostIP == b.HostIP || isAny(a.HostIP) || isAny(b.HostIP)
	return a.HostPort == b.HostPort && a.Protocol == b.Protocol && sharesAddress
}
