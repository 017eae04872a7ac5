package kube

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/text"
	"suffrage/internal/k3s/k3scarry"
	"suffrage/membership"
)

const neighboursPage = "docs/3-activate/neighbours.md"

// Neighbours returns a line for each thing of the owner's that a change of K3s's servers would break, with its remedy.
// The hosts in leaving lose their API server, and those in joining become servers. It leaves out what it cannot read.
func (n *Nodes) Neighbours(ctx context.Context, v membership.View, leaving, joining []string) []string {
	m := serverMove{view: v, leaving: sortedSet(leaving), joining: sortedSet(joining)}
	var reads sync.WaitGroup
	reads.Go(func() {
		m.nodes, _ = listAll[core.Node](ctx, n, fullNodes)
	})
	if len(m.leaving) > 0 && len(m.joining) > 0 {
		m.staticPods = n.readStaticPods(ctx, slices.Concat(m.leaving, m.joining))
	}
	reads.Wait()
	lines := []string{m.describeStaticPods(), m.describeTaints(), m.describeSharedNames(), m.describeUnmanagedAgents()}
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" })
}

// serverMove is a change of K3s's servers, with what Kubernetes knows about their hosts.
type serverMove struct {
	view             membership.View
	leaving, joining []string
	nodes            []core.Node
	staticPods       map[string][]string // by host; a host whose pods could not be read is absent
}

// readStaticPods returns each host's static pods, without the host's name that the kubelet appends.
func (n *Nodes) readStaticPods(ctx context.Context, hosts []string) map[string][]string {
	byHost := map[string][]string{}
	var mu sync.Mutex
	var reads sync.WaitGroup
	for _, host := range hosts {
		reads.Go(func() {
			pods, err := listAll[meta.PartialObjectMetadata](ctx, n, hostPodsQuery(host, metadataOnly, pageSize))
			if err != nil {
				return
			}
			var names []string
			for _, p := range pods {
				if _, static := p.Annotations[core.MirrorPodAnnotationKey]; static {
					names = append(names, p.Namespace+"/"+strings.TrimSuffix(p.Name, "-"+host))
				}
			}
			mu.Lock()
			defer mu.Unlock()
			byHost[host] = names
		})
	}
	reads.Wait()
	return byHost
}

func (m serverMove) describeStaticPods() string {
	pods, have, lack := m.findLeftBehind(m.staticPods)
	if pods == "" {
		return ""
	}
	return fmt.Sprintf("These static pods stay on %s: %s. If servers need them, use a DaemonSet, or copy their manifests to %s "+
		"(%s#static-pods).", have, pods, lack, neighboursPage)
}

func (m serverMove) describeTaints() string {
	byHost := map[string][]string{}
	for _, node := range m.nodes {
		var taints []string
		for _, t := range node.Spec.Taints {
			// Kubernetes sets these by itself, for a cordon or a condition.
			if !strings.HasPrefix(t.Key, "node.kubernetes.io/") && !strings.HasPrefix(t.Key, "node.cloudprovider.kubernetes.io/") {
				taints = append(taints, t.ToString())
			}
		}
		byHost[node.Name] = taints
	}
	taints, have, lack := m.findLeftBehind(byHost)
	if taints == "" {
		return ""
	}
	return fmt.Sprintf("These taints stay on %s: %s. If they are meant for servers, move them to %s after the swap (%s#taints).",
		have, taints, lack, neighboursPage)
}

// findLeftBehind names the items that a leaving host has and a joining one lacks, and these hosts.
func (m serverMove) findLeftBehind(byHost map[string][]string) (items, have, lack string) {
	var left, outs, ins []string
	for _, out := range m.leaving {
		for _, item := range byHost[out] {
			for _, in := range m.joining {
				if own, known := byHost[in]; known && !slices.Contains(own, item) {
					left, outs, ins = append(left, item), append(outs, out), append(ins, in)
				}
			}
		}
	}
	return joinSet(left), joinSet(outs), joinSet(ins)
}

// describeSharedNames warns of the names in a leaving server's tls-san that belong to no host. Something in front of the
// servers probably answers there.
func (m serverMove) describeSharedNames() string {
	var names, hosts []string
	for _, h := range m.view.Hosts {
		if h.Facts.K3sCarry == nil || !slices.Contains(m.leaving, h.Name) {
			continue
		}
		for key := range h.Facts.K3sCarry.Digests {
			if name, is := strings.CutPrefix(key, k3scarry.SANPrefix); is && !m.isOwnName(name) {
				names, hosts = append(names, name), append(hosts, h.Name)
			}
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("K3s's tls-san has %s. A load balancer or DNS record with fixed servers there loses %s. "+
		"Give it all eligible hosts and a health check (%s#load-balancers).", joinSet(names), joinSet(hosts), neighboursPage)
}

// describeUnmanagedAgents warns of K3s agents without Suffrage whose settings name a leaving server. Only K3s's cache
// leads them to another one.
func (m serverMove) describeUnmanagedAgents() string {
	var agents, servers []string
	for _, node := range m.nodes {
		command, server := readK3sStart(node.Annotations)
		if command != "agent" || slices.ContainsFunc(m.view.Hosts, func(h membership.Host) bool { return h.Name == node.Name }) {
			continue
		}
		for _, out := range m.leaving {
			if isAmong(server, m.listNames(func(host string) bool { return host == out })) {
				agents, servers = append(agents, node.Name), append(servers, out)
			}
		}
	}
	if len(agents) == 0 {
		return ""
	}
	return fmt.Sprintf("These K3s agents have no Suffrage, and join at %s: %s. One that is off while all votes move finds no server. "+
		"Join them to the fleet (%s#agents-without-suffrage).", joinSet(servers), joinSet(agents), neighboursPage)
}

// isOwnName reports whether a name or an address is that of one host, of Kubernetes' Service, or of Suffrage's virtual IP.
func (m serverMove) isOwnName(name string) bool {
	if ip, err := netip.ParseAddr(name); err == nil && (ip.IsLoopback() || ip.IsUnspecified()) || name == "kubernetes" {
		return true
	}
	own := append(m.listNames(func(string) bool { return true }), "localhost", "kubernetes.default")
	for _, h := range m.view.Hosts {
		if s := h.Facts.Settings; s != nil {
			for prefix := range strings.SplitSeq(s.Granted["address.ip"], ",") {
				ip, _, _ := strings.Cut(strings.TrimSpace(prefix), "/")
				own = append(own, ip)
			}
		}
	}
	return isAmong(name, own)
}

// listNames returns the names and addresses of the selected hosts and Nodes.
func (m serverMove) listNames(selects func(host string) bool) (names []string) {
	for _, h := range m.view.Hosts {
		if selects(h.Name) {
			names = append(names, h.Name, h.Address)
		}
	}
	for _, node := range m.nodes {
		if selects(node.Name) {
			names = append(names, node.Name)
			for _, a := range node.Status.Addresses {
				names = append(names, a.Address)
			}
		}
	}
	return names
}

// isAmong reports whether a name is one of these, with or without a domain.
func isAmong(name string, names []string) bool {
	name = strings.ToLower(name)
	return name != "" && slices.ContainsFunc(names, func(o string) bool {
		return strings.HasPrefix(name+".", o+".") || strings.HasPrefix(o, name+".")
	})
}

// sortedSet returns the names in order, each once, without empty ones.
func sortedSet(names []string) []string {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), func(name string) bool { return name == "" })
}

func joinSet(names []string) string { return text.Line(joinFirstFew(sortedSet(names))) }
