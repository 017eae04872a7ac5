package fleet

import (
	"context"
	"errors"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/membership"
	"suffrage/membership/kube"
)

// FormerServers are the hosts that have lost their vote recently.
type FormerServers []kube.FormerServer

// formerServerTime is how long a host counts as a former server. After that the owner seems to keep it.
const formerServerTime = 7 * 24 * time.Hour

// formerServers returns the hosts that have lost their vote recently, and still have a Node. It returns none before
// the last swap.
func (l State) formerServers() (running, off []string) {
	in := l.Inputs
	if in.Open != nil || l.Decision.Plan != nil || l.Decision.Destination != nil {
		return nil, nil
	}
	var hosts []string
	for _, op := range in.Operations {
		if op.Outcome == membership.Completed && in.Now.Sub(op.Ended) < formerServerTime && in.View.Role(op.Out) == "standby" {
			hosts = append(hosts, op.Out)
		}
	}
	slices.Sort(hosts)
	for _, name := range slices.Compact(hosts) {
		switch h, _ := in.View.HostNamed(name); {
		case h.Node == nil || h.Node.Ready == nil:
		case h.Node.Ready.Is():
			running = append(running, name)
		default:
			off = append(off, name)
		}
	}
	return running, off
}

// FormerServers returns all former servers if any of them runs a pod, because a drain could move that pod to the
// others. Those that are off come last. Only a server may read the pods.
func (f *Client) FormerServers(ctx context.Context, l State) (FormerServers, error) {
	hosts, off := l.formerServers()
	if len(hosts) == 0 || !f.Settings.Distro().Embedded {
		return nil, nil
	}
	if f.Nodes == nil {
		return nil, errors.New("only a server can read the pods")
	}
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	all, err := f.Nodes.FormerServers(ctx, hosts)
	if !slices.ContainsFunc(all, func(s kube.FormerServer) bool { return s.Pods != "" }) {
		return nil, err
	}
	for _, host := range off {
		all = append(all, kube.FormerServer{Host: host, Off: true})
	}
	return all, nil
}

// DrainLosses says what the owner loses by the commands of FormerServers. Switching the hosts off loses the same.
const DrainLosses = "Pods with no controller or no other host do not start again. " +
	"Data in an emptyDir is lost, and data on these hosts stays there."

// Hosts returns their names.
func (all FormerServers) Hosts() (hosts []string) {
	for _, s := range all {
		hosts = append(hosts, s.Host)
	}
	return hosts
}

// PodLines returns a line for each host with pods, such as "h1: ops/prometheus-0 (emptyDir)".
func (all FormerServers) PodLines() (lines []string) {
	for _, s := range all {
		if s.Pods != "" {
			lines = append(lines, s.Host+": "+s.Pods)
		}
	}
	return lines
}

// Commands move the pods away for good, without a gap in DNS. A host that is off is only cordoned, so that it gets
// no pod when it wakes. Its drain would wait for pods that no kubelet ends.
//
// K3s's manifest of CoreDNS sets no number of replicas, so the new number stays when a server applies it again.
// That CoreDNS exits at once when it is evicted, before the hosts have stopped sending it queries. So it first loses
// its label: that takes it out of its Service and its ReplicaSet, and it answers until the drain deletes it.
func (all FormerServers) Commands() []advice.Command {
	var dns []string
	for _, s := range all {
		dns = append(dns, s.CoreDNS...)
	}
	commands := []advice.Command{advice.Run("kubectl cordon %s", all.Hosts())}
	if slices.ContainsFunc(all, func(s kube.FormerServer) bool { return s.NeededForDNS }) {
		commands = append(commands, advice.Run("kubectl -n kube-system scale deploy coredns --replicas=%d", len(dns)+1))
	}
	if len(dns) > 0 {
		commands = append(commands, advice.Run("kubectl -n kube-system rollout status deploy coredns"),
			advice.Run("kubectl -n kube-system label pod %s k8s-app-", dns), advice.Run("sleep 10"))
	}
	running := slices.DeleteFunc(slices.Clone(all), func(s kube.FormerServer) bool { return s.Off })
	return append(commands, drainCommand(running.Hosts()).With("--timeout=2m"))
}

// OverrideBudgets returns the command that ends the pods whose disruption budget stays closed, or nil if all are
// open. It comes after Commands, because some budgets open after the cordon.
func (all FormerServers) OverrideBudgets() *advice.Command {
	closed := slices.DeleteFunc(slices.Clone(all), func(s kube.FormerServer) bool { return !s.ClosedBudget })
	if len(closed) == 0 {
		return nil
	}
	return new(drainCommand(closed.Hosts()).With("--disable-eviction"))
}

// drainCommand needs its flags on any K3s: without them, kubectl moves no pod of a host that runs Traefik.
func drainCommand(hosts []string) advice.Command {
	return advice.Run("kubectl drain %s --ignore-daemonsets --delete-emptydir-data --force", hosts)
}
