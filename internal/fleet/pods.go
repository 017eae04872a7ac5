package fleet

import (
	"context"

	"suffrage/internal/fleet/settings"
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
