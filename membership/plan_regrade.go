package membership

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// dueRegrades returns the regrades whose reason has lasted for a whole window: those to full first,
// then by name.
func (a *assessment) dueRegrades() []*Plan {
	if !a.in.Policy.Distro().Regrades || a.in.Policy.RegradeHeadroom <= 0 {
		return nil
	}
	var up, down []*Plan
	for _, v := range a.voters {
		r, s := a.memory(v), a.hosts[v].server()
		if s == nil || s.Barred() || a.isExemptFromRegrade(v) {
			continue
		}
		op := a.lastRegrade(v)
		mayStepUp := s.Grade == fitness.EtcdOnly && s.Stepped && op != nil && op.By == ByController && a.hasMemoryForStepUp(v)
		switch {
		case s.Grade == fitness.Full && a.shouldStepDown(v):
			short := a.withDecidingLimits(v, []fitness.Reading{r})
			why := fmt.Sprintf("%s is unfit: %s; as etcd-only it needs less and keeps its vote", v, describeReadings(short, 1))
			down = append(down, a.newRegradePlan(v, fitness.EtcdOnly, why, figuresOf(short)))
		case mayStepUp && (!a.in.Now.Before(op.Ended.Add(minEtcdOnlyTime)) || a.delaysRepair(v)):
			need := a.memoryForStepUp(v)
			why := fmt.Sprintf("%s is etcd-only since %s, and now has enough memory to be full: %s available, needs %s",
				v, text.ShortUTC(op.Ended), r.Figure.Text("B"), need.Text("B"))
			if a.delaysRepair(v) {
				why += "; " + a.describeDelayedRepair(v)
			}
			up = append(up, a.newRegradePlan(v, fitness.Full, why,
				[]Datum{{Name: string(fitness.Memory), Value: r.Figure, Limit: &need, Unit: "B", Count: r.Count, Since: r.Since}}))
		}
	}
	// The host with the least memory comes first. The figure is rounded, so that noise does not
	// choose.
	slices.SortStableFunc(down, func(x, y *Plan) int {
		return cmp.Compare(int64(a.memory(x.Regrade).Figure)>>28, int64(a.memory(y.Regrade).Figure)>>28)
	})
	return append(up, down...)
}

// shouldStepDown reports whether memory pressure is a full server's only problem, and the server can become
// etcd-only.
func (a *assessment) shouldStepDown(host string) bool {
	if !a.isUnderPressure(host) || !a.isShortOfMemoryOnly(host) {
		return false
	}
	return !a.isLastFullServer(host) && a.checkFailedDrains(host) == nil && !a.hosts[host].hasUncheckedKubelet()
}

// dueStepUp returns the step up that is due, or nil.
func (a *assessment) dueStepUp() *Plan {
	for _, p := range a.dueRegrades() {
		if p.Change() == StepUp {
			return p
		}
	}
	return nil
}

// hasMemoryForStepUp reports whether every sample of the window had enough memory for a full server.
func (a *assessment) hasMemoryForStepUp(host string) bool {
	r := a.memory(host)
	return r.Band == fitness.Under && r.Whole() && r.Figure >= a.memoryForStepUp(host)
}

// isShortOfMemoryOnly reports whether the host has lacked memory for a whole window and has no other
// problem that a swap would solve.
func (a *assessment) isShortOfMemoryOnly(host string) bool {
	short := a.memory(host)
	others := func(r *fitness.Reading) bool { return isOverFor(r, fitness.Whole) && r.Signal != fitness.Memory }
	return isOverFor(&short, fitness.Whole) && !slices.ContainsFunc(a.readingsOf(host).own[:], others) && a.countSlowPairs(host) == 0
}

// isLastFullServer reports whether no other voter may run an API server. Then a swap is needed, whose new
// voter runs one.
func (a *assessment) isLastFullServer(host string) bool {
	return !slices.ContainsFunc(a.voters, func(v string) bool { return v != host && a.hosts[v].Grade() != fitness.EtcdOnly })
}

// newRegradePlan returns the plan that restarts a host's K3s server with another grade.
func (a *assessment) newRegradePlan(host string, to fitness.Grade, why string, figures []Datum) *Plan {
	return &Plan{Regrade: host, To: to, Member: a.memberID[host], Why: why, Figures: figures, Ranked: []string{}, Steps: []Step{
		{1, leaseStep, takeLease},
		{2, HandOverStep, fmt.Sprintf("move etcd leadership away from %s, if it leads", host)},
		{3, regradeStep, fmt.Sprintf("write K3s's settings on %s, check them, and restart it as %s", host, to)},
		{4, soakStep, fmt.Sprintf("watch until K3s on %s has been healthy for the soak time", host)},
		{5, RecordStep, "record the operation and release the Lease"},
	}}
}

// planRequestedRegrade plans the regrade that the owner requests, or refuses it. The memory and the time of the
// last regrade do not matter.
func (a *assessment) planRequestedRegrade(q Request) wantedChange {
	w := wantedChange{kind: q.Change(), refusals: a.checkRequestAge(q)}
	s := a.hosts[q.Regrade].server()
	refuse := func(r Refusal) wantedChange {
		w.refusals = append(w.refusals, r)
		return w
	}
	reject := func(c Code, detail string, next advice.Text) wantedChange {
		return refuse(rejected(c, q.Regrade, detail, next))
	}
	switch {
	case !a.in.Policy.Distro().Regrades:
		return reject(NoGrades, "only K3s servers have grades, and "+q.Regrade+" already runs etcd alone",
			advice.Textf("if memory is short, add some%s", a.in.offerSwap(q.Regrade, "IN")))
	case !a.isVoter(q.Regrade):
		return reject(NotAVoter, q.Regrade+" has no vote, and only voters have grades", whoVotes)
	}
	if r := a.checkControlsServer(q.Regrade, "it cannot restart one"); r != nil {
		return refuse(*r)
	}
	switch {
	case s == nil || s.Grade == "":
		return refuse(hold(GradeNotProven, q.Regrade, "Suffrage's agent on "+q.Regrade+" does not report the grade of its K3s server",
			agentLog.On(q.Regrade)))
	case s.Grade == q.To:
		return w
	case q.To == fitness.EtcdOnly && a.hosts[q.Regrade].hasUncheckedKubelet():
		return reject(NoGrades, q.Regrade+" runs a kubelet, and its Suffrage is too old to check that it starts again",
			advice.Textf("upgrade Suffrage on %s%s", q.Regrade, a.in.offerSwap(q.Regrade, "IN")))
	case s.Barred():
		return refuse(owner(GradeNotProven, q.Regrade, q.Regrade+" is fenced, so it would not start again",
			advice.Textf("%s (docs/7-background/swap.md#the-fence)", advice.Sudo("rm /var/lib/suffrage/fence.json").On(q.Regrade))))
	case s.Grade == fitness.EtcdOnly && !s.Stepped:
		return reject(GradeNotFull, "K3s's own settings make "+q.Regrade+" etcd-only", advice.From(enableAPIServerAdvice(q.Regrade)))
	case slices.Equal(a.in.Controllers, []string{q.Regrade}):
		return refuse(owner(OnlyController, q.Regrade,
			"the only controller runs on "+q.Regrade+", and a controller does not restart its own host's server", secondController))
	}
	w.plan = a.newRegradePlan(q.Regrade, q.To, fmt.Sprintf("%s; it is %s", q.describeReason("asked for it"), s.Grade), figuresOf(nil))
	return w
}
