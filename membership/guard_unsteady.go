package membership

import (
	"fmt"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// Suffrage never stops a voter while another one may stop by itself, unless the quorum holds without both. A maintenance,
// a rollout and a regrade wait. A swap or an undo leaves the restart out, because the vote of the crashing voter could
// not move while that operation waits.

// findQuorumThreats returns the unsteady voters whose crashes would cost the quorum while a voter is stopped, the worst
// first. It returns none if the quorum needs that voter anyway: guardRemainingQuorum refuses then.
func (a *assessment) findQuorumThreats(stopped string) []unsteadyVoter {
	spare := Tolerance(len(a.voters), len(a.voters)) - 1
	if !a.isVoter(stopped) || spare < 0 {
		return nil
	}
	others := only(a.unsteadyVoters(), func(u unsteadyVoter) bool { return u.host != stopped })
	if len(others) <= spare {
		return nil
	}
	return others
}

// guardUnsteadyVoters requires that the quorum holds if the unsteady voters crash while another one is stopped.
func guardUnsteadyVoters(a *assessment, c change) (refusals []Refusal) {
	if c.leaves == nil || c.kind == GoDown && !c.leaves.Responding { // its maintenance takes nothing from the quorum
		return nil
	}
	for _, u := range a.findQuorumThreats(c.leaves.Host) {
		detail := fmt.Sprintf("%s, and the quorum needs it while %s is stopped", u.describe(), c.leaves.Host)
		refusals = append(refusals, hold(VoterUnsteady, u.host, detail, a.unsteadyAdvice(u)))
	}
	return refusals
}

// unsteadyAdvice is the next step for all that waits for an unsteady voter.
func (a *assessment) unsteadyAdvice(u unsteadyVoter) advice.Text {
	steady := u.until.Add(time.Minute - 1).Truncate(time.Minute)
	next := advice.Textf("wait until %s, if %s does not crash again; to find the cause: %s; once you have fixed it: %s",
		text.ShortUTC(steady), u.host, advice.Run("suffrage explain %s", u.host), advice.Run("suffrage clear-quarantine %s", u.host))
	if a.in.Open != nil || len(u.crashes) == 1 || a.hosts[u.host].Mark.IsPinned() {
		return next
	}
	return advice.Textf("%s%s", next, a.orSwapAdvice(u.host))
}

// holdsUpStepUp reports whether the outgoing voter of a swap keeps a server from stepping up by its crashes. That swap
// must not wait for the step up, or neither would ever begin.
func (a *assessment) holdsUpStepUp(c change, steppedDown string) bool {
	isOutgoing := func(u unsteadyVoter) bool { return u.host == c.leaves.Host }
	return c.kind == Swap && c.leaves != nil && slices.ContainsFunc(a.findQuorumThreats(steppedDown), isOutgoing)
}

// UnsteadyVoters returns the voters that have crashed so recently that they may do so again, the worst first.
func UnsteadyVoters(in Inputs) []string {
	return each(assess(in).unsteadyVoters(), func(u unsteadyVoter) string { return u.host })
}

// WithoutAcceptedCrashes leaves out the refusals about unsteady voters whose crashes the owner is willing to risk.
func WithoutAcceptedCrashes(refusals []Refusal, accepted []string) []Refusal {
	return only(refusals, func(r Refusal) bool { return r.Code != VoterUnsteady || !slices.Contains(accepted, r.Subject) })
}
