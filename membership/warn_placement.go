package membership

import (
	"cmp"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// noteBestBlocked says if the first swap with the placement "best" would be refused too, so that nobody sets it in
// vain. It leaves out refusals that end by waiting, and silent voters: adviseKeepingAwake covers these.
func (a *assessment) noteBestBlocked(d *Decision) {
	m := a.routeWithBest.swaps[0]
	refusals := only(a.checkGuards(change{kind: Swap, leaves: a.in.View.VoterOn(m.Out)}, planning), func(r Refusal) bool {
		return r.Kind == Owner && r.Code != VoterDown || r.Code == VersionSkew
	})
	if r := a.routeWithBest.unmetNeed; r != nil && !r.Code.AboutWindows() {
		refusals = append(refusals, cannotGetVote(m.In, *r))
	}
	if r := a.routeWithBest.harm; r != nil {
		refusals = append(refusals, *r)
	}
	if len(refusals) == 0 {
		return
	}
	sortRefusals(refusals)
	if r := refusals[0]; d.hasRefusal(r) {
		d.addCautions(Caution{Code: BestBlocked, Summary: "that would be refused too",
			Text: advice.Textf("--placement best would be refused too, until %s is lifted", r.Code)})
	} else {
		d.addCautions(Caution{Code: BestBlocked, Subject: r.Subject, Summary: r.Summary, Next: r.NextStep(),
			Text: advice.Textf("--placement best would be refused: %s → %s", r.Detail, r.NextStep())})
	}
}

// noteGathering warns once if the plan, the destination or the placement "best" would gather the votes.
func (a *assessment) noteGathering(d *Decision) {
	if len(a.in.GuestsWithoutZone()) > 0 { // the owner is asked for zones already
		return
	}

	to := cmp.Or(d.Destination, &Destination{})
	if p := d.Plan; p != nil && p.Goal == nil && !p.Dead && p.Out != "" { // the owner's request
		to = &Destination{Voters: lists.Without(append(slices.Clone(a.voters), p.In), []string{p.Out, ""})}
		to.Gathered = a.findGathered(a.voters, to.Voters)
	}

	switch {
	case to.Gathered != nil:
		d.addCautions(to.warnGathering(""))
	case d.WithBest != nil && d.WithBest.Gathered != nil:
		d.addCautions(d.WithBest.warnGathering("with --placement best, "))
	}
}

// noteLostZone says what a lost zone waits for, unless its vote is about to go back.
func (a *assessment) noteLostZone(d *Decision) {
	lost := a.findLostZone()
	if lost == nil || a.route != nil || !a.in.Policy.Distro().MovesVotes {
		return
	}

	hosts := a.findHostsIn(*lost)
	summary, next := a.describeLoss(*lost), advice.Text(nil)
	switch stays := a.checkMayLoseVote(lost.holder); {
	case len(hosts) == 0:
		summary += ", and no standby there is eligible"
	case stays != nil:
		summary, next = summary+", and the vote cannot go back, because "+stays.Summary, stays.NextStep()
	case lost.isRepeated:
		to := hosts[0]
		if others := lists.Without(hosts, []string{lost.swap.Out}); len(others) > 0 {
			to = others[0]
		}
		summary += " for the second time, so the vote does not go back by itself"
		next = advice.Optionalf("if you trust %s: %s", to, a.in.swapCommand(lost.holder, to))
	default:
		summary += ", and the vote goes back once a host there has been fit for " + a.dayInWords()
	}
	c := newCaution("zone-lost", "", summary, next)
	if len(next) > 0 {
		c.Text = advice.Textf("%s → %s", summary, next)
	}
	d.addCautions(c)
}

// noteLeaderPauses tells the owner how to move a leader whose etcd keeps standing still. Suffrage does not move it by
// itself, because the jobs that cause this may wander to the next leader.
func (a *assessment) noteLeaderPauses(d *Decision) {
	leader := a.hosts[a.leader]
	movesAnyway := d.Leadership != nil && d.Leadership.Move != nil
	if leader == nil || movesAnyway || leader.findPauses() == nil {
		return
	}

	next := advice.Textf("no other voter can lead now, so find the cause: %s", advice.Run("suffrage explain %s", a.leader))
	move := a.planMoveToFastest(func(v string) bool { return a.checkMayLead(v, a.mayLeadNow) == nil && a.checkKeepsRunning(v) == nil })
	if move != nil {
		next = advice.Textf("to move the leader: %s", advice.Run("suffrage lead %s", move.To))
	}
	summary := a.leader + " leads, but " + leader.findPauses().String() + ", and every write waits for it"
	d.addCautions(Caution{Code: leaderPauses, Subject: a.leader, Summary: summary, Next: next, Text: advice.Textf("%s; %s", summary, next)})
}

// adviseKeepingAwake tells the owner which hosts to keep awake, if a silent voter prevents better voters.
func (a *assessment) adviseKeepingAwake(d *Decision) {
	away := only(a.voters, a.isVoterSilent)
	if len(away) == 0 || a.troubles == nil || a.in.Open != nil || a.in.Request != nil {
		return
	}
	to, withBest := a.describeDestinations()
	var setBest advice.Text
	if to == nil {
		to, setBest = withBest, advice.Textf("run %s, and ", BestAdvice(a.in.Policy.Mode))
	}
	if to == nil {
		return
	}
	awake := only(a.voters, func(v string) bool { return a.isVoterSilent(v) || !slices.Contains(to.Voters, v) })
	takes := to.Takes.Std() + fitness.FewWindows*a.in.Policy.Window() // the windows fill again first
	warning := advice.Textf("no vote moves without %s; to get the voters %s, %skeep %s awake for %s",
		text.JoinNames(away), strings.Join(to.Voters, " "), setBest, text.JoinNames(awake), text.EstimateInWords(takes))

	// The advice is for laptops that hand their votes over. A single server that is off only has to come back.
	leaving := lists.Without(a.voters, to.Voters)
	sleeps := func(v string) bool {
		return slices.Contains(leaving, v) && (len(leaving) > 1 || len(a.hosts[v].Absences) > 1)
	}
	d.addCautions(Caution{Code: "keep-awake", Text: warning, IsConsequence: !slices.ContainsFunc(away, sleeps)})
}
