package diagnosis

import "suffrage/membership"

// This file tells of the owner's order to replace a silent voter.

// tellReplacement says what that order means for a voter that is silent now. It reports whether there was anything to say.
func (e *explainer) tellReplacement(outage *Item) bool {
	notes := e.takeCautions(membership.ReplacementDue, membership.ReplacementBlocked)
	for _, c := range notes {
		outage.respond(e.sentence(c.Summary))
		outage.AddSteps(c.Next)
	}
	return len(notes) > 0
}

// tellMissingVote tells of a replacement that has removed its voter, and of what keeps the vote from each standby.
func (e *explainer) tellMissingVote() {
	for _, c := range e.takeCautions(membership.VoteMissing) {
		item := Item{Severity: Warning}
		if e.Decision.Voters < 3 {
			item.Severity = Danger
		}
		item.tell(e.sentence(c.Summary))
		item.hasObstacle = true
		e.tellObstacles(&item, take(&e.refusals, func(r membership.Refusal) bool { return delaysMove(r) || !e.isVoter(r.Subject) }))
		e.items = append(e.items, item)
	}
}
