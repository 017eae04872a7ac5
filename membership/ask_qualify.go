package membership

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// Qualification says whether a host could get a vote now. For a voter it says whether the host
// is good enough for its vote. Only measurements count here, not the owner's mark, and not
// whether any vote should move.
type Qualification struct {
	Host      string         `json:"host"`
	Role      string         `json:"role"`
	Zone      string         `json:"zone,omitempty"`
	Mark      string         `json:"mark"` // pinned, eligible, ineligible or unmanaged; "not known" without a member list
	Status    fitness.Status `json:"status"`
	Qualifies bool           `json:"qualifies"`
	// Refusal is the first thing in the way; nil if there is none.
	Refusal *Refusal `json:"refusal,omitempty"`
	// First: there is no etcd yet, and this is one of the best hosts for its first voters.
	First bool `json:"first,omitempty"`
}

// Qualify judges every host, in the order of their names. A standby has to meet the conditions
// for a new voter while nobody leaves. A voter has to answer, and to be within the voters'
// limits with full windows. If the member list cannot be read, nobody qualifies. If there is no
// etcd yet, the best hosts are judged as if they voted.
func Qualify(in Inputs) []Qualification {
	founding := in.View.isFounding()
	if founding {
		in = withBestFirstVoters(in)
	}
	a := assess(in)
	a.findDestination()
	out := make([]Qualification, 0, len(a.names))
	unread, voters := in.View.WhyUnusable(), guardVoters(in)
	for _, name := range a.names {
		h, v := a.hosts[name], a.verdict(name)
		q := Qualification{Host: name, Role: in.View.Role(name), Zone: h.Facts.Zone, Mark: h.Mark.Word(), Status: v.Status}
		switch {
		case unread != "":
			r := in.View.unusableRefusal(unread)
			q.Refusal, q.Mark = &r, "not known" // the marks are in etcd too
		case a.isVoter(name):
			q.Refusal = a.checkVoterQualifies(v, voters)
		default:
			place := a.vacancyOf("")
			if a.core != nil {
				place.beside = a.referencePeers(name)
			}
			_, q.Refusal = a.judgeCandidate(name, place)
		}
		if founding {
			q.Role = "standby" // nobody votes yet
			q.First = a.isVoter(name) && q.Refusal == nil
		}
		q.Qualifies = q.Refusal == nil
		if !q.Qualifies {
			q.Refusal.Since = in.Now // no earlier decision tells its age
		}
		out = append(out, q)
	}
	return out
}

// checkVoterQualifies says why a voter is not good enough for its vote, or returns nil.
func (a *assessment) checkVoterQualifies(v fitness.Verdict, refusals []Refusal) *Refusal {
	if r := lists.Find(refusals, func(r Refusal) bool { return r.Subject == v.Host }); r != nil {
		return r
	}
	if h := a.hosts[v.Host]; !h.Reachable {
		return new(silentAgentRefusal(SamplesMissing, h))
	}
	if missing := a.checkVoterSamples(v, false); missing != nil {
		return missing
	}
	if v.Status == fitness.Unfit {
		return new(hold(NoCandidate, v.Host, v.Host+" "+describeMiss(v),
			waitOrImproveAdvice(v.Host, a.troubles[v.Host], "wait until "+v.Host+" is fit again")).withDetail(" (" + v.String() + ")"))
	}
	return nil
}

// withBestFirstVoters returns inputs in which the best hosts for the first voters vote. It begins with all hosts
// that were measured. Then it takes out the one that is needed least, until the target is
// reached.
func withBestFirstVoters(in Inputs) Inputs {
	in.View.Error, in.View.Members = "", nil
	measured := func(h Host) bool { return h.Reachable && needEvidence(nil, &h, vacancy{}) == nil }
	for _, name := range in.View.hostsThat(measured) {
		in.View.Members = append(in.View.Members, Member{ID: name, Name: name, Host: name, Responding: true})
		if len(in.View.Members) == fitness.MaxVoters {
			in.View.Members = withoutWeakestVoter(in)
		}
	}
	for len(in.View.Members) > max(in.Policy.Target, 1) {
		in.View.Members = withoutWeakestVoter(in)
	}
	return in
}

// withoutWeakestVoter returns the members without the one that would go first if the fleet shrank.
func withoutWeakestVoter(in Inputs) []Member {
	a := assess(in)
	all := each(a.voters, func(host string) leaver { return a.newLeaver(a.verdict(host)) })
	a.sortLeavers(all)
	goes := all[0].standing.Host
	return slices.DeleteFunc(slices.Clone(in.View.Members), func(m Member) bool { return m.Host == goes })
}
