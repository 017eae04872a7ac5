package membership

import "suffrage/internal/base/advice"

// checkAutomaticHarm keeps the controller from taking a vote if that would break something of the owner's. The owner may
// always take it.
func (a *assessment) checkAutomaticHarm(voter string) *Refusal {
	if a.in.Request != nil {
		return nil
	}
	if c := a.hosts[voter].unitCondition(); c != nil {
		return new(owner(StartWouldFail, voter, voter+" keeps its vote, because it might run no K3s afterwards: "+c.Text,
			advice.Textf("%s%s", c.Next, a.orSwapAdvice(voter))))
	}
	return nil
}
