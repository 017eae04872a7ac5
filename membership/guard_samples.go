package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// windowsFull is the next step where samples are missing.
var windowsFull = fmt.Sprintf("wait until every signal has %d samples", fitness.WindowSize)

// withReadings adds the readings behind a refusal: in words, and as figures.
func (r Refusal) withReadings(readings []fitness.Reading, most int) Refusal {
	r.Detail += describeReadings(readings, most)
	r.Figures = append(r.Figures, figuresOf(readings)...)
	return r
}

// formatSampleTime says how long so many samples take.
func (p Policy) formatSampleTime(samples int) string {
	return text.EstimateInWords(time.Duration(samples) * p.Period.Std())
}

// holdTime says how long a verdict has to last before Suffrage acts on it.
func (p Policy) holdTime() string { return p.formatSampleTime(fitness.Whole) }

// notHeldRefusal says that a verdict has not lasted for long enough.
func notHeldRefusal(subject, detail string, v fitness.Verdict, next string) Refusal {
	r := hold(NotHeld, subject, detail, next).withFigure("held", int64(v.Held), fitness.Whole, "1")
	r.Figures[0].Since = v.Since
	return r
}

// guardSamples says what is not yet known about the voters. It leaves out voters that do not
// answer: guardVoters and guardAgents name them. Halfway between one voter and three nobody waits for
// new samples.
func guardSamples(a *assessment, _ change) []Refusal {
	if a.isResizeUrgent() {
		return nil
	}
	many := guardMany(a, change{}) != nil
	var out []Refusal
	for _, v := range a.voters {
		if r := a.checkVoterSamples(a.verdict(v), many || a.hasOnlySharedTrouble(v)); r != nil && !a.isVoterSilent(v) {
			out = append(out, *r)
		}
	}
	return out
}

// checkVoterSamples refuses while a voter's probe fails, its samples are missing, or it has been unfit for less
// than a whole window. If its trouble is shared, nobody waits to see whether it lasts.
func (a *assessment) checkVoterSamples(v fitness.Verdict, shared bool) *Refusal {
	missing := only(a.evidence(v.Host, a.voters), func(r fitness.Reading) bool {
		return isUnknown(r) && (r.Peer == "" || a.hosts[r.Peer].Reachable)
	})
	failing := only(slices.Clone(missing), fitness.Reading.HasBrokenProbe)
	switch {
	case len(failing) > 0:
		return new(owner(ProbeFailing, v.Host, v.Host+" cannot be measured: ", explainAdvice(v.Host)).withReadings(failing, 3))
	case len(missing) > 0:
		return new(hold(SamplesMissing, v.Host, v.Host+" is not fully measured: ", windowsFull).withReadings(missing, 3))
	case v.Status == fitness.Unfit && !v.Whole && !shared:
		detail := fmt.Sprintf("%s is %s (for %s so far)", v.Host, v, a.in.Policy.formatSampleTime(v.Held))
		return new(notHeldRefusal(v.Host, detail, v, fmt.Sprintf("wait until %s is fit again or has been unfit for %s", v.Host, a.in.Policy.holdTime())))
	}
	return nil
}

// isVoterSilent reports whether a voter's etcd or its agent does not answer.
func (a *assessment) isVoterSilent(host string) bool {
	return !a.hosts[host].Reachable || !a.in.View.voterAnswers(host)
}

// collectWarnings gives the decision all warnings for the owner, sorted. They delay nothing.
func (a *assessment) collectWarnings(d *Decision) {
	type about struct {
		signal *fitness.Spec
		who    string
	}
	worst := map[about]fitness.Figure{}
	for i := range a.in.Readings {
		r := &a.in.Readings[i]
		if s := r.Signal.Spec(); s.Warning != "" && r.Band == fitness.Over {
			who := r.Host
			if s.Pair {
				who = min(r.Host, r.Peer) + " and " + max(r.Host, r.Peer)
			}
			worst[about{s, who}] = max(worst[about{s, who}], r.Figure)
		}
	}
	var out []string
	for w, f := range worst {
		out = append(out, fmt.Sprintf(w.signal.Warning, w.who, f.Text(w.signal.Unit)))
	}
	// In active mode an open operation lifts its own fences. An operation that was stopped while
	// the agent was silent could not. A fence beside a requested removal is still needed.
	liftsFences := a.in.Open != nil && a.in.MayAct()
	for _, v := range a.voters {
		s := a.hosts[v].Facts.Server
		leaving := slices.ContainsFunc(a.in.View.Removals, func(r Removal) bool { return r.Host == v })
		const fenced = " votes but is fenced, so its etcd cannot start again once it stops: "
		switch {
		case s == nil || !s.Barred() || liftsFences:
		case a.in.Open != nil && slices.Contains(a.in.Open.About(), v): // the mode holds the operation
			d.addWarnings("", advice.Textf("%s%s%s", v, fenced, undoCommand))
		case !leaving:
			out = append(out, v+fenced+"remove its fence.json (docs/reference/protocol.md#the-fence)")
		}
	}
	out = append(out, a.warnDisks()...)
	if w := a.zoneWarning(a.voters); w != "" {
		out = append(out, w)
	}
	d.addWarnings(LimitShared, each(a.sharedWarnings(), advice.From)...)
	d.addWarnings("", a.keepAwakeAdvice()...)
	d.addWarnings(MemoryAccepted, each(a.acceptedShortfallNotes(), advice.From)...)
	d.addWarnings("", a.warnFilling()...)
	for _, h := range a.in.View.Hosts {
		if at := h.Facts.OverlayExpires; at != 0 && at < a.in.Now.Add(keyMargin).UnixMicro() {
			out = append(out, a.in.expiryWarning(at, "the Tailscale key of "+h.Name,
				"the host has no network", "log in there again, or disable key expiry"))
		}
	}
	d.addWarnings("", a.warnCertificates()...)
	d.addWarnings("", a.in.warnReboots()...)
	out = append(out, a.in.leaseWarnings()...)
	d.addWarnings("", a.warnHighTarget()...)
	d.addWarnings("", warnRegrow(a.in)...)
	out = append(out, warnUncompared(a.in)...)
	out = append(out, warnNotReadyForEtcd36(a.in)...)
	d.addWarnings("", warnDefrag(a.in)...)
	out = append(out, a.warnNoAgents()...)
	d.Warnings = append(d.Warnings, out...)
	slices.Sort(d.Warnings)
	slices.SortFunc(d.Notes, func(x, y Note) int { return strings.Compare(x.Advice.Plain(), y.Advice.Plain()) })
}
