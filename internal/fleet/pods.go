package fleet

import (
	"context"
	"slices"
	"time"

	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/kube"
)

// operationDrainer returns the drain of a swap or a step down.
func operationDrainer(s settings.Settings, nodes *kube.Nodes) kube.Drainer {
	k := s.Kubernetes
	return kube.Drainer{Nodes: nodes, HostStaysUp: true, DeleteEmptyDirData: k.DeleteEmptyDirData, WaitFor: k.DrainWaitFor, Timeout: k.DrainTimeout.Std()}
}

// StayingPods returns a line for each of these servers on which the drain of an operation would leave pods, such
// as "h1: ops/prometheus-0 (emptyDir)". If a host's pods cannot be read, its line says so.
func (f *Client) StayingPods(ctx context.Context, hosts []string) (lines []string) {
	if f.Nodes == nil || !f.Settings.Distro().Embedded {
		return nil
	}
	book := f.newStore(nil)
	var reads []func() (string, error)
	for _, host := range hosts {
		reads = append(reads, Begin(func() (string, error) { return book.PinnedPods(ctx, host) }))
	}
	for i, read := range reads {
		if pods, err := read(); err != nil {
			lines = append(lines, hosts[i]+": its pods could not be read: "+err.Error())
		} else if pods != "" {
			lines = append(lines, hosts[i]+": "+pods)
		}
	}
	return lines
}

// FormerServer is a host that has lost its vote, and still runs pods that its drain has left there.
type FormerServer struct {
	Host string `json:"host"`
	// Pods names them, each with the reason.
	Pods string `json:"pods"`
}

// formerServerTime is how long a host counts as a former server. After that the owner seems to keep it.
const formerServerTime = 7 * 24 * time.Hour

// formerServers returns the running hosts that have lost their vote recently. It returns none before the last swap.
func (l State) formerServers() (hosts []string) {
	in := l.Inputs
	if in.Open != nil || l.Decision.Plan != nil || l.Decision.Destination != nil {
		return nil
	}
	for _, op := range in.Operations {
		h, _ := in.View.HostNamed(op.Out)
		runs := h.Node != nil && h.Node.Ready != nil && h.Node.Ready.Is()
		if runs && op.Outcome == membership.Completed && in.Now.Sub(op.Ended) < formerServerTime && in.View.Role(op.Out) == "standby" {
			hosts = append(hosts, op.Out)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// FormerServers returns the former servers whose pods would miss them. It leaves out those whose pods cannot be read.
func (f *Client) FormerServers(ctx context.Context, l State) (all []FormerServer) {
	if f.Nodes == nil || !f.Settings.Distro().Embedded {
		return nil
	}
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	hosts := l.formerServers()
	var reads []func() (string, error)
	for _, host := range hosts {
		reads = append(reads, Begin(func() (string, error) { return f.Nodes.PinnedPods(ctx, host) }))
	}
	for i, read := range reads {
		if pods, _ := read(); pods != "" {
			all = append(all, FormerServer{hosts[i], pods})
		}
	}
	return all
}
