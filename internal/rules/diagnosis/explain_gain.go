package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// This file tells of gains that need no swap, another placement, or more from the owner.

// tellLeader says whether another voter should lead, and why it does not yet.
func (e *explainer) tellLeader(itemOf itemFinder) {
	d := e.Decision
	own := slices.DeleteFunc(d.OfLeader(), func(r membership.Refusal) bool {
		return r.Code == membership.Paused || e.isOff(r.Subject) || followsFrom(r, OffVoters(d.Refusals))
	})
	onlyLeaderWaits := len(own) > 0 && d.Plan == nil && d.Destination == nil
	if d.Leadership == nil || d.Leadership.Move == nil && !onlyLeaderWaits {
		return
	}

	leader := leaderOf(e.Inputs.View)
	item := itemOf(leader)
	if len(item.Problem) == 0 {
		item.tell("Another voter would be a better leader than " + leader + ", because " + e.describeLeadersFault(leader) + ".")
		e.tellWrite(item)
	}

	switch move := d.Leadership.Move; {
	case move == nil:
		item.respond("Suffrage would like to move the leader.")
		item.hasObstacle, item.afterWait = false, "Once that is over, Suffrage looks for the best leader again."
		e.tellObstacles(item, own)
	case d.Mode == membership.DryRun:
		item.respond(fmt.Sprintf("In mode lead, Suffrage would move the leader from %s to %s.", move.From, move.To), e.write.describeMove(move))
		item.addStep(advice.Textf("to let it move the leader, but no vote: %s", advice.Run("suffrage mode lead")))
	default:
		item.respond(e.willSoon()+"move the leader from "+move.From+" to "+move.To+".", e.write.describeMove(move))
	}
}

// describeLeadersFault says what the leader does worse than the voter that should lead.
func (e *explainer) describeLeadersFault(leader string) string {
	if h, _ := e.Inputs.View.HostNamed(leader); h.Mark.IsWitness() {
		return leader + " is a witness"
	}

	l, better := e.Decision.Leadership, ""
	if l.Move != nil {
		better = l.Move.To
	} else if i := slices.IndexFunc(l.Writes, func(w membership.WriteTime) bool { return w.Leader != leader }); i >= 0 {
		better = l.Writes[i].Leader
	}

	disk := e.findRecentTime(leader, fitness.WALFsync) - e.findRecentTime(better, fitness.WALFsync)
	link := e.findRecentTime(leader, fitness.RTT) - e.findRecentTime(better, fitness.RTT)
	stall := e.findRecentTime(leader, fitness.Stall) - e.findRecentTime(better, fitness.Stall)
	switch {
	case stall > max(link, disk, 0):
		return leader + " is starved of CPU"
	case link > max(disk, 0):
		return leader + " is farther from the other voters"
	case disk > 0:
		return leader + "'s disk is slower"
	}
	return "writes have been slower with " + leader
}

// findRecentTime returns the usual time of a host's newest fsyncs or stalls, or of its round trips to the nearest voter.
// It is 0 if unknown.
func (e *explainer) findRecentTime(host string, signal fitness.Signal) (least fitness.Figure) {
	for _, r := range e.Inputs.Readings {
		took := cmp.Or(r.Lately[0], r.Usual())
		if r.Host == host && r.Signal == signal && (r.Peer == "" || e.isVoter(r.Peer)) && took > 0 && took < fitness.Inf {
			least = min(cmp.Or(least, took), took)
		}
	}
	return least
}

// tellOtherGains tells what the placement "best" would gain, and of faster voters than those that are within reach.
func (e *explainer) tellOtherGains(itemOf itemFinder) {
	d := e.Decision
	if to := d.WithBest; to != nil {
		outs, _ := e.exchangesOf(to)
		item := itemOf(outs...)
		if item.Response == "" && item.Severity == Notice {
			item.respond("Suffrage moves no vote while the voters are within the limits.")
		}
		e.tellOffer(item, to, "with the placement best, ")

		if slices.ContainsFunc(e.cautions, func(c membership.Caution) bool { return c.Code == membership.BestBlocked }) {
			e.tellLacks(item, membership.BestBlocked)
		} else {
			item.addStep(advice.Textf("to choose that placement: %s", membership.BestAdvice(d.Mode)))
		}
	}

	isTold := !slices.ContainsFunc(e.cautions, func(c membership.Caution) bool {
		return c.Code == membership.MarksMissing || c.Code == membership.GainBlocked || c.Code == membership.RecordsShort
	})
	if d.OutOfReach != nil && !isTold {
		e.tellOutOfReach(func(...string) *Item { return itemOf() })
	}
}

// tellOutOfReach tells of faster voters that lack marks, records or something else.
func (e *explainer) tellOutOfReach(itemOf itemFinder) {
	to := e.Decision.OutOfReach
	outs, ins := e.exchangesOf(to)
	item, condition := itemOf(outs...), ""
	isFit := func(host string) bool { return e.verdictOf(host).Status != fitness.Unfit }
	if e.Inputs.Policy.Placement != membership.PlaceBest && slices.ContainsFunc(outs, isFit) {
		condition = "with the placement best, "
	}
	e.tellOffer(item, to, condition)

	var unmarked subject
	for _, h := range e.Inputs.View.Hosts {
		if !h.Mark.IsManaged() && slices.Contains(slices.Concat(outs, ins), h.Name) {
			unmarked = append(unmarked, h.Name)
		}
	}
	slices.Sort(unmarked)

	if len(unmarked) > 0 {
		item.addCodes(take(&e.refusals, func(r membership.Refusal) bool {
			lacksCandidate := r.Code == membership.NoCandidate && !slices.Contains(ins, r.Subject) && slices.Contains(outs, r.WaitingVoter)
			isUnmarked := r.Code == membership.UnmanagedVoter && slices.Contains(unmarked, r.Subject)
			return lacksCandidate || isUnmarked || r.Code == membership.ManyUnfit && !e.hasGainBlocked()
		}))
		e.object(item, e.describeLackOfMarks(unmarked))
		item.addStep(advice.From(advice.Run("suffrage host eligible %s", []string(unmarked))))
	}
	e.tellLacks(item, membership.MarksMissing, membership.GainBlocked, membership.RecordsShort)
}

func (e *explainer) hasGainBlocked() bool {
	return slices.ContainsFunc(e.cautions, func(c membership.Caution) bool { return c.Code == membership.GainBlocked })
}

func (e *explainer) describeLackOfMarks(unmarked subject) string {
	if slices.ContainsFunc(unmarked, e.isVoter) {
		return fmt.Sprintf("you have not allowed Suffrage to change the role of %s.", unmarked)
	}
	return fmt.Sprintf("you have not allowed %s to vote.", unmarked)
}

// tellLacks adds the warnings with these codes to a response. Those without parts only repeat the gain.
func (e *explainer) tellLacks(item *Item, codes ...membership.NoteCode) {
	for _, shared := range ShareCautions(e.takeCautions(codes...)) {
		if c := shared.First; c.Summary != "" {
			e.object(item, c.Summary)
			item.respond(shared.Others)
			item.AddSteps(c.Next)
		}
	}
}
