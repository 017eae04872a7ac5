package memtest

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// checkEtcdOnlyCount requires that at most one voter is etcd-only, besides one that is losing its vote.
func (k *checker) checkEtcdOnlyCount() {
	var low []string
	for _, m := range k.c.Voters() {
		h, op := k.c.Host(m.Host), k.c.Lease.Open
		if h.settings == fitness.EtcdOnly && (op == nil || op.Out != h.Name && !isUndoneNewcomer(*op, h)) {
			low = append(low, h.Name)
		}
	}
	if len(low) > 1 && !k.foreign { // or somebody else gave one a vote
		k.fail("%v are etcd-only, more than one", low)
	}
}

// isUndoneNewcomer reports whether an undo takes back the host's new vote.
func isUndoneNewcomer(op membership.Operation, h *Host) bool {
	return op.TurnedBack != "" && op.In == h.Name
}

// checkRestart requires that an operation restarts only its own voter. That voter must not lead, and all others
// must be healthy.
func (k *checker) checkRestart(h *Host, o membership.Order) {
	c, by, op := k.c, k.giver, k.ops[o.Operation]
	k.checkMayChange("restart of "+h.Name, by)
	k.checkWouldStart(h, by)
	if op.Regrade != h.Name && (op.Out != h.Name || op.Dead) && !isUndoneNewcomer(op, h) {
		k.fail("%s is restarted by operation %s, whose it is not", h.Name, op.ID)
	}
	if was, ended := c.History[op.ID]; ended {
		k.fail("%s is restarted by operation %s, which has ended %s", h.Name, op.ID, was.Outcome)
	}
	m := c.Member(h.Data)
	if m == nil || m.Learner || !c.answers(m) {
		return // it is away already, or no voter
	}
	if by.Spared.Before(by.ViewAt) {
		k.fail("%s is restarted, and nobody looked whether it can be done without", h.Name)
	}
	if h.answersAt.After(by.Spared) {
		return // it was away when they did
	}
	k.checkOthersSteady(h, by)
	if op.Change() == membership.Swap && h.Name == op.Out && o.To == fitness.EtcdOnly && c.servesAPI(h) {
		k.checkAPIServerReplaced(h, c.Host(op.In), by)
	}
	if n := len(c.Voters()); n < 3 && !k.foreign {
		k.fail("%s is restarted, one of %d voters", h.Name, n)
	}
	for _, v := range c.Voters() {
		switch other := c.Host(v.Host); {
		case v == m:
		case !c.answers(v) && !other.brokeAt.After(by.Spared):
			k.fail("%s is restarted while %s is not well", h.Name, v.ID)
		case !other.Reachable() && !other.brokeAt.After(by.ViewAt):
			k.fail("%s is restarted while the agent of %s is silent", h.Name, v.Host)
		}
		for _, w := range c.Voters() {
			if v != m && w != m && v != w && c.cut[v.Host+w.Host] && !k.cutAt.After(by.ViewAt) && h.answersAt.Before(by.ViewAt) {
				k.fail("%s is restarted while %s and %s do not see each other", h.Name, v.Host, w.Host)
			}
		}
	}
	if c.Leader == m.ID && !c.elected.After(by.Spared) {
		k.fail("%s is restarted and it leads", h.Name)
	}
	if c.Alarm != "" && !k.alarmAt.After(by.ViewAt) {
		k.fail("%s is restarted under an alarm, which that disarms", h.Name)
	}
}

// checkAPIServerReplaced requires that an API server stops only when its replacement is ready. So there are
// never fewer than before the swap.
func (k *checker) checkAPIServerReplaced(stops, by *Host, caller *Caller) {
	if !k.c.servesAPI(by) && !by.older && !by.brokeAt.After(caller.ViewAt) && !k.foreign {
		k.fail("the API server of %s stops, and that of %s is not ready", stops.Name, by.Name)
	}
}

// checkAPIServerStopped requires that a member's API server has stopped when its removal is requested.
// Exceptions: the host was down when it was fenced, its agent is older, or it cannot restart.
func (k *checker) checkAPIServerStopped(h *Host, op membership.Operation) {
	if k.c.k3s == nil || op.Dead || h.older || h.fencedDown || k.foreign || len(k.c.Voters()) < 3 {
		return
	}
	if h.Running && h.runs == fitness.Full && !h.spared {
		k.fail("removal of %s is asked for and its API server runs", h.Name)
	}
}

// checkStepDownUndone requires that an undone operation has made its outgoing server full again.
// Exception: it would not start again.
func (k *checker) checkStepDownUndone(op membership.Operation, by *Caller) {
	if h := k.c.Host(op.Out); h != nil && k.maySpare(h, by) {
		return
	}

	regraded := slices.ContainsFunc(op.Steps, func(s membership.StepRecord) bool { return s.Name == "regrade" })
	if h := k.c.Host(op.Out); regraded && op.Outcome == membership.Undone && (h.settings != fitness.Full || h.Running && h.runs != fitness.Full) {
		k.fail("operation %s is undone and %s is %s, running as %q", op.ID, h.Name, h.settings, h.runs)
	}
}

// checkRegradeOutcome requires that a regrade ends with the grade that its outcome implies, and with the same
// members. A completed one needs a kubelet. An undo leaves a server alone that would not start again.
func (k *checker) checkRegradeOutcome(op membership.Operation, by *Caller) {
	h := k.c.Host(op.Regrade)
	want := op.To
	switch op.Outcome {
	case membership.Stopped:
		return
	case membership.Undone:
		if k.maySpare(h, by) {
			return
		}
		want = map[fitness.Grade]fitness.Grade{fitness.Full: fitness.EtcdOnly, fitness.EtcdOnly: fitness.Full}[op.To]
	}
	if h.settings != want || h.Running && h.runs != want {
		k.fail("operation %s ends %s and %s is %s, running as %q", op.ID, op.Outcome, h.Name, h.settings, h.runs)
	}
	if op.Outcome == membership.Completed && h.Running && h.misrouted && !h.older {
		k.fail("operation %s is completed and %s has no kubelet", op.ID, h.Name)
	}
	if !slices.Equal(op.MembersBefore, op.MembersAfter) && !k.foreign {
		k.fail("operation %s ends with members %v, there were %v", op.ID, op.MembersAfter, op.MembersBefore)
	}
}

// isRegradeDue reports whether the controller may begin this regrade by itself. A step up must come hours after
// its own step down. Exception: another voter is unfit, or was within the last window, and its swap would wait.
func (k *checker) isRegradeDue(op membership.Operation) bool {
	if op.To == fitness.EtcdOnly {
		return true
	}
	urgent := slices.ContainsFunc(k.c.Voters(), func(m *Member) bool {
		h, lately := k.c.Host(m.Host), k.c.Now.Add(-k.c.Policy.Window())
		isUnfit := h.Bad || h.isShortOfMemory() || k.c.isCardSlow(h)
		return m.Host != op.Regrade && (isUnfit || h.BadSince.After(lately) || h.PressedAt.After(lately))
	})
	for _, was := range k.c.History {
		if was.Regrade == op.Regrade && was.To == fitness.EtcdOnly && was.By == membership.ByController && was.Outcome == membership.Completed &&
			(urgent || k.c.Now.Sub(was.Ended) > 6*time.Hour-30*time.Minute) { // clocks differ
			return true
		}
	}
	return false
}
