package membership

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// The states of a Standing. They never change.
const (
	ServiceSafe    = "safe"    // one more voter can be lost
	ServiceEdge    = "edge"    // etcd serves, and losing one more voter stops all writes
	ServiceLost    = "lost"    // the hosts that answer show that there is no quorum
	ServiceUnknown = "unknown" // too few hosts answer to tell, or there is no etcd yet

	ServiceReadOnly = "read-only" // a quorum answers, but etcd refuses writes
)

// Standing says whether etcd serves, how many more voters it can lose, and what to do. It counts the voters that answer,
// however slow they are.
type Standing struct {
	State           string
	Needed, CanLose int
	// Answering are the voters that answer, Silent those that do not, sorted.
	Answering []string
	Silent    []Silence
	// Unseen: too little of etcd answers this host. The quorum may be lost, or this host may be cut off.
	Unseen bool
	// Why says why writes fail, or why nobody can say who votes.
	Why  string
	Next advice.Text
}

// Silence is a voter that does not answer.
type Silence struct {
	Voter string `json:"voter"`
	// Since is when it stopped answering; absent if nobody saw that.
	Since time.Time `json:"since,omitzero"`
	Error string    `json:"error,omitempty"`
	// OnPurpose: its owner took it down.
	OnPurpose bool `json:"on_purpose,omitempty"`
	// Planned: the open operation explains it, and it is not overdue.
	Planned bool `json:"planned,omitempty"`
	// NeedsOthers: nothing is known to be wrong with it, but too many other voters are off.
	NeedsOthers bool `json:"-"`

	isExpired bool // its certificate has expired
	isFenced  bool // its etcd is off, and cannot start
}

// StandingOf says whether etcd serves, and how many voters it can lose. It looks only at what etcd answers, not
// at any measurement.
func StandingOf(in Inputs) Standing {
	v := in.View
	voters, serving := v.Voters(), len(respondingVoters(v))
	s := Standing{State: ServiceUnknown, Needed: Quorum(len(voters)),
		CanLose: Tolerance(len(voters), serving), Answering: []string{}, Silent: []Silence{}}
	if len(voters) == 0 {
		s.Needed = 0
		s.describeWithoutMembers(in)
		return s
	}
	quorum := v.QuorumState()
	serves := quorum == QuorumServing
	for _, m := range voters {
		// Without a quorum no voter serves. A voter that reported its Raft term still runs.
		if m.Responding || !serves && m.RaftTerm > 0 {
			s.Answering = append(s.Answering, m.Label())
			continue
		}
		s.addSilentVoter(in, m.Label(), m.Since, m.Error)
	}
	slices.Sort(s.Answering)
	slices.SortFunc(s.Silent, func(a, b Silence) int { return strings.Compare(a.Voter, b.Voter) })
	switch {
	case quorum == QuorumUnknown:
		s.Unseen = true
		s.Next = in.unknownQuorumAdvice(&s)
	case quorum == QuorumLost:
		s.State, s.Next = ServiceLost, in.bringBackAdvice(&s)
		if len(s.Answering) >= s.Needed {
			s.Next = advice.From("wait a few seconds for an election; if there is none, " +
				"the voters do not reach each other at port 2380: docs/runbooks/SuffrageNoQuorum.md")
		}
	case serving < s.Needed && v.reachesQuorumOfHosts(): // a voter has stopped while this host was asking
		s.State, s.Next = ServiceEdge, advice.Textf("%s; etcd may just have lost its quorum, so look again: %s",
			in.lookAtSilentAdvice(&s), advice.Run("suffrage status"))
	case serving < s.Needed: // others answer the voters that serve, but not this host
		s.State, s.Next = ServiceEdge, advice.Textf("repair this host's network; to see all voters, %s", statusElsewhere)
	case s.CanLose > 0:
		s.State = ServiceSafe
	default:
		s.State, s.Next = ServiceEdge, in.threeVotersAdvice()
		if !in.Policy.Distro().MovesVotes {
			s.Next = advice.From("add members to etcd, until three vote")
		}
		if len(s.Silent) > 0 {
			s.Next = in.bringBackAdvice(&s)
		}
	}
	if why, next := v.ExplainWriteFailure(); why != "" && serves {
		if _, rest := s.splitOffFull(v); len(rest.Silent) > 0 {
			next = advice.Textf("%s; also, %s", next, in.bringBackAdvice(rest))
		}
		s.State, s.Next = ServiceReadOnly, next
		s.Why = why
	}
	if len(v.Strays) > 0 {
		if s.Next != nil {
			s.Next = advice.Textf("; then %s", s.Next)
		}
		s.Next = advice.Textf("find out which etcd has the right data, and stop the other (docs/reference/refusals.md#many-clusters)%s",
			s.Next)
	}
	return s
}

// describeWithoutMembers describes the service if no member said who votes. The agents know which hosts have
// a datastore, and remember who voted beside them.
func (s *Standing) describeWithoutMembers(in Inputs) {
	v := in.View
	for _, name := range v.hostsThat(func(h Host) bool { return v.Unanswered && (h.hasDatastore() || v.isRememberedVoter(h)) }) {
		why := "no etcd answers there"
		if !v.host(name).Reachable { // that says more
			why = ""
		}
		s.addSilentVoter(in, name, time.Time{}, why)
	}
	s.findThoseThatNeedOthers(in)
	switch {
	case len(v.Clusters) > 1:
		r := v.unusableRefusal("")
		s.Why, s.Next = r.Detail, r.NextStep()
	case v.isFounding():
		s.Why = "there is no etcd yet"
		s.Next = advice.Textf("let the other first voters join; if you set the fleet up by hand, choose them: %s",
			advice.Run("suffrage qualify"))
	case v.Unanswered && v.QuorumState() == QuorumUnknown:
		s.Unseen, s.Why = true, "no etcd answers, at any of the endpoints in the settings"
		s.Next = in.unknownQuorumAdvice(s)
	case v.Unanswered:
		s.State, s.Why = ServiceLost, "no etcd answers, at any of the endpoints in the settings"
		s.Next = in.bringBackAdvice(s)
	default:
		s.Why, s.Next = "the member list cannot be read: "+v.Error, advice.From("docs/reference/refusals.md#membership-unknown")
	}
}

// isRememberedVoter reports whether an agent has last seen a host vote, and the host itself does not deny that.
func (v View) isRememberedVoter(h Host) bool {
	isFenced := h.server() != nil && h.server().Barred()
	return !isFenced && slices.ContainsFunc(v.Hosts, func(other Host) bool { return slices.Contains(other.OtherVoters, h.Name) })
}

// findThoseThatNeedOthers marks the voters that are up, if they are too few for a quorum and a step would bring others back.
// An etcd that starts without a quorum answers nobody.
func (s *Standing) findThoseThatNeedOthers(in Inputs) {
	all := in.listHostsToBringBack(s)
	up := only(all, func(name string) bool {
		return !in.View.mayBeOff(name) && in.findStartStep(in.View.host(name)) == nil
	})
	for i, x := range s.Silent {
		isExplained := x.OnPurpose || x.isExpired || slices.Contains(in.View.StoppedByQuota(), x.Voter)
		s.Silent[i].NeedsOthers = len(up) < Quorum(len(all)) && slices.Contains(up, x.Voter) && !isExplained
	}
}

// addSilentVoter lists a voter that does not answer. Maintenance or an expired certificate explains that better
// than the error, and replaces it.
func (s *Standing) addSilentVoter(in Inputs, voter string, since time.Time, why string) {
	planned, isFenced := in.explainPlannedSilence(voter), in.View.isStoppedByFence(voter)
	if isFenced {
		why = "an operation has fenced it, so its etcd cannot start"
	}
	why = cmp.Or(planned, why)
	expiry := in.describeExpiredCert(in.View.host(voter))
	if expiry != "" {
		why, planned = expiry, ""
	}
	onPurpose := in.isInMaintenance(voter)
	if onPurpose {
		d := in.DowntimeOf(voter)
		why = d.String()
		if d.Overdue(in.Now) {
			why = in.maintenanceRefusal(voter).Detail
		}
	}
	s.Silent = append(s.Silent, Silence{Voter: voter, Since: silentSince(in, voter, since), Error: why,
		OnPurpose: onPurpose, Planned: planned != "", isExpired: expiry != "", isFenced: isFenced})
}

// expired returns the silent voters whose certificate has expired.
func (s *Standing) expired() (voters []string) {
	for _, x := range s.Silent {
		if x.isExpired {
			voters = append(voters, x.Voter)
		}
	}
	return voters
}

// explainPlannedSilence says why the open operation keeps a voter from answering, or returns "".
func (in Inputs) explainPlannedSilence(voter string) string {
	switch {
	case in.View.isStoppedByFence(voter): // it was fenced after its restart
		if in.isLeavingBehindFence(voter) {
			return "Suffrage is taking its vote, and has fenced its etcd"
		}
	case in.isBeingRestarted(voter):
		return "Suffrage restarts its K3s"
	case in.isNewcomerStarting(voter):
		return "it has just got its vote, and is still starting"
	}
	return ""
}

// isNewcomerStarting reports whether the open operation has just started a host's server. K3s gives itself the vote before
// its etcd serves clients. That explains a silent voter only while its agent answers, and sees the server run.
func (in Inputs) isNewcomerStarting(host string) bool {
	op, h := in.Open, in.View.host(host)
	if op == nil || host != op.In || op.TurnedBack != "" || h.server() == nil || !h.server().Running {
		return false
	}
	began := slices.MaxFunc([]time.Time{op.stepBegan(joinStep), op.stepBegan(promoteStep)}, time.Time.Compare)
	return in.Now.Sub(began) < longestK3sStart && h.findK3sProblem(func(p fitness.K3sProblem) bool { return p.FailsStart }) == nil
}

// isBeingRestarted reports whether the open operation has just restarted a host's K3s with another grade. That explains a
// silent voter only while its agent answers, and sees no failing start.
func (in Inputs) isBeingRestarted(host string) bool {
	op, h := in.Open, in.View.host(host)
	if op == nil || host != cmp.Or(op.Regrade, op.Out) || op.stepBegan(regradeStep).IsZero() || h.server() == nil {
		return false
	}
	isRecent := func(step string) bool { return in.Now.Sub(op.stepBegan(step)) < longestK3sStart }
	return (isRecent(regradeStep) || isRecent(undoStep)) &&
		!slices.ContainsFunc(h.Facts.K3sProblems, func(p fitness.K3sProblem) bool { return p.FailsStart })
}

// reachesQuorumOfHosts reports whether this host's network carries answers from a majority of the voters. A refused
// connection is an answer too.
func (v View) reachesQuorumOfHosts() bool {
	return count(v.Voters(), func(m Member) bool {
		return m.Responding || m.RaftTerm > 0 || m.Connection == ConnectionRefused || v.isOutOfQuorum(m)
	}) >= Quorum(len(v.Voters()))
}

// isFounding reports whether there is no etcd yet: none answers, and no agent reports a
// datastore.
func (v View) isFounding() bool {
	told := slices.ContainsFunc(v.Hosts, func(h Host) bool { return h.Datastore != nil })
	return v.Unanswered && told && !slices.ContainsFunc(v.Hosts, Host.hasDatastore)
}
