package membership

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/membership/reason"
)

// maxExtraVoterTime limits how long the cluster keeps its extra voter while the soak keeps
// failing. An extra voter tolerates no more failures, and every write waits for one more answer.
const maxExtraVoterTime = time.Hour

// soakThenRemove waits until the voters that stay have been healthy for the soak. Then it drains the outgoing
// voter, moves leadership away from it, and goes on to its removal. Growing ends after the soak.
func (m *stateMachine) soakThenRemove() (*Act, []Refusal) {
	// No healthy voter is removed while another voter that stays is unhealthy. The outgoing voter
	// may be down.
	others := append(m.checkVotersExcept(m.op.OutMember), m.checkReplacement()...)
	if refusals := slices.Concat(m.checkNewVoter(), others, m.checkGuards(removing)); len(refusals) > 0 {
		return m.interruptSoak(refusals, len(others) == 0)
	}
	if m.op.SoakedSince.IsZero() {
		m.op.SoakedSince = m.inputs.Now
	}
	soaked, soak := m.since(m.op.SoakedSince), m.inputs.Policy.Soak
	if soaked < soak.Std() && m.op.Change() != RemoveDead && !m.isResizingAtTwo() {
		if act := m.reviveOutgoing(); act != nil {
			return act, nil
		}
		return m.wait(soakStep, fmt.Sprintf("all voters have been healthy for %s of %s", soaked.Round(time.Second), soak)), nil
	}
	if n := m.fleet.countMissingPings(*m.op); n > 0 && soaked < m.inputs.Policy.Window() && m.canStillChoose() {
		return m.wait(soakStep, fmt.Sprintf("%s's link needs %s more", m.op.In, text.Count(n, "ping"))), nil
	}
	if m.op.Change() == Grow {
		return m.finish(Completed, m.op.In+" votes and is healthy")
	}
	switch {
	case m.needsDrain():
		return m.drainOutgoing(), nil
	case !m.outgoingLeads():
		return m.stepDownOutgoing()
	case m.op.Change() == RemoveDead:
		return nil, []Refusal{deadLeaderRefusal(*m.outgoing)}
	}
	return m.moveLeaderFrom(HandOverStep, m.op.Out)
}

// canStillChoose reports whether the outgoing voter serves, and nothing has been done to take its vote.
func (m *stateMachine) canStillChoose() bool {
	isUntouched := m.op.stepBegan(removeStep).IsZero() && !m.op.wasStepDownOrdered()
	return isUntouched && m.outgoing != nil && m.outgoing.Responding
}

// interruptSoak holds the soak because of refusals. The outgoing voter keeps its vote meanwhile, so its
// removal is withdrawn and its fence is lifted. If the soak keeps failing, or never begins, the operation is
// undone, provided that the old voter can still serve.
func (m *stateMachine) interruptSoak(refusals []Refusal, othersHealthy bool) (*Act, []Refusal) {
	m.op.enterStep(soakStep, m.inputs.Now)
	timeout := max(maxExtraVoterTime, 2*m.inputs.Policy.Soak.Std())
	if !m.op.stepBegan(drainStep).IsZero() {
		timeout += m.inputs.Policy.DrainTimeout.Std()
	}
	refusalLasts := othersHealthy && m.refusedFor(refusals[0].Code, refusals[0].Subject) > timeout
	// If the operation was delayed at the removal, the timeout starts again.
	waitBegan := slices.MaxFunc([]time.Time{m.op.stepBegan(soakStep), m.op.stepEnded(removeStep)}, time.Time.Compare)
	oldServes := m.outgoing != nil && m.outgoing.Responding && !m.outgoingLags()
	canUndo := oldServes || m.op.Change() == Grow && refusalLasts
	if canUndo && (refusalLasts || !m.op.SoakedSince.IsZero()) && m.since(waitBegan) > timeout {
		return m.beginUndo(reason.Undo{Kind: reason.SoakTimedOut, After: timeout, Detail: refusals[0].String()})
	}
	m.resetSoak(refusals)
	m.op.Asked = time.Time{}
	if m.requestedRemoval(m.op.Out) != nil {
		return m.beginAct(WithdrawRemoval, soakStep, m.op.Out, m.op.OutMember, "it keeps its vote for now: "+refusals[0].String()), nil
	}
	// If it restarted behind its fence, a second voter would be lost.
	if m.canUnfence(m.op.Out) {
		return m.beginAct(Unfence, soakStep, m.op.Out, m.op.OutMember,
			"it keeps its vote for now and must be able to start: "+refusals[0].String()), nil
	}
	if act := m.reviveOutgoing(); act != nil {
		return act, nil
	}
	return nil, refusals
}

// maxMissedCheckTime covers one check that times out, and the time until the next one is reported.
const maxMissedCheckTime = 10 * time.Second

// resetSoak makes the soak start again because of refusals. Exception: in each soak, an API server may miss one
// check, because its answer waits for the quorum. The refusals still hold the operation meanwhile.
func (m *stateMachine) resetSoak(refusals []Refusal) {
	earlier := m.op.facts().missedCheck
	switch {
	case m.op.SoakedSince.IsZero(), !m.op.Asked.IsZero(), count(refusals, m.isMissedAPICheck) < len(refusals):
		m.op.SoakedSince = time.Time{}
	case earlier == nil || earlier.at.Before(m.op.SoakedSince):
		m.op.updateFacts(func(f *facts) { f.missedCheck = &hostEvent{refusals[0].Subject, m.inputs.Now} })
	case m.since(earlier.at) > min(maxMissedCheckTime, m.inputs.Policy.Soak.Std()/3):
		m.op.SoakedSince = time.Time{}
	}
}

// isMissedAPICheck reports whether a refusal is about a running server of which only the API server's check has failed.
func (m *stateMachine) isMissedAPICheck(r Refusal) bool {
	s := m.serverOf(r.Subject)
	return r.Code == HostNotReady && s != nil && s.Running && s.Grade == fitness.Full &&
		s.Checks != nil && s.Checks.APIServer != "" && s.Checks.Kubelet == ""
}

// isResizingAtTwo reports whether two voters are on their way to one, or to three. Losing either would stop etcd,
// so nothing waits for a soak.
func (m *stateMachine) isResizingAtTwo() bool {
	return len(m.inputs.View.Voters()) == 2 && (m.op.Change() == Grow || m.op.Change() == Shrink)
}

// checkNewVoter requires that the new voter answers, has caught up, has a fit disk and link, and serves. etcd may
// have promoted a frozen learner.
func (m *stateMachine) checkNewVoter() []Refusal {
	if m.incoming == nil {
		return nil
	}
	if !m.incoming.Responding {
		return []Refusal{hold(NewVoterNotResponding, m.op.In,
			m.op.In+" votes but does not answer: "+m.incoming.Error, m.waitForNewcomerAdvice("answers"))}
	}
	if refusals := m.checkCaughtUp(); len(refusals) > 0 {
		return refusals
	}
	if m.outgoing != nil && !m.outgoing.Responding {
		return nil // the old voter cannot serve, but counts for the quorum until it is removed
	}
	if refusals := m.checkStillQualified(); len(refusals) > 0 {
		return refusals
	}
	if v := m.fleet.verdictDuring(m.op.In, *m.op); v.Status == fitness.Unfit {
		return []Refusal{hold(NewVoterUnfit, m.op.In, "the new voter "+m.op.In+" "+describeMiss(v),
			fmt.Sprintf("wait until %s is fit; if it stays unfit for %s, the operation is undone", m.op.In, m.inputs.Policy.holdTime())).
			withDetail(" (" + v.String() + ")")}
	}
	if refusals := m.checkFirstSamples(); len(refusals) > 0 {
		return refusals
	}
	return m.checkNewcomerServes()
}

// checkFirstSamples judges the new voter while its windows fill. Samples from before its vote do not count, and the soak is
// shorter than a window.
func (m *stateMachine) checkFirstSamples() []Refusal {
	tolerated := m.op.goal().Tolerated
	doomed := only(m.fleet.ownReadings(m.op.In), func(r fitness.Reading) bool {
		return r.Doomed() && !m.fleet.isTolerable(r, tolerated)
	})
	if doomed = append(doomed, m.fleet.findDoomedLinks(*m.op)...); len(doomed) > 0 {
		r := doomed[0]
		detail := fmt.Sprintf("since %s got its vote, %d of %d samples of its %s have missed the limit of %s",
			m.op.In, r.Over, r.Count, subjectOf(r.Signal), r.Limit.Voter.Text(r.Signal.Unit()))
		if r.Signal == fitness.Memory && slices.Contains(tolerated, r.Signal) { // the limit did not decide
			detail = fmt.Sprintf("since %s got its vote, it has had as little as %s of memory available, which is not safe",
				m.op.In, cmp.Or(r.Least, r.Figure).Text("B"))
		}
		refusal := hold(NewVoterUnfit, m.op.In, detail,
			m.waitForNewcomerAdvice(fmt.Sprintf("has %d samples that show it is fit", fitness.WindowSize)))
		refusal.Figures = figuresOf(doomed[:1])
		return []Refusal{refusal}
	}
	if lost := m.fleet.findLostGain(*m.op); lost != nil {
		return []Refusal{hold(NewVoterUnfit, m.op.In, lost.String(),
			fmt.Sprintf("wait until %s is fit; if it stays slow for %s, the operation is undone", m.op.In, m.inputs.Policy.holdTime()))}
	}
	return nil
}

// checkStillQualified refuses if the new voter has lost something that a candidate needs. A window that still
// fills is no reason to wait, because samples from before it joined do not count. A probe that fails, or has no
// samples, is one.
//
// Exception: growing to an odd number. Without the new voter, the cluster could lose one voter
// fewer.
func (m *stateMachine) checkStillQualified() []Refusal {
	if m.op.Change() == Grow && len(m.inputs.View.Voters())%2 == 1 {
		return nil
	}
	if r := m.checkNewcomerNeeds(removing); r != nil {
		return []Refusal{hold(NewVoterUnfit, m.op.In,
			"the new voter "+m.op.In+" does not qualify: "+r.Detail, m.withOldVoterNote(r.NextStep()))}
	}
	silent := only(m.fleet.ownReadings(m.op.In), func(r fitness.Reading) bool {
		// Late samples do not withdraw a removal that is already requested.
		return isUnknown(r) && (r.Count == 0 && m.op.Asked.IsZero() || r.HasBrokenProbe())
	})
	if len(silent) == 0 {
		return nil
	}
	return []Refusal{hold(NewVoterUnfit, m.op.In, "the new voter "+m.op.In+" is not fully measured",
		m.waitForNewcomerAdvice("is measured again")).withReadings(silent, 3)}
}

// checkNewcomerServes requires that the new server's API server and kubelet work, as long as the old API
// server runs.
func (m *stateMachine) checkNewcomerServes() []Refusal {
	out, in := m.inputs.View.host(m.op.Out).server(), m.serverOf(m.op.In)
	oldStopped := m.op.wasStepDownOrdered() && (out == nil || out.Grade != fitness.Full)
	if m.op.Change() != Swap || in == nil || in.Checks == nil || oldStopped {
		return nil
	}
	next := m.waitForNewcomerAdvice("serves")
	if m.losesAPIServer() {
		next = m.withOldVoterNote(advice.From(enableAPIServerAdvice(m.op.In)))
	} else if !failsToServe(in) {
		return nil
	}
	return []Refusal{hold(HostNotReady, m.op.In, m.newcomerFailure().String(), next)}
}

// losesAPIServer reports whether the swap would replace a full server by an etcd-only one.
func (m *stateMachine) losesAPIServer() bool {
	out, in := m.inputs.View.host(m.op.Out).server(), m.serverOf(m.op.In)
	return in.Grade == fitness.EtcdOnly && out != nil && out.Grade == fitness.Full
}

// newcomerFailure returns what is wrong with a new server that checkNewcomerServes refuses.
func (m *stateMachine) newcomerFailure() *reason.Undo {
	what := whyNotServing(m.serverOf(m.op.In))
	if m.losesAPIServer() {
		what = "K3s's own settings make it etcd-only, so it cannot replace an API server"
	}
	return &reason.Undo{Kind: reason.NewVoterNotServing, Host: m.op.In, Value: what}
}

// waitForNewcomerAdvice returns the advice to wait until the new voter does something, such as "answers".
func (m *stateMachine) waitForNewcomerAdvice(does string) advice.Text {
	return m.withOldVoterNote(advice.From("wait until " + m.op.In + " " + does))
}

// withOldVoterNote adds to an advice that the outgoing voter keeps its vote meanwhile, if there is one.
func (m *stateMachine) withOldVoterNote(next advice.Text) advice.Text {
	if m.op.Change() == Grow {
		return next
	}
	return advice.Textf("%s; meanwhile %s keeps its vote", next, m.op.Out)
}

// checkCaughtUp refuses while the new member is more than maxLagVoting entries behind the newest voter.
func (m *stateMachine) checkCaughtUp() []Refusal {
	var top uint64
	for _, x := range m.inputs.View.Voters() {
		top = max(top, x.AppliedIndex)
	}
	lag := top - min(top, m.incoming.AppliedIndex)
	if lag <= maxLagVoting {
		return nil
	}
	return []Refusal{hold(VoterLagging, m.op.In,
		fmt.Sprintf("%s is %d entries behind, and the limit is %d", m.op.In, lag, maxLagVoting), m.waitForNewcomerAdvice("has caught up")).
		withFigure("raft_lag", int64(min(lag, 1<<62)), maxLagVoting, "1")}
}
