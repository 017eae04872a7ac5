package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// maxLag is how many entries a voter may be behind. Beyond it etcd sends the voter a whole snapshot
// (internal/notes/etcd.md#snapshot-instead-of-log), and it does not back up the others.
const maxLag = 5000

// guardVoters requires that every voter has started, answers, has caught up, and reports no error.
func guardVoters(in Inputs) []Refusal {
	var out []Refusal
	var top uint64
	for _, m := range in.View.Voters() {
		top = max(top, m.RaftIndex)
	}
	for _, m := range in.View.Voters() {
		lag := top - m.RaftIndex
		// A learner can get its vote before the member list has its name (internal/notes/etcd.md#late-answers-of-a-new-member).
		// If the open operation has added it, it is only a voter that does not answer yet.
		isNewcomer := in.Open != nil && in.Open.isNewMember(m)
		switch {
		case !m.Started() && !isNewcomer:
			out = append(out, owner(UnstartedMember, m.ID,
				"the voter "+m.ID+" at "+strings.Join(m.PeerURLs, ", ")+" has never started, but it counts for the quorum",
				advice.Textf("start its etcd; %s",
					advice.LosesHost.Stepf("if it will never start: %s", advice.Run("etcdctl member remove %s", m.ID)))))
		case !m.Responding && slices.Contains(in.View.StoppedByQuota(), m.Host):
			out = append(out, silentVoterRefusal(in, m.Label(), etcdProgram, m.Error, m.Since, fullServersAdvice([]string{m.Host})))
		case !m.Responding && in.View.isStoppedByFence(m.Host):
			r := silentVoterRefusal(in, m.Label(), etcdProgram, "it is fenced", m.Since, nil)
			if r.Code != DownOnPurpose {
				r.SetNext(in.fencedVoterAdvice(m.Host))
			}
			out = append(out, r)
		case !m.Responding && m.Host == "" && in.findReturnedVoter(m.Label()) != nil:
			out = append(out, owner(VoterDown, m.Label(), m.Label()+"'s etcd does not answer: "+m.Error,
				in.ReturnedVoterAdvice(m)).about(etcdProgram))
		case !m.Responding:
			otherwise := in.goneVoterAdvice(m.Label())
			if len(respondingVoters(in.View)) < Quorum(len(in.View.Voters())) { // its removal would be refused
				otherwise = whoAnswers
			}
			out = append(out, silentVoterRefusal(in, m.Label(), etcdProgram, m.Error, m.Since,
				advice.Textf("bring %s back; %s (docs/reference/refusals.md#voter-down)", m.Label(), otherwise)))
		case lag > maxLag:
			out = append(out, hold(VoterLagging, m.Label(),
				fmt.Sprintf("%s is %d entries behind the newest voter, and the limit is %d", m.Label(), lag, maxLag),
				"wait until "+m.Label()+" has caught up").
				withFigure("raft_lag", int64(min(lag, 1<<62)), maxLag, "1"))
		}
		// etcd lists an alarm among every member's errors, but guardAlarms reports it.
		if m.Responding && len(m.StatusErrors) > 0 && len(in.View.Alarms) == 0 {
			out = append(out, hold(VoterUnhealthy, m.Label(),
				m.Label()+"'s etcd reports: "+strings.Join(m.StatusErrors, "; "), "see the log of etcd on "+m.Label()))
		}
	}
	return out
}

// guardQuorum requires that a quorum answers, and else names the voters that do not.
func guardQuorum(in Inputs) []Refusal {
	if len(respondingVoters(in.View)) >= Quorum(len(in.View.Voters())) {
		return nil
	}
	return guardVoters(in)
}

// silentVoterRefusal says that a voter's etcd or its agent does not answer. For the first window the voter
// may be rebooting, then the owner must act. It is never a reason to swap: adding a member while
// a voter is down risks the quorum.
func silentVoterRefusal(in Inputs, host, program, err string, since time.Time, next advice.Text) Refusal {
	if in.isInMaintenance(host) {
		return in.maintenanceRefusal(host)
	}
	since = silentSince(in, host, since)
	wait := advice.From("wait until " + host + " answers again")
	if program != etcdProgram {
		wait = advice.Textf("%s, or look %s", wait, agentStatus.On(host))
	}
	if program != etcdProgram && in.Policy.Distro().JoinsItself { // its K3s may have joined again without Suffrage
		join := advice.Textf("if %s was reinstalled, type there the line that this prints: %s", host, advice.Sudo("suffrage host invite"))
		next, wait = advice.Textf("%s; %s", next, join), advice.Textf("%s; %s", wait, join)
	}
	if why := in.describeExpiredCert(in.View.host(host)); why != "" && program == etcdProgram {
		err, next, wait = why, advice.Textf("%s%s", in.renewAdvice(host), thenCheckAdvice(host)), advice.From(in.renewAdvice(host))
	}

	who := host + "'s " + program
	if program == agentProgram {
		who = "Suffrage's agent on " + host
	}
	if !since.IsZero() && in.Now.Sub(since) > in.Policy.Window() {
		return owner(VoterDown, host, fmt.Sprintf("%s has not answered since %s: %s", who, text.ShortUTC(since), err), next).about(program)
	}
	return hold(VoterNotResponding, host, who+" does not answer: "+err, wait).about(program)
}

// goneVoterAdvice tells the owner how to remove a voter that will not come back. It stops an open operation
// first: that might wait for the voter forever, and nothing else can start meanwhile. A pin would refuse the
// removal too.
func (in Inputs) goneVoterAdvice(host string) advice.Text {
	first := in.Open.stopFirstAdvice()
	switch m := lists.Find(in.View.Members, func(m Member) bool { return m.Label() == host }); {
	case m == nil:
	case !m.Started(): // remove-dead refuses such a member
		return advice.LosesHost.Stepf("if it is gone for good: %s%s", first, advice.Run("etcdctl member remove %s", m.ID))
	case m.Host == "": // remove-dead takes only the hosts of the host list
		return advice.LosesHost.Stepf("if it is gone for good: %s%s (docs/reference/refusals.md#member-unmapped)",
			first, advice.Run("etcdctl member remove %s", m.ID))
	}
	if h := in.View.host(host); h != nil && h.Mark.IsPinned() {
		first = advice.Textf("%s%s, then: ", first, h.unpinAdvice())
	}
	return advice.LosesHost.Stepf("if it is gone for good: %s%s", first, advice.Run("suffrage remove-dead %s", host))
}

// removeMemberAdvice is the step for a member that only etcdctl removes.
func removeMemberAdvice(id string) advice.Text {
	return advice.LosesHost.Stepf("%s", advice.Run("etcdctl member remove %s", id))
}

// stopFirstAdvice returns the beginning of an advice: the command that stops the open operation. It is nil if
// none is open.
func (o *Operation) stopFirstAdvice() advice.Text {
	if o == nil {
		return nil
	}
	return advice.Textf("%s, then: ", advice.Run("suffrage operations stop %s", o.ID))
}

// silentSince returns since when a voter has been silent: the earlier of what this process saw and what
// the previous decision recorded. A command, or a new controller, has seen almost nothing itself.
func silentSince(in Inputs, host string, seen time.Time) time.Time {
	if in.Previous == nil {
		return seen
	}
	for _, p := range in.Previous.Refusals {
		if p.Subject != host || codeForAge(p.Code) != VoterNotResponding {
			continue
		}
		if t := earlier(p.Since, in.Now); seen.IsZero() || t.Before(seen) {
			seen = t
		}
	}
	return seen
}

// guardMemberLists requires that every voter lists the same members as the quorum. A voter that
// reports no list does not agree.
func guardMemberLists(in Inputs) []Refusal {
	var out []Refusal
	list := opinionOf(in.View.Members)
	for _, m := range respondingVoters(in.View) {
		said := m.Opinion
		if !slices.IsSorted(said) {
			said = slices.Sorted(slices.Values(said))
		}
		if !slices.Equal(said, list) {
			out = append(out, hold(MembershipDisagrees, m.Label(),
				m.Label()+" lists other members than the quorum does", "wait until "+m.Label()+" has applied the last change").
				withDetail(fmt.Sprintf(": [%s] instead of [%s]", strings.Join(said, " "), strings.Join(list, " "))).about("list"))
		}
	}
	return out
}

// guardLeader requires that all voters name the same leader, and that it is a voter.
func guardLeader(in Inputs) []Refusal {
	voters, leader := respondingVoters(in.View), in.View.Leader()
	if len(voters) == 0 || slices.ContainsFunc(in.View.Voters(), func(m Member) bool { return m.ID == leader }) {
		return nil
	}
	what := "the voters have no common leader"
	if leader != "" {
		what = "the voters name a leader that is not a voter"
	}
	names := each(voters, func(m Member) string {
		if named := in.View.member(m.Leader); named != nil {
			return m.Label() + " names " + named.Label()
		}
		return m.Label() + " names " + cmp.Or(m.Leader, "nobody")
	})
	return []Refusal{hold(NoLeader, "", what+": "+strings.Join(names, ", "), waitForElection)}
}

// opinionOf returns the sorted IDs of the members, with a "?" behind a learner's, as in Member.Opinion.
func opinionOf(members []Member) []string {
	return slices.Sorted(slices.Values(each(members, func(m Member) string {
		if m.Learner {
			return m.ID + "?"
		}
		return m.ID
	})))
}

// fencePage says how to lift a fence by hand.
const fencePage = "docs/7-background/swap.md#the-fence"

// fencedVoterAdvice is the next step for a voter that is off behind its fence, while etcd serves.
func (in Inputs) fencedVoterAdvice(host string) advice.Text {
	switch {
	case in.isLeavingBehindFence(host):
		return advice.From("stop no other voter until Suffrage has removed " + host + "'s member, or has started it again")
	case in.Open != nil && slices.Contains(in.Open.About(), host):
		return advice.From("stop no other voter until the open operation has ended")
	}
	return advice.Textf("lift the fence on %s (%s)", host, fencePage)
}

// isStoppedByFence reports whether a voter's etcd is off behind its fence, as after a power cut at the end of a swap. Nobody
// should wait for it, or try to start it.
func (v View) isStoppedByFence(host string) bool {
	s := v.host(host).server()
	return s != nil && s.Barred() && s.Datastore && !s.Running
}

// checkVoterServes refuses a voter whose API server or kubelet does not work. After a restart of K3s
// alone, its Node is still Ready and has the same boot ID.
func (a *assessment) checkVoterServes(h *Host) *Refusal {
	s := h.server()
	if s == nil || !a.isVoter(h.Name) || !failsToServe(s) {
		return nil
	}
	return new(notServingRefusal(h.Name, whyNotServing(s)))
}

// notServingRefusal returns the refusal for a host whose API server or kubelet does not work yet.
func notServingRefusal(host, why string) Refusal {
	return hold(HostNotReady, host, host+" does not serve yet: "+why, advice.Textf("wait, or see K3s's log %s", k3sLog.On(host)))
}

// isLeavingBehindFence reports whether the open operation removes such a voter, or lifts its fence, without the owner.
func (in Inputs) isLeavingBehindFence(host string) bool {
	return in.View.isStoppedByFence(host) && in.Open != nil && in.Open.Out == host && in.MayAct()
}
