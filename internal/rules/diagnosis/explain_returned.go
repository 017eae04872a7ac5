package diagnosis

import (
	"slices"

	"suffrage/internal/base/lists"
	"suffrage/membership"
)

// takeRefusalsOfReturnedVoters takes the refusals that only repeat the problem of a returned voter, with the same step. If that
// voter is silent, the outage has told of it.
func (e *explainer) takeRefusalsOfReturnedVoters(outage *Item) {
	for _, p := range e.Decision.K3sProblems {
		if p.Code != membership.VoterReturned {
			continue
		}
		item := lists.Find(e.items, func(i Item) bool { return slices.Contains(i.Hosts, p.Host) })
		if item == nil {
			item = outage
		}
		item.addCodes(e.takeRefusals([]string{"", p.Host}, membership.ExtraVoter, membership.MemberUnmapped))
	}
}
