package action

import (
	"context"
	"slices"
	"strings"

	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// riskPhrase is what the owner types to stop a voter although another one may crash.
const riskPhrase = "risk the quorum"

// RiskCrashes lets the owner take a host down although another voter is unsteady.
type RiskCrashes struct{ Maintenance }

// Prepare asks for a phrase if only unsteady voters keep the host on. The commit changes nothing: it returns the
// Maintenance that does not wait for them.
func (a RiskCrashes) Prepare(ctx context.Context, _ *fleet.Client, read StateFunc) (p Preview, _ Commit[Maintenance], err error) {
	state, err := read(ctx)
	if err != nil {
		return p, nil, err
	}
	if refusals := membership.CanGoDown(state.Inputs, a.Host, a.By); AreOnlyAboutCrashes(refusals) {
		a.AcceptedCrashes = subjectsOf(refusals)
		p.Report, p.Phrase = describeRisk(state.Inputs, a.Host, refusals), riskPhrase
		p.Digest = Digest(a.Host, a.AcceptedCrashes)
	}
	return p, func() (Maintenance, error) { return a.Maintenance, nil }, nil
}

// AreOnlyAboutCrashes reports whether there are refusals, and all of them are about unsteady voters.
func AreOnlyAboutCrashes(refusals []membership.Refusal) bool {
	isOther := func(r membership.Refusal) bool { return r.Code != membership.VoterUnsteady }
	return len(refusals) > 0 && !slices.ContainsFunc(refusals, isOther)
}

func subjectsOf(refusals []membership.Refusal) (hosts []string) {
	for _, r := range refusals {
		hosts = append(hosts, r.Subject)
	}
	return hosts
}

// describeRisk says which voters may crash while a host is down, and what that would cost.
func describeRisk(in membership.Inputs, host string, refusals []membership.Refusal) string {
	var report strings.Builder
	view.PrintRefusals(&report, diagnosis.FinishRefusals(in, refusals), in.Now)
	risk := "You can take " + host + " down anyway. A crash of " + text.JoinNames(subjectsOf(refusals)) +
		" then stops all writes, until one of these voters is back."
	return report.String() + "\n" + view.Wrap(risk, "") + "\n\n"
}

// warnOfCrashes adds to the preview of a rollout what unsteady voters mean for it. If its next voter would have to wait
// for them, it asks for a phrase, and returns the voters whose crashes that accepts.
func (a *StartRollout) warnOfCrashes(p *Preview, in membership.Inputs, r rollout.Rollout) (accepted []string) {
	next, unsteady := r.NextVoter(in), membership.UnsteadyVoters(in)
	refusals := slices.DeleteFunc(r.Refusals(in, next), func(f membership.Refusal) bool { return f.Code != membership.VoterUnsteady })
	switch {
	case slices.Contains(unsteady, next):
		p.Report += view.Wrap(next+" has crashed lately, so it comes first. A voter that has not crashed then waits, "+
			"unless the quorum holds without both.", "") + "\n\n"
	case len(refusals) == 0:
	case !a.CanType:
		p.Report += view.Wrap(next+" will wait, because "+refusals[0].Summary+".", "") + "\n\n"
	default:
		accepted = subjectsOf(refusals)
		p.Report += view.Wrap(p.Question, "") + "\n\n" + describeRisk(in, next, refusals) +
			"To let the rollout wait instead, run this command with --yes.\n\n"
		p.Question, p.Phrase, p.Digest = "", riskPhrase, Digest(p.Digest, accepted)
	}
	return accepted
}
