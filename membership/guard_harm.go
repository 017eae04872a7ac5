package membership

import "suffrage/internal/base/advice"

// checkAutomaticHarm keeps the controller from taking a vote if that would break something of the owner's. The owner may
// always take it.
func (a *assessment) checkAutomaticHarm(voter string) *Refusal {
	if a.in.Request != nil {
		return nil
	}
	if p := a.in.View.agentProblem(voter); p != nil {
		return new(owner(StartWouldFail, voter, voter+" keeps its vote, because it would not start as an agent: "+p.Text,
			advice.Textf("%s%s", repairK3sAdvice(p), a.orSwapAdvice(voter))))
	}
	if c := a.hosts[voter].unitCondition(); c != nil {
		return new(owner(StartWouldFail, voter, voter+" keeps its vote, because it might run no K3s afterwards: "+c.Text,
			advice.Textf("%s%s", c.Next, a.orSwapAdvice(voter))))
	}
	return nil
}

// guardLastBalancer requires that a static load balancer outlasts the API server that stops.
func guardLastBalancer(a *assessment, c change) []Refusal {
	if c.leaves == nil {
		return nil
	}
	h := a.hosts[c.leaves.Host]
	if h == nil || h.Node == nil || h.Node.LastBalancer == "" {
		return nil
	}
	detail := h.Name + " keeps its API server, because it is the last server with the load balancer " + h.Node.LastBalancer
	return []Refusal{owner(NotQualified, h.Name, detail,
		advice.Textf("replace that static pod with a DaemonSet (docs/3-activate/neighbours.md#static-pods)%s", a.orSwapAdvice(h.Name)))}
}
