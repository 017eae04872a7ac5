package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// The states of a Service. They never change.
const (
	ServiceSafe    = "safe"    // one more voter can be lost
	ServiceEdge    = "edge"    // etcd serves, and losing one more voter stops all writes
	ServiceLost    = "lost"    // the hosts that answer show that there is no quorum
	ServiceUnknown = "unknown" // too few hosts answer to tell, or there is no etcd yet

	ServiceReadOnly = "read-only" // a quorum answers, but etcd refuses writes
)

// Service says whether etcd serves, and how many more voters it can lose. It counts
// the voters that answer. How fit they are is another question: a slow voter still
// counts for the quorum.
type Service struct {
	// State is "safe", "edge" (works, but cannot lose another voter), "read-only" (a quorum
	// answers, but writes fail), "lost" or "unknown".
	State string `json:"state"`
	// Text is the reason, with names. Next is what to do now, if anything.
	Text string `json:"text"`
	Next string `json:"next,omitempty"`
	// Advice is Next in parts, with each command as a value; absent if it has no command.
	Advice advice.Text `json:"advice,omitempty"`
	// Needed is how many voters must answer, CanLose how many more may fail.
	Needed  int `json:"needed"`
	CanLose int `json:"can_lose"`
	// Answering are the voters that answer, Silent those that do not, sorted.
	Answering []string  `json:"answering"`
	Silent    []Silence `json:"silent"`

	steps   advice.Text // Next in parts, also if it has no command
	line    string
	unseen  bool
	expired []string // of the silent ones, those whose certificate expired
}

// NextStep returns what the owner should do about the state of the quorum. Its commands are values, so that a view can
// write them for the host where they are read.
func (s Service) NextStep() advice.Text {
	if s.Advice == nil {
		return s.steps.Or(s.Next)
	}
	return s.Advice.Or(s.Next)
}

// SetNext replaces the next step.
func (s *Service) SetNext(next advice.Text) {
	s.Next, s.Advice, s.steps = next.Plain(), next.OmitIfWords(), next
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
}

// ServiceOf says whether etcd serves, and how many voters it can lose. It looks only at what etcd answers, not
// at any measurement.
func ServiceOf(in Inputs) Service {
	v := in.View
	voters, serving := v.Voters(), len(respondingVoters(v))
	s := Service{State: ServiceUnknown, Needed: Quorum(len(voters)),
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
		s.unseen = true
		s.Advice = in.unknownQuorumAdvice(&s)
	case quorum == QuorumLost:
		s.State, s.Advice = ServiceLost, in.bringBackAdvice(&s)
		if len(s.Answering) >= s.Needed {
			s.Advice = advice.From("wait a few seconds for an election; if there is none, the voters do not reach each other at port 2380: docs/runbooks/SuffrageNoQuorum.md")
		}
	case serving < s.Needed && v.reachesQuorumOfHosts(): // a voter has stopped while this host was asking
		s.State, s.Advice = ServiceEdge, advice.Textf("%s; etcd may just have lost its quorum, so look again: %s",
			in.lookAtSilentAdvice(&s), advice.Run("suffrage status"))
	case serving < s.Needed: // others answer the voters that serve, but not this host
		s.State, s.Advice = ServiceEdge, advice.Textf("repair this host's network; to see all voters, %s", statusElsewhere)
	case s.CanLose > 0:
		s.State = ServiceSafe
	default:
		s.State, s.Advice = ServiceEdge, in.threeVotersAdvice()
		if !in.Policy.Distro().MovesVotes {
			s.Advice = advice.From("add members to etcd, until three vote")
		}
		if len(s.Silent) > 0 {
			s.Advice = in.bringBackAdvice(&s)
		}
	}
	s.line = s.describeCount()
	if why, next := v.ExplainWriteFailure(); why != "" && serves {
		if _, rest := s.splitOffFull(v); len(rest.Silent) > 0 {
			next = advice.Textf("%s; also, %s", next, in.bringBackAdvice(rest))
		}
		s.State, s.Advice = ServiceReadOnly, next
		s.line = why + "; " + s.describeCount()
	}
	if len(v.Strays) > 0 {
		s.line += "; a stray etcd runs on " + joinNames(v.Strays)
		if s.Advice != nil {
			s.Advice = advice.Textf("; then %s", s.Advice)
		}
		s.Advice = advice.Textf("find out which etcd has the right data, and stop the other (docs/reference/refusals.md#many-clusters)%s",
			s.Advice)
	}
	s.setText()
	s.SetNext(s.Advice)
	return s
}

// Two limits of etcd. It adds writeOverhead bytes to each write when it checks the quota
// (server/storage/quota.go). A member refuses writes while it has more than maxUnapplied committed
// entries to apply (exceedsRequestLimit in server/etcdserver).
const (
	writeOverhead = 256
	maxUnapplied  = 5000
)

// WriteFailure says why etcd refuses writes even with a quorum, and what to do. Both are empty
// if the members report no such cause. Reads still work, so they prove nothing.
func (v View) WriteFailure() (why, next string) {
	why, step := v.ExplainWriteFailure()
	return why, step.Plain()
}

// ExplainWriteFailure is WriteFailure with the next step as a value.
func (v View) ExplainWriteFailure() (why string, next advice.Text) {
	if a := lists.Find(v.Alarms, func(a Alarm) bool { return a.Kind != "NOSPACE" }); a != nil {
		return "etcd raised the alarm " + a.Kind, compareHashes
	}
	if len(v.Alarms) > 0 {
		return "the database reached its quota (alarm NOSPACE)", repairAdvice
	}
	// One full member is enough: the next write raises the alarm for all.
	if m := lists.Find(v.Members, func(m Member) bool { return m.Responding && m.Quota > 0 && m.DBSize >= m.Quota-writeOverhead }); m != nil {
		return "the database of " + m.Label() + " reached its quota", repairAdvice
	}
	overloaded := func(m Member) bool { return m.AppliedIndex > 0 && m.RaftIndex > m.AppliedIndex+maxUnapplied }
	if voters := respondingVoters(v); len(voters) > 0 && count(voters, overloaded) == len(voters) {
		return fmt.Sprintf("every voter has over %d entries left to apply", maxUnapplied),
			advice.From("reduce the load on etcd, and check the voters' disks")
	}
	return "", nil
}

// Line says in one line whether etcd serves and what it can lose, without names.
func (s Service) Line() string { return s.line }

// Unseen reports whether the state is unknown because too little of etcd answers this host. Then the quorum
// may be lost, or this host may be cut off.
func (s Service) Unseen() bool { return s.unseen }

// cannotTell begins the line of an unseen Service.
const cannotTell = "cannot tell from this host whether etcd works: "

// setText sets Text to the summary line as a sentence, followed by the voters that do not answer.
func (s *Service) setText() {
	s.Text = strings.TrimSpace(strings.ToUpper(s.line[:1]) + s.line[1:] + ". " + s.describeSilent())
}

// describeCount says how many voters answer, and what that means.
func (s *Service) describeCount() string {
	n, all := len(s.Answering), len(s.Answering)+len(s.Silent)
	answer := fmt.Sprintf("%d of %d voters answer", n, all)
	switch {
	case all == 1 && n == 1:
		answer = "the only voter answers"
	case n == 1:
		answer += "s"
	}
	switch {
	case s.State == ServiceReadOnly:
		return answer
	case s.unseen && n >= s.Needed:
		return cannotTell + answer + ", but no request through a quorum succeeds"
	case s.unseen:
		return fmt.Sprintf("%s%s, and %d must", cannotTell, answer, s.Needed)
	case s.State == ServiceEdge && n < s.Needed:
		return "etcd works, but only " + answer + " this host"
	case s.State == ServiceLost && n >= s.Needed:
		return "nothing can be written: " + answer + ", and there is no leader"
	case s.State == ServiceLost:
		return fmt.Sprintf("nothing can be written: %s, and %d must", answer, s.Needed)
	case s.State == ServiceEdge && all == 1:
		return answer + ", and losing it stops all writes"
	case s.State == ServiceEdge:
		return answer + ", and losing one stops all writes"
	}
	return fmt.Sprintf("%s, can lose %d", answer, s.CanLose)
}

// describeWithoutMembers describes the service if no member said who votes. The agents know which hosts have
// a datastore, and remember who voted beside them.
func (s *Service) describeWithoutMembers(in Inputs) {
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
		s.line, s.Advice = r.Detail, r.NextStep()
	case v.isFounding():
		s.line = "there is no etcd yet"
		s.Advice = advice.Textf("let the other first voters join; if you set the fleet up by hand, choose them: %s",
			advice.Run("suffrage qualify"))
	case v.Unanswered && v.QuorumState() == QuorumUnknown:
		s.unseen, s.line = true, cannotTell+"no etcd answers, at any of the endpoints in the settings"
		s.Advice = in.unknownQuorumAdvice(s)
	case v.Unanswered:
		s.State, s.line = ServiceLost, "no etcd answers, at any of the endpoints in the settings"
		s.Advice = in.bringBackAdvice(s)
	default:
		s.line, s.Advice = "the member list cannot be read: "+v.Error, advice.From("docs/reference/refusals.md#membership-unknown")
	}
	s.setText()
	s.SetNext(s.Advice)
}

// isRememberedVoter reports whether an agent has last seen a host vote, and the host itself does not deny that.
func (v View) isRememberedVoter(h Host) bool {
	isFenced := h.server() != nil && h.server().Barred()
	return !isFenced && slices.ContainsFunc(v.Hosts, func(other Host) bool { return slices.Contains(other.OtherVoters, h.Name) })
}

// findThoseThatNeedOthers marks the voters that are up, if they are too few for a quorum and a step would bring others back.
// An etcd that starts without a quorum answers nobody.
func (s *Service) findThoseThatNeedOthers(in Inputs) {
	all := in.listHostsToBringBack(s)
	up := only(slices.Clone(all), func(name string) bool {
		return !in.View.mayBeOff(name) && in.findStartStep(in.View.host(name)) == nil
	})
	for i, x := range s.Silent {
		isExplained := x.OnPurpose || slices.Contains(s.expired, x.Voter) || slices.Contains(in.View.StoppedByQuota(), x.Voter)
		s.Silent[i].NeedsOthers = len(up) < Quorum(len(all)) && slices.Contains(up, x.Voter) && !isExplained
	}
}

// addSilentVoter lists a voter that does not answer. Maintenance or an expired certificate explains that better
// than the error, and replaces it.
func (s *Service) addSilentVoter(in Inputs, voter string, since time.Time, why string) {
	planned := in.explainPlannedSilence(voter)
	why = cmp.Or(planned, why)
	if known := in.describeExpiredCert(in.View.host(voter)); known != "" {
		why, planned = known, ""
		s.expired = append(s.expired, voter)
	}
	onPurpose := in.isInMaintenance(voter)
	if onPurpose {
		d := in.DowntimeOf(voter)
		why = d.String()
		if d.Overdue(in.Now) {
			why = in.maintenanceRefusal(voter).Detail
		}
	}
	s.Silent = append(s.Silent,
		Silence{Voter: voter, Since: silentSince(in, voter, since), Error: why, OnPurpose: onPurpose, Planned: planned != ""})
}

// explainPlannedSilence says why the open operation keeps a voter from answering, or returns "".
func (in Inputs) explainPlannedSilence(voter string) string {
	switch {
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
	began := slices.MaxFunc([]time.Time{op.stepBegan("join"), op.stepBegan("promote")}, time.Time.Compare)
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

// describeSilent names the voters that do not answer.
func (s *Service) describeSilent() string {
	var out []string
	for _, x := range s.Silent {
		if x.OnPurpose {
			x.Voter += " (" + x.Error + ")"
		} else if !x.Since.IsZero() {
			x.Voter += " (since " + formatTime(x.Since) + ")"
		}
		out = append(out, x.Voter)
	}
	if len(out) == 0 {
		return ""
	}
	return "Not answering: " + joinNames(out) + "."
}

// Down is the word for a host whose vote does not answer.
const Down = "down"

// Word is a host's state in one word: down, or else its verdict. If nobody could say who votes,
// no host is called fit.
func (s Service) Word(v fitness.Verdict) string {
	switch {
	case slices.ContainsFunc(s.Silent, func(x Silence) bool { return x.Voter == v.Host }):
		return Down
	case (s.State == ServiceLost || s.unseen) && len(s.Answering)+len(s.Silent) == 0:
		return fitness.StatusUnknown.String()
	}
	return v.Status.String()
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
