package membership

import (
	"fmt"
	"strings"

	"suffrage/fitness"
)

// podsClause continues a plan's reason. It names what would undo the change of the host that loses its API
// server, and the pods that need that host.
func (in Inputs) podsClause(host string) (clause string) {
	h := in.View.host(host)
	if h != nil && h.Obstacles != "" {
		clause = fmt.Sprintf("; the change of %s will be undone unless you fix this: %s", host, h.Obstacles)
	}
	if c := h.unitCondition(); c != nil {
		clause += fmt.Sprintf("; %s, so first %s", c.Text, c.Next)
	}
	if h == nil || h.Node == nil {
		return clause
	}
	if pods := h.Node.PinnedPods; pods != "" && in.shouldDrain(host) {
		clause += fmt.Sprintf("; these pods keep running on %s, but none can restart until its K3s is back: %s", host, pods)
	}
	if why := h.Node.PodsError; why != "" && in.shouldDrain(host) {
		clause += fmt.Sprintf("; the pods on %s could not be read, and the change is undone if the controller cannot drain them: %s",
			host, why)
	}
	if pods := h.Node.ControlPlanePods; pods != "" {
		clause += fmt.Sprintf("; these pods select control-plane nodes and would lose %s: %s", host, pods)
	}
	return clause
}

// warnEviction says whose pods a plan evicts. It returns nil if it evicts none.
func (in Inputs) warnEviction(p Plan) []Caution {
	host := p.LosesAPIServer()
	if host == "" || !in.shouldDrain(host) {
		return nil
	}
	return []Caution{newCaution("", host, "the pods on "+host+" are evicted on the way", "")}
}

// workloadNotes say what pods and kubectl see of a plan. With an etcd outside Kubernetes they see nothing.
func (in Inputs) workloadNotes(p Plan) (notes []string) {
	if !in.Policy.Distro().Embedded || p.Dead {
		return nil
	}
	restarted := only([]string{p.In, p.Out, p.Regrade}, func(host string) bool { return in.View.host(host).runsKubelet() })
	if len(restarted) > 0 {
		notes = append(notes, fmt.Sprintf(
			"K3s restarts on %s. On slow links a host then has no kubelet for minutes. Its pods keep running "+
				"and stay in their Services, but none starts or restarts there (docs/7-background/k3s.md#while-k3s-restarts).",
			strings.Join(restarted, " and then on ")))
	}
	if carry, _ := in.View.PlanCarry(p.In, p.Out); len(carry.Lacking) > 0 {
		notes = append(notes, fmt.Sprintf(
			"%s will not get these K3s settings, which a server has: %s (docs/7-background/k3s.md#settings-that-stay-on-their-host).",
			p.In, joinAtMost(carry.Lacking, 10)))
	}
	if h := in.View.host(p.LosesAPIServer()); h != nil && h.Grade() != fitness.EtcdOnly {
		notes = append(notes, fmt.Sprintf("%s stops its API server, so a kubeconfig that points to %[1]s stops working. "+
			"Use an address that lasts (docs/7-background/k3s.md#an-address-for-kubectl).", h.Name))
	}
	return append(notes, in.View.Neighbours...)
}
