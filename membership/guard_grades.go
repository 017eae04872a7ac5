package membership

import (
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// failedAfterStepDown returns the ID of the host's newest operation if that failed after the host's step down.
func (a *assessment) failedAfterStepDown(host string) string {
	for _, op := range slices.Backward(a.history) {
		if slices.Contains(op.About(), host) {
			if op.Failed() && (op.Out == host && op.wasStepDownOrdered() || op.In == host && op.wasNewcomerSteppedDown()) {
				return op.ID
			}
			break
		}
	}
	return ""
}

// guardGrades refuses while a voter is stepped down or its Node is not Ready, because fewer API
// servers are there to carry out a change. A voter that is etcd-only by K3s's own settings is
// no reason to refuse. Exception: growing to three voters comes first, because a voter can
// restart only beside two others.
func guardGrades(a *assessment, c change) []Refusal {
	if c.kind == Grow && len(a.voters) < 3 {
		return nil
	}
	var out []Refusal
	for _, v := range a.voters {
		if a.hosts[v].isSteppedDown() && !a.holdsUpStepUp(c, v) {
			r := a.etcdOnlyRefusal(v)
			if a.delaysRepair(v) {
				r.Detail += "; " + a.describeDelayedRepair(v)
			}
			out = append(out, r)
		}
		if a.isProbablySteppedDown(v) {
			out = append(out, hold(GradeNotFull, v,
				v+" has stepped down, and Suffrage's agent there does not report whether it is full again", agentLog.On(v)))
		}
		if r := a.hosts[v].checkNodeReady(); r != nil {
			out = append(out, *r)
		}
	}
	return append(out, a.checkTwoFullServers(c)...)
}

// checkTwoFullServers refuses to replace a voter that has stepped down, unless two other voters are full
// servers. Otherwise the swap would depend on one API server. It names the voters that are etcd-only by
// K3s's own settings, because guardGrades names the others.
func (a *assessment) checkTwoFullServers(c change) (out []Refusal) {
	if c.kind != Swap || c.leaves == nil || !a.hosts[c.leaves.Host].isSteppedDown() {
		return nil
	}
	others := lists.Without(a.voters, []string{c.leaves.Host})
	if count(others, func(v string) bool { return a.hosts[v].Grade() != fitness.EtcdOnly }) >= 2 {
		return nil
	}
	for _, v := range others {
		if h := a.hosts[v]; h.Grade() == fitness.EtcdOnly && !h.isSteppedDown() {
			detail := "K3s's own settings make " + v + " etcd-only, and a swap of " + c.leaves.Host + " needs two full servers"
			r := owner(GradeNotFull, v, detail, advice.Run("suffrage regrade %s full", c.leaves.Host))
			if bad := a.violations(c.leaves.Host); len(bad) > 0 {
				r.Detail += "; " + c.leaves.Host + " is unfit: " + describeReadings(bad, 3)
			}
			out = append(out, r)
		}
	}
	return out
}

// guardRestart requires that the other voters can serve while a server steps down. The restart
// stops its etcd for seconds, and its API server for long. A step up asks less: nothing else can
// change before it is done, so a slow voter must not block it.
func guardRestart(a *assessment, c change) []Refusal {
	if c.leaves == nil {
		return nil
	}
	host := c.leaves.Host
	var out []Refusal
	full := 0
	lasts := func(r *fitness.Reading) bool { return isOverFor(r, fitness.Whole) }
	for _, other := range lists.Without(a.voters, []string{host}) {
		if v := a.verdict(other); v.Status == fitness.Unfit {
			r := hold(NoTolerance, other,
				fmt.Sprintf("%s must serve while %s restarts, but it %s", other, host, describeMiss(v)), "wait until "+other+" is fit").
				withDetail(" (" + v.String() + ")")
			if slices.Contains(a.blame.Certain, other) || slices.ContainsFunc(a.readingsOf(other).own[:], lasts) {
				// Waiting does not end its own trouble.
				r.leaveToOwner(improveAdvice(other, a.violations(other), a.in.offerSwap(other, "IN")))
			}
			out = append(out, r)
		}
		switch a.hosts[other].Grade() {
		case fitness.Full:
			full++
		case "":
			out = append(out, hold(NoRemovalActor, other,
				fmt.Sprintf("Suffrage's agent on %s does not report whether an API server runs there, and K3s needs one while %s runs none",
					other, host),
				agentLog.On(other)))
		}
	}
	if full == 0 && len(out) == 0 {
		out = append(out, owner(NoRemovalActor, host,
			"no voter except "+host+" runs an API server, and K3s needs one to change members", secondAPIServer))
	}
	return out
}

// isSteppedDown reports whether Suffrage has made the host's server etcd-only.
func (h *Host) isSteppedDown() bool {
	s := h.server()
	return s != nil && s.Grade == fitness.EtcdOnly && s.Stepped
}

// isProbablySteppedDown reports whether a host's agent cannot tell the grade of a server that a regrade has made etcd-only.
func (a *assessment) isProbablySteppedDown(host string) bool {
	if h := a.hosts[host]; !h.Reachable || h.Grade() != "" {
		return false
	}
	op := a.lastRegrade(host)
	return op != nil && op.To == fitness.EtcdOnly
}

// enableAPIServerAdvice is the next step for a server that is etcd-only by K3s's own settings.
func enableAPIServerAdvice(host string) string {
	return "remove disable-apiserver from K3s's settings on " + host + ", and restart K3s there"
}

// etcdOnlyRefusal says why a voter is etcd-only, and what makes it full again.
func (a *assessment) etcdOnlyRefusal(host string) Refusal {
	op, wait := a.lastRegrade(host), "wait, or: "
	up := advice.Textf("%s%s", a.in.Open.stopFirstAdvice(), advice.Run("suffrage regrade %s full", host))
	if slices.Equal(a.in.Controllers, []string{host}) { // it would refuse the regrade
		up = advice.Textf("the only controller runs on %s, so %s; then: %s", host, secondController, up)
	}
	if len(a.voters) < 3 {
		grow := advice.From(advice.Run("suffrage target 3"))
		if len(a.hosts) < 3 {
			grow = a.in.threeVotersAdvice()
		}
		up, wait = advice.Textf("%s; then: %s", grow, up), "it waits for a third voter: "
	}
	if p := a.in.View.restartProblem(host); p != nil {
		return owner(GradeNotFull, host, host+" stays etcd-only, because its next start would fail: "+p.Text,
			advice.Textf("%s; then: %s", p.Next, up))
	}
	switch {
	case op == nil && a.failedAfterStepDown(host) != "":
		return owner(GradeNotFull, host, host+" was to lose its vote, and a failed operation left it etcd-only", up).
			withDetail(" (" + a.failedAfterStepDown(host) + ")")
	case op == nil:
		return owner(GradeNotFull, host, host+" is etcd-only, but no recorded operation made it so", up)
	case op.By != ByController:
		return owner(GradeNotFull, host, fmt.Sprintf("%s made %s etcd-only at %s", op.By, host, text.ShortUTC(op.Ended)), up)
	case a.in.Policy.RegradeHeadroom <= 0:
		return owner(GradeNotFull, host,
			fmt.Sprintf("the controller made %s etcd-only at %s, but automatic regrades are switched off now",
				host, text.ShortUTC(op.Ended)), up)
	}
	if threats := a.findQuorumThreats(host); threats != nil {
		detail := host + " stays etcd-only, because it cannot restart safely: " + threats[0].describe()
		return hold(GradeNotFull, host, detail, a.unsteadyAdvice(threats[0]))
	}
	r, need := a.memory(host), a.memoryForStepUp(host)
	now := "an unknown amount is"
	if r.Band != fitness.Unknown {
		now = r.Figure.Text("B") + " are"
	}
	after, urgent := " after "+text.ShortUTC(op.Ended.Add(minEtcdOnlyTime))+",", a.delaysRepair(host)
	if urgent {
		after = ""
	}
	refusal := hold(GradeNotFull, host,
		fmt.Sprintf("%s has been etcd-only since %s, because memory was short; it becomes full again%s when %s have been available for %s; %s available now",
			host, text.ShortUTC(op.Ended), after, need.Text("B"), a.in.Policy.holdTime(), now),
		advice.Textf("%s%s%s", wait, up, a.orSwapAdvice(host)))
	refusal.Figures = []Datum{{Name: string(fitness.Memory), Value: r.Figure, Limit: &need, Unit: "B", Count: r.Count, Since: r.Since}}
	switch { // waiting does not help
	case r.Whole() && r.Figure < need && (urgent || a.in.Now.After(op.Ended.Add(minEtcdOnlyTime))):
		refusal.leaveToOwner(advice.Textf("free some memory on %s, or: %s%s", host, up, a.orSwapAdvice(host)))
	case urgent && a.isExemptFromRegrade(host):
		return owner(GradeNotFull, host,
			host+" has been etcd-only since "+text.ShortUTC(op.Ended)+", and Suffrage cannot make it full by itself now", up)
	}
	return refusal
}

// orSwapAdvice returns the end of an advice, which offers to swap the host out. It is nil if no swap is possible.
func (a *assessment) orSwapAdvice(host string) advice.Text {
	if len(a.voters) != a.in.Policy.Target || a.in.Request != nil && a.in.Request.Change() == Resize {
		return nil
	}
	return a.in.offerSwap(host, "IN")
}

// minEtcdOnlyTime is how long a server stays stepped down. Each step restarts a voter, and this limits
// it to four steps down and four up a day. Exception: see delaysRepair.
const minEtcdOnlyTime = 6 * time.Hour

// memoryForStepUp returns the available memory that a host needs before its server steps up. As a full server
// it must not be under pressure again.
func (a *assessment) memoryForStepUp(host string) fitness.Figure {
	return a.leastMemory(host) + fitness.Figure(a.in.Policy.RegradeHeadroom)
}

// delaysRepair reports whether the swap of an unfit voter waits until a host is a full server again.
// Such a host steps up as soon as it has the memory.
func (a *assessment) delaysRepair(host string) bool {
	if a.route == nil || a.in.Request != nil {
		return false
	}
	m := a.route.swaps[0]
	mayLeaveAsItIs := m.Out == host && a.checkTwoFullServers(change{kind: Swap, leaves: a.in.View.VoterOn(host)}) == nil
	return a.replacesUnfitVoter(m) && !mayLeaveAsItIs
}

// describeDelayedRepair names the swap that a host delays.
func (a *assessment) describeDelayedRepair(host string) string {
	m := a.route.swaps[0]
	return fmt.Sprintf("the swap %s waits until %s is full, and %s is unfit: %s",
		m.Exchange, host, m.Out, describeReadings(a.violations(m.Out), 3))
}

// lastRegrade returns the operation that gave a host its grade, or nil if none is known or somebody
// did it by hand.
func (a *assessment) lastRegrade(host string) *Operation {
	ops := only(a.history, func(op Operation) bool {
		return (op.Regrade == host || op.Out == host && op.wasStepDownOrdered()) && op.Outcome != Undone
	})
	if n := len(ops); n > 0 && ops[n-1].Outcome != Stopped && ops[n-1].Regrade == host {
		return &ops[n-1]
	}
	return nil
}

// isExemptFromRegrade reports whether automatic regrades leave the host alone: it has no mark, the only
// controller runs on it, or its last regrade failed recently. Then a swap is planned instead.
func (a *assessment) isExemptFromRegrade(host string) bool {
	onlyController := slices.Equal(a.in.Controllers, []string{host})
	return !a.hosts[host].Mark.IsManaged() || onlyController || a.in.Now.Before(a.regradeRetryTime(host))
}

// wasNewcomerSteppedDown reports whether an undo has ordered the new server to step down.
func (o Operation) wasNewcomerSteppedDown() bool {
	return o.findUndoStage(string(Regrade), o.In) != nil
}

// regradeRetryTime returns until when a host is left alone after a failed regrade. The time is that of a
// candidate's quarantine.
func (a *assessment) regradeRetryTime(host string) (until time.Time) {
	failures := 0
	for _, op := range a.historySinceCleared(host) {
		switch {
		case op.Regrade != host:
		case op.Failed() && op.Called.IsZero(): // the host got no order
		case op.Failed():
			until, failures = op.Ended.Add(quarantineTime(failures)), failures+1
		default:
			failures = 0
		}
	}
	return until
}
