package membership

import "fmt"

// podsClause continues a plan's reason. It names the pods that need the host that loses its API server.
func (in Inputs) podsClause(host string) (clause string) {
	h := in.View.host(host)
	if h == nil || h.Node == nil {
		return ""
	}
	if pods := h.Node.PinnedPods; pods != "" && in.drains(host) {
		clause += fmt.Sprintf("; these pods may have no other host to run on, so they stay on %s: %s", host, pods)
	}
	if pods := h.Node.ControlPlanePods; pods != "" {
		clause += fmt.Sprintf("; these pods select control-plane nodes and would lose %s: %s", host, pods)
	}
	return clause
}
