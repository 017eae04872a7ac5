package membership

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// A K3s server can run for months with settings that fail its next start. A restart would then cost a voter. So
// Suffrage does not restart such a server. It can still lose its vote, because a removal needs no restart.

// tokenWrongCode is distro.TokenWrong. That package imports this one.
const tokenWrongCode = "token-wrong"

// predictsFailedStart reports whether a problem fails K3s's next start. A crash predicts nothing: a restart, a step down
// or an upgrade can be its cure.
func predictsFailedStart(p fitness.K3sProblem) bool { return p.FailsStart && p.Code != crashingCode }

// predictsFailedAgent reports whether a problem also keeps a server from starting as an agent. An agent opens no
// datastore, so it needs no token for one.
func predictsFailedAgent(p fitness.K3sProblem) bool {
	return predictsFailedStart(p) && p.Code != tokenWrongCode
}

// findK3sProblem returns the first problem of a host's K3s that matches, or nil. The facts of a silent agent are old,
// and no repair would change them.
func (h *Host) findK3sProblem(matches func(fitness.K3sProblem) bool) *fitness.K3sProblem {
	if h == nil || !h.Reachable {
		return nil
	}
	return lists.Find(h.Facts.K3sProblems, matches)
}

// restartProblem returns why a running server would not start again, or nil. A server that is down has nothing to lose.
func (v View) restartProblem(host string) *fitness.K3sProblem {
	h := v.host(host)
	problem := h.findK3sProblem(predictsFailedStart)
	if problem == nil || v.voterAnswers(host) {
		return problem
	}

	crashes := h.findK3sProblem(func(p fitness.K3sProblem) bool { return p.Code == crashingCode }) != nil
	if s := h.server(); s == nil || !s.Running || crashes {
		return nil
	}
	return problem
}

// repairK3sAdvice is the next step for a problem of a host's K3s.
func repairK3sAdvice(p *fitness.K3sProblem) advice.Text {
	return advice.Textf("%s; to check the repair: %s", p.Next, advice.Run("suffrage status"))
}

// guardNextStart requires that the server that stops would start again.
func guardNextStart(a *assessment, c change) []Refusal {
	if c.leaves == nil {
		return nil
	}
	host := c.leaves.Host
	p := a.in.View.restartProblem(host)
	if p == nil {
		return nil
	}

	next := repairK3sAdvice(p)
	if a.in.Open == nil { // an open operation would refuse the swap
		next = advice.Textf("%s%s", next, a.orSwapAdvice(host))
	}
	return []Refusal{owner(StartWouldFail, host, host+" must keep running, because its next start would fail: "+p.Text, next)}
}

// checkAutomaticSwapOut keeps the controller from stopping a server that would not start again, unless that voter is unfit.
// The owner may always take its vote.
func (a *assessment) checkAutomaticSwapOut(voter string) *Refusal {
	p := a.in.View.restartProblem(voter)
	if p == nil || a.in.Request != nil {
		return nil
	}
	if a.mayFail(voter) || a.isLastinglyUnfit(voter) {
		return nil
	}

	return new(owner(StartWouldFail, voter, voter+" keeps its vote while it is fit, because its next start would fail: "+p.Text,
		advice.Textf("%s%s", repairK3sAdvice(p), a.orSwapAdvice(voter))))
}

// agentProblem returns why a running server would not start as an agent, or nil.
func (v View) agentProblem(host string) *fitness.K3sProblem {
	if v.restartProblem(host) == nil {
		return nil
	}
	return v.host(host).findK3sProblem(predictsFailedAgent)
}

// isLastinglyUnfit reports whether a voter has been unfit for a whole window. Memory that is safe does not count.
func (a *assessment) isLastinglyUnfit(voter string) bool {
	return slices.ContainsFunc(a.troubles[voter], func(t fitness.Reading) bool {
		isSafeMemory := t.Signal == fitness.Memory && a.reading(voter, fitness.Memory).Band == fitness.Under
		return t.Whole() && !isSafeMemory
	})
}

// needWorkingK3s requires that the host's K3s neither crashes nor would fail to start.
func needWorkingK3s(_ *assessment, h *Host, _ vacancy) *Refusal {
	p := h.findK3sProblem(func(p fitness.K3sProblem) bool { return p.FailsStart })
	if p == nil {
		return nil
	}
	return new(owner(NotQualified, "", p.Text, repairK3sAdvice(p)))
}

// unitCondition returns the first condition of the owner's that may keep a host's K3s from changing its role, or nil.
func (h *Host) unitCondition() *fitness.K3sProblem {
	if h == nil {
		return nil
	}
	return lists.Find(h.Facts.K3sProblems, func(p fitness.K3sProblem) bool { return p.Code == unitConditionCode })
}

// These are distro.UnitCondition, distro.K3sMissing and distro.RestartPending. That package imports this one.
const (
	unitConditionCode  = "unit-condition"
	k3sMissingCode     = "k3s-missing"
	restartPendingCode = "restart-pending"
)
