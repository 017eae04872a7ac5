package membership

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// planRemoveDead plans the removal of a dead voter that the owner requested, or says what is against it.
// The voters need not be fit: the removal takes away one that serves nothing. But a quorum must
// answer, because it has to agree on the removal.
func (a *assessment) planRemoveDead(q Request) wantedChange {
	w := wantedChange{kind: RemoveDead, refusals: a.checkRequestAge(q)}
	x, presentID := a.in.View.member(q.Member), ""
	for _, m := range a.in.View.Members {
		if a.in.HostToRemove(m) == q.Dead {
			presentID = m.ID
		}
	}
	reject := func(c Code, detail string, next advice.Text) wantedChange {
		w.refusals = append(w.refusals, rejected(c, q.Dead, detail, next))
		return w
	}
	switch {
	case x == nil && presentID == "":
		return reject(NotAVoter, q.Dead+" is not a member of etcd", whoVotes)
	case x == nil:
		return reject(MembershipChanged, fmt.Sprintf("you confirmed member %s, but %s's member is %s now", q.Member, q.Dead, presentID),
			advice.Textf("check it, then ask again: %s", q.CommandLine()))
	case a.in.HostToRemove(*x) != q.Dead:
		return reject(MembershipChanged, fmt.Sprintf("member %s is on %s, not on %s", x.ID, x.Label(), q.Dead), whoVotes)
	case x.Learner:
		return reject(LearnerPresent, q.Dead+" is a learner and has no vote", removeMemberAdvice(x.ID))
	case !x.Started():
		return reject(UnstartedMember, q.Dead+"'s etcd has never started, so there is nothing to fence",
			removeMemberAdvice(x.ID))
	case x.Responding && x.Host == "":
		return reject(NotDead, q.Dead+" is not dead: its etcd answers", a.in.ReturnedVoterAdvice(*x))
	case x.Responding:
		return reject(NotDead, q.Dead+" is not dead: its etcd answers", advice.Textf("keep it as a voter%s", a.in.offerSwap(q.Dead, "IN")))
	}
	if h := a.hosts[q.Dead]; h != nil && h.Mark.IsPinned() {
		w.refusals = append(w.refusals,
			rejected(Pinned, q.Dead, q.Dead+" is pinned by "+h.Mark.Pinned.By, h.unpinAdvice()))
	}
	n, answering := len(a.in.View.Voters()), respondingVoters(a.in.View)
	if len(answering) < Quorum(n) {
		return reject(BelowMinimum,
			fmt.Sprintf("%d of %d voters answer, but %d must agree on the removal of %s", len(answering), n, Quorum(n), q.Dead),
			advice.Textf("bring %s back; %s", q.Dead,
				advice.LosesData.Stepf("if it is gone for good, restore a snapshot: %s", advice.Run("suffrage snapshot list"))))
	}
	if a.in.View.Leader() == x.ID {
		w.refusals = append(w.refusals, deadLeaderRefusal(*x))
	}
	stay := slices.Sorted(slices.Values(each(answering, Member.Label)))
	why := q.describeReason(fmt.Sprintf("says that %s is gone for good", q.Dead))
	if !x.Since.IsZero() {
		why += fmt.Sprintf("; its member %s has not answered since %s", x.ID, text.ShortUTC(x.Since))
	}
	why += fmt.Sprintf("; %s answer, and %d of the remaining %d are a quorum", strings.Join(stay, ", "), Quorum(n-1), n-1)
	w.plan = &Plan{Out: q.Dead, Dead: true, OutMember: x.ID, Why: why,
		Figures: figuresOf(nil), Steps: planSteps(RemoveDead, q.Dead, ""), Ranked: []string{}}
	return w
}

// deadLeaderRefusal says that the voters still name a dead member as their leader. They do so for up to
// two election timeouts.
func deadLeaderRefusal(x Member) Refusal {
	return hold(NoLeader, "", fmt.Sprintf("the voters still name %s as their leader, but it does not answer", x.Label()), waitForElection)
}

// planReturnedCleanUp plans the clean-up of a host whose member Suffrage removed while it was away. K3s continues
// there without etcd. Suffrage's agent there retires it too, unless it is older or K3s is stopped. Suffrage's own
// etcd finds out that it was removed, and ends.
//
// The plan is the end of a removal: it is a RemoveDead without a member.
func (a *assessment) planReturnedCleanUp() *Plan {
	if !a.in.Policy.Distro().JoinsItself {
		return nil
	}
	for _, name := range a.names {
		if !a.owesCleanUp(a.hosts[name]) || a.hasJustFailedCleanUp(name) {
			continue
		}

		s := a.hosts[name].server()
		return &Plan{Out: name, Dead: true, Figures: figuresOf(nil), Ranked: []string{},
			Why: fmt.Sprintf("%s came back after its member %s was removed, and is still a K3s server", name, s.Member),
			Steps: []Step{
				{1, leaseStep, takeLease},
				{2, cleanUpStep,
					fmt.Sprintf("fence %s, stop its K3s server, move its datastore aside and keep the host as a standby", name)},
				{3, RecordStep, "record the operation and release the Lease"},
			}}
	}
	return nil
}
