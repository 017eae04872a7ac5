package membership

import (
	"cmp"
	"fmt"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// minUnbrokenSilence is how long the present controller must have watched a silent voter itself. Nobody watched between two
// controllers, and after a power cut the voter may just be the last one to boot.
const minUnbrokenSilence = 2 * time.Minute

// timeUntilReplacement returns how much longer a voter has to stay silent before it is replaced.
func (in Inputs) timeUntilReplacement(member string) time.Duration {
	t := in.silentTimeOf(member)
	return max(0, in.Policy.silenceLimit()-t.For.Std(), min(minUnbrokenSilence, in.Policy.Window())-t.Unbroken.Std())
}

// firstThatStaysRemoved is the first Suffrage whose removed server does not join again by itself.
const firstThatStaysRemoved = "0.4.0-dev"

// CheckMayReplaceSilent refuses the order to replace a silent voter, and each removal by it, unless every host has last
// reported a Suffrage that keeps a removed server from joining again.
func CheckMayReplaceSilent(v View) (refusals []Refusal) {
	for _, name := range v.hostsThat(func(Host) bool { return true }) {
		h := v.host(name)
		switch version := cmp.Or(h.Software, h.LastSoftware); {
		case version == "":
			refusals = append(refusals, owner(OlderVersion, name, name+" has not reported which version of Suffrage it runs",
				advice.Textf("switch %s on; if it is on, run %s", name, agentStatus.On(name))).about("unknown"))
		case isOlder(version, firstThatStaysRemoved):
			refusals = append(refusals, owner(OlderVersion, name,
				fmt.Sprintf("%s last reported Suffrage %s, with which a removed server may join again", name, version),
				advice.Textf("upgrade Suffrage on %s%s", name, whatRuns)).about(version))
		}
	}
	return refusals
}

// checkSilentVoter says why a silent voter must keep its vote, however long it stays silent.
func (a *assessment) checkSilentVoter(m Member) *Refusal {
	h, name := a.hosts[m.Host], m.Label()
	switch sign := a.in.findSignOfLife(m); {
	case h == nil:
		return new(hold(MemberUnmapped, name, name+" is not in the host list", ""))
	case !m.Started():
		return new(hold(UnstartedMember, name, name+"'s etcd has never started", ""))
	case h.Mark.IsPinned():
		return new(hold(Pinned, name, name+" is pinned by "+h.Mark.Pinned.By, advice.Textf("if its vote may go: %s", h.unpinAdvice())))
	case !h.Mark.IsManaged():
		return new(hold(UnmanagedVoter, name, name+" has no mark",
			advice.Textf("if its vote may go: %s", advice.Run("suffrage host eligible %s", name))))
	case a.in.isInMaintenance(name):
		return new(hold(DownOnPurpose, name, name+" is in maintenance", ""))
	case sign != "":
		return new(hold(NotDead, name, sign, ""))
	}
	return nil
}

// checkOtherVoters requires that the voters beside a silent one answer, and are not about to stop. After the removal they
// may be two, and then each of them is needed until a third one votes.
func (a *assessment) checkOtherVoters(silent Member) (refusals []Refusal) {
	for _, m := range a.in.View.Voters() {
		if m.ID != silent.ID && !m.Responding {
			refusals = append(refusals, hold(NoTolerance, m.Label(), m.Label()+" does not answer either", ""))
		}
	}
	for _, u := range a.unsteadyVoters() {
		if u.host != silent.Host {
			refusals = append(refusals, hold(NoTolerance, u.host, u.describe()+", and may crash again", "wait until "+text.ShortUTC(u.until)))
		}
	}
	return append(refusals, only(guardUpgrades(a.in), func(r Refusal) bool { return r.Subject != silent.Host })...)
}

// assumeRemoved returns the assessment of the fleet as it would be without a member.
func (a *assessment) assumeRemoved(id string) *assessment {
	in := a.in
	in.View.Members = only(in.View.Members, func(m Member) bool { return m.ID != id })
	in.View.Members = each(in.View.Members, func(m Member) Member {
		m.Opinion = lists.Without(m.Opinion, []string{id})
		return m
	})
	in.Request = nil
	return assess(in)
}

// checkGuardsBeforeRemoval returns what would keep the remaining voters from getting a new one. It is for the result of
// assumeRemoved. A scheduled snapshot is no reason to wait.
func (a *assessment) checkGuardsBeforeRemoval() []Refusal {
	return only(a.checkGuards(change{kind: Grow}, planning), func(r Refusal) bool { return r.Code != SnapshotDue })
}

// checkStayedUp refuses a candidate that was away while the voter was silent. The same cause may take both.
func (a *assessment) checkStayedUp(host string) *Refusal {
	for _, x := range a.hosts[host].Absences {
		if until := x.To.Add(a.in.Policy.silenceLimit()); a.in.Now.Before(until) {
			return new(cannotGetVote(host, hold(NoCandidate, host, "it was away too, until "+text.ShortUTC(x.To), "")))
		}
	}
	return nil
}
