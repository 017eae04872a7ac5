package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
)

// maxLagVoting is how many entries a new voter may be behind the leader before the old one may
// go. etcd itself promotes a learner that lacks up to a million entries
// (docs/reference/etcd.md#learner-readiness).
const maxLagVoting = 1000

// maxExtraVoterTime limits how long the cluster keeps its extra voter while the soak keeps
// failing. An extra voter tolerates no more failures, and every write waits for one more answer.
const maxExtraVoterTime = time.Hour

// startTime is the timeout for the start of a new member's process. The host reports at once
// whether it runs. Its etcd answers later (docs/reference/etcd.md#late-answers-of-a-new-member).
const startTime = 30 * time.Second

// forth returns the next act of an operation that goes on as planned.
func (m *motion) forth() (*Act, []Refusal) {
	if act := m.fromSound(); act != nil {
		return act, nil
	}
	joinIsNext := m.gives() && m.incoming == nil
	switch {
	case m.op.Snapshot == nil:
		return m.snapshot()
	case joinIsNext && m.outgoingLeads() && m.op.began("step-down").IsZero() && m.fleet.handsOverFirst(*m.op):
		// This is tried once: it hands over again before it is removed.
		if held := m.startHeld("snapshot"); len(held) > 0 {
			return nil, held
		}
		return m.hand("step-down", m.op.Out)
	case joinIsNext:
		return m.join()
	case m.incoming != nil && m.incoming.Learner:
		return m.promote()
	}
	return m.replace()
}

// outgoingLeads reports whether the outgoing voter leads etcd.
func (m *motion) outgoingLeads() bool { return m.outgoing != nil && m.leader == m.op.Out }

// snapshot is step 2. It prefers a voter that neither leads nor leaves: a copy only on the outgoing
// host does not count, and the leader is busy. If one voter fails, another one tries, because a
// full disk affects one host only.
func (m *motion) snapshot() (*Act, []Refusal) {
	if held := m.startHeld("snapshot"); len(held) > 0 {
		return nil, held
	}
	savers := only(slices.Clone(m.voters), func(v string) bool {
		return v != m.op.Out && m.serverOf(v) != nil && !m.inputs.View.damaged(v)
	})
	for _, v := range savers {
		for _, ref := range m.serverOf(v).Snapshots {
			if ref.Operation == m.op.ID {
				m.op.Snapshot = &SnapshotRef{Host: v, File: ref.File, Revision: ref.Revision, Size: ref.Size, Hash: ref.Hash}
				return m.forth()
			}
		}
	}
	if len(savers) == 0 {
		return nil, []Refusal{hold(SnapshotFailed, "", "no remaining voter can save a snapshot, because none of their agents reports an etcd server", "wait until one does, or see the agents' logs: journalctl -u suffrage-agent")}
	}
	best := slices.MinFunc(savers, func(x, y string) int {
		return cmp.Or(cmp.Compare(slices.Index(m.op.Unsaved, x), slices.Index(m.op.Unsaved, y)), first(x != m.leader, y != m.leader))
	})
	return m.do(SaveSnapshot, "snapshot", best, "", "every change begins with a snapshot"), nil
}

// gives reports whether a host gets a vote.
func (m *motion) gives() bool { return m.op.Change().Gives() }

// byItself reports whether the server joins and is promoted without further orders once it runs.
// K3s does that.
func (m *motion) byItself() bool { return m.inputs.Policy.Distro().JoinsItself }

// started reports whether the server of a new member that joins by itself was ordered to start.
// From then on it may appear in the member list at any moment.
func (m *motion) started() bool {
	return m.byItself() && m.gives() && !m.op.Called.IsZero()
}

// join adds the new member, or starts a server that joins by itself and waits until it is listed.
// Once that server runs, no guard can delay it: reasonToTurn ends the operation instead.
func (m *motion) join() (*Act, []Refusal) {
	s := m.serverOf(m.op.In)
	switch {
	case !m.byItself():
	case s != nil && s.Role == "voter" && s.Running:
		return m.wait("join", "its server runs and will join as a learner"), nil
	case s == nil && m.started():
		return m.wait("join", m.op.In+" cannot join yet: "+m.untold(m.op.In)), nil
	}
	held := m.startHeld("join")
	if r := m.newcomerLacks(starting); r != nil {
		held = append(held, *r)
	} else if s == nil {
		held = append(held, hold(NoCandidate, m.op.In, m.untold(m.op.In), fmt.Sprintf("%s; if nothing changes within %s, the operation ends", onHost(m.op.In, agentStatus), m.inputs.Policy.StallTime)))
	}
	if len(held) > 0 {
		return nil, held
	}
	if !m.byItself() {
		return m.do(AddLearner, "join", m.op.In, "", "it joins as a learner, without a vote"), nil
	}
	return m.do(StartMember, "join", m.op.In, "", "its server joins as a learner, without a vote"), nil
}

// startHeld checks the guards again while nothing has changed yet.
func (m *motion) startHeld(step string) []Refusal {
	m.op.at(step, m.inputs.Now)
	return m.against(starting)
}

// newcomerLacks says what the new voter lacks for its vote at a moment, or returns nil.
func (m *motion) newcomerLacks(at phase) *Refusal {
	if m.inputs.View.host(m.op.In) == nil {
		return new(owner(NoCandidate, m.op.In, "it was removed from the roster", "add it to the roster again, or: suffrage operations stop "+m.op.ID))
	}
	return m.fleet.lacks(m.op.In, vacancy{out: m.op.Out}, at)
}

// promote is the rest of step 3 and step 4.
func (m *motion) promote() (*Act, []Refusal) {
	s := m.serverOf(m.op.In)
	if s == nil {
		return m.wait("join", m.op.In+" cannot join yet: "+m.untold(m.op.In)), nil
	}
	if !s.Running {
		as := m.op.InMember
		if m.byItself() { // its server knows which one it is
			as = ""
		}
		return m.do(StartMember, "join", m.op.In, as, "its etcd must run to catch up"), nil
	}
	if held := append(m.against(giving), m.decisive()...); len(held) > 0 {
		return nil, held
	}
	if m.byItself() {
		return m.wait("promote", "K3s promotes it when it has caught up"), nil
	}
	return m.do(Promote, "promote", m.op.In, m.op.InMember, "etcd refuses this until it has caught up"), nil
}

// decisive checks a learner whose vote the quorum will need, for instance beside one voter, or
// beside three of which the outgoing one lags. It must meet the conditions for a voter before its
// promotion. etcd promotes a frozen learner too (docs/reference/etcd.md#learner-readiness), and without its
// answer nothing could be undone.
func (m *motion) decisive() []Refusal {
	all := len(m.inputs.View.Voters()) // the guards require that all of them answer
	good := all
	if m.outgoingLags() {
		good--
	}
	if good >= Quorum(all+1) {
		return nil
	}
	if !m.incoming.Responding {
		return []Refusal{hold(NewVoterNotResponding, m.op.In, "every write will need its vote, but it does not answer: "+m.incoming.Error, "wait until "+m.op.In+" answers; it gets its vote after that")}
	}
	return m.behind()
}

// outgoingLags reports whether the outgoing voter lags or reports errors. Then the operation cannot
// rely on it or keep it.
func (m *motion) outgoingLags() bool {
	if m.outgoing == nil {
		return false
	}
	held := m.fleet.against(change{kind: m.op.Change()}, giving)
	return slices.ContainsFunc(held, func(r Refusal) bool { return r.Subject == m.outgoing.Label() })
}

// replace is steps 5 to 7, in which both the old and the new voter vote.
func (m *motion) replace() (*Act, []Refusal) {
	// No healthy voter is removed while another voter that stays is unhealthy. The outgoing voter
	// may be down.
	others := m.checkVotersExcept(m.op.OutMember)
	if held := slices.Concat(m.newcomer(), others, m.against(removing)); len(held) > 0 {
		return m.interruptSoak(held, len(others) == 0)
	}
	if m.op.SoakedSince.IsZero() {
		m.op.SoakedSince = m.inputs.Now
	}
	soaked, soak := m.since(m.op.SoakedSince), m.inputs.Policy.Soak
	if soaked < soak.Std() && m.op.Change() != RemoveDead && !m.ofTwo() {
		if act := m.reviveOutgoing(); act != nil {
			return act, nil
		}
		return m.wait("soak", fmt.Sprintf("all voters have been healthy for %s of %s", soaked.Round(time.Second), soak)), nil
	}
	if m.op.Change() == Grow {
		return m.finish(Completed, m.op.In+" votes and is healthy")
	}
	switch {
	case m.needsDrain():
		return m.drainOutgoing(), nil
	case !m.outgoingLeads():
		return m.stepDown()
	case m.op.Change() == RemoveDead:
		return nil, []Refusal{deadLeads(*m.outgoing)}
	}
	return m.hand("step-down", m.op.Out)
}

// interruptSoak resets the soak because of refusals. The outgoing voter keeps its vote meanwhile, so its
// removal is withdrawn and its fence is lifted. If the soak keeps failing, or never begins, the operation is
// undone, provided that the old voter can still serve.
func (m *motion) interruptSoak(held []Refusal, othersHealthy bool) (*Act, []Refusal) {
	m.op.at("soak", m.inputs.Now)
	timeout := max(maxExtraVoterTime, 2*m.inputs.Policy.Soak.Std())
	if !m.op.began(drainStep).IsZero() {
		timeout += m.inputs.Policy.DrainTimeout.Std()
	}
	refusalLasts := othersHealthy && m.heldFor(held[0].Code, held[0].Subject) > timeout
	// If the operation was delayed at the removal, the timeout starts again.
	waitBegan := slices.MaxFunc([]time.Time{m.op.began("soak"), m.op.left("remove")}, time.Time.Compare)
	oldServes := m.outgoing != nil && m.outgoing.Responding && !m.outgoingLags()
	canUndo := oldServes || m.op.Change() == Grow && refusalLasts
	if canUndo && (refusalLasts || !m.op.SoakedSince.IsZero()) && m.since(waitBegan) > timeout {
		return m.turn(fmt.Sprintf("the voters did not stay healthy for a full soak within %s: %s", timeout, held[0]))
	}
	m.op.SoakedSince, m.op.Asked = time.Time{}, time.Time{}
	if m.requested(m.op.Out) != nil {
		return m.do(WithdrawRemoval, "soak", m.op.Out, m.op.OutMember, "it keeps its vote for now: "+held[0].String()), nil
	}
	// If it restarted behind its fence, a second voter would be lost.
	if m.canUnfence(m.op.Out) {
		return m.do(Unfence, "soak", m.op.Out, m.op.OutMember, "it keeps its vote for now and must be able to start: "+held[0].String()), nil
	}
	if act := m.reviveOutgoing(); act != nil {
		return act, nil
	}
	return nil, held
}

// ofTwo reports whether two voters are on their way to one, or to three. Losing either would stop etcd,
// so nothing waits for a soak.
func (m *motion) ofTwo() bool {
	return len(m.inputs.View.Voters()) == 2 && (m.op.Change() == Grow || m.op.Change() == Shrink)
}

// newcomer requires that the new voter answers, has caught up, has a fit disk, and serves. etcd may
// have promoted a frozen learner.
func (m *motion) newcomer() []Refusal {
	if m.incoming == nil {
		return nil
	}
	if !m.incoming.Responding {
		return []Refusal{hold(NewVoterNotResponding, m.op.In, "it votes but does not answer: "+m.incoming.Error, m.until("answers"))}
	}
	if held := m.behind(); len(held) > 0 {
		return held
	}
	if m.outgoing != nil && !m.outgoing.Responding {
		return nil // the old voter cannot serve, but counts for the quorum until it is removed
	}
	if held := m.disqualified(); len(held) > 0 {
		return held
	}
	if v := m.fleet.judge(m.op.In, *m.op); v.Status == fitness.Unfit {
		return []Refusal{hold(NewVoterUnfit, m.op.In, v.String(), fmt.Sprintf("wait until %s is fit; if it stays unfit for %s, the operation is undone", m.op.In, m.inputs.Policy.holdTime()))}
	}
	// Samples from before its vote do not count, and the soak is shorter than a window.
	for _, r := range m.fleet.own(m.op.In) {
		if r.Doomed() && !m.fleet.tolerable(r, m.op.goal().Tolerated) {
			held := hold(NewVoterUnfit, m.op.In, fmt.Sprintf("since it votes, %d of %d samples of %s have violated the limit of %s", r.Over, r.Count, r.Signal, r.Limit.Voter.Text(r.Signal.Unit())),
				m.until(fmt.Sprintf("has %d samples that show it is fit", fitness.WindowSize)))
			held.Figures = data([]fitness.Reading{r})
			return []Refusal{held}
		}
	}
	return m.newcomerServes()
}

// disqualified says what the new voter lacks by now that a candidate needs. A window that still
// fills is no reason to wait, because samples from before it joined do not count. A probe that
// fails, or has no samples, is one.
//
// Exception: growing to an odd number. Without the new voter, the cluster could lose one voter
// fewer.
func (m *motion) disqualified() []Refusal {
	if m.op.Change() == Grow && len(m.inputs.View.Voters())%2 == 1 {
		return nil
	}
	if r := m.newcomerLacks(removing); r != nil {
		return []Refusal{hold(NewVoterUnfit, m.op.In, r.Detail, m.stays(r.Next))}
	}
	silent := only(m.fleet.own(m.op.In), func(r fitness.Reading) bool {
		// Late samples do not withdraw a removal that is already requested.
		return unknown(r) && (r.Count == 0 && m.op.Asked.IsZero() || strings.HasPrefix(r.Note, fitness.ProbeFails))
	})
	if len(silent) == 0 {
		return nil
	}
	return []Refusal{hold(NewVoterUnfit, m.op.In, "", m.until("is measured again")).about(silent, 3)}
}

// until says what the newcomer has to do before the operation goes on.
func (m *motion) until(does string) string { return m.stays("wait until " + m.op.In + " " + does) }

// stays adds to the next step that the old voter is safe, if there is one.
func (m *motion) stays(next string) string {
	if m.op.Change() == Grow {
		return next
	}
	return next + "; meanwhile " + m.op.Out + " keeps its vote"
}

// behind requires that the new voter has caught up.
func (m *motion) behind() []Refusal {
	var top uint64
	for _, x := range m.inputs.View.Voters() {
		top = max(top, x.AppliedIndex)
	}
	lag := top - min(top, m.incoming.AppliedIndex)
	if lag <= maxLagVoting {
		return nil
	}
	return []Refusal{hold(VoterLagging, m.op.In, fmt.Sprintf("it is %d entries behind, limit %d", lag, maxLagVoting), m.until("has caught up")).
		with("raft_lag", int64(min(lag, 1<<62)), maxLagVoting, "1")}
}

func (m *motion) finish(o Outcome, why string) (*Act, []Refusal) {
	act := m.do(Finish, "record", "", "", cmp.Or(why, string(o)))
	act.Outcome = o
	return act, nil
}
