package membership

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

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
	for w, f := range worst {
		d.addCautions(newCaution(NoteCode(w.signal.Signal), w.who, fmt.Sprintf(w.signal.Warning, w.who, f.Text(w.signal.Unit)), ""))
	}
	// An operation that goes on lifts its own fences. An operation that was stopped while
	// the agent was silent could not. A fence beside a requested removal is still needed.
	liftsFences := a.in.Open != nil && a.in.MayAct()
	for _, v := range a.voters {
		s := a.hosts[v].Facts.Server
		leaving := slices.ContainsFunc(a.in.View.Removals, func(r Removal) bool { return r.Host == v })
		const fenced = " votes but is fenced, so its etcd cannot start again once it stops: "
		switch {
		case s == nil || !s.Barred() || liftsFences:
		case a.in.Open != nil && slices.Contains(a.in.Open.About(), v): // the mode holds the operation
			d.addCautions(wholeCaution("voter-fenced", advice.Textf("%s%s%s", v, fenced, undoCommand)))
		case !leaving:
			d.addCautions(wholeCaution("voter-fenced", v+fenced+"remove its fence.json ("+fencePage+")"))
		}
	}
	d.addCautions(slices.Concat(a.warnFilling(), a.warnLittleSpace(), a.warnDisks())...)
	if zone := a.findCriticalZone(a.voters); zone != nil {
		d.addCautions(a.warnZone(*zone))
	}
	d.addCautions(a.sharedWarnings()...)
	a.adviseKeepingAwake(d)
	d.addCautions(a.acceptedShortfallNotes()...)
	for _, h := range a.in.View.Hosts {
		if at := h.Facts.OverlayExpires; at != 0 && at < a.in.Now.Add(keyMargin).UnixMicro() {
			summary := a.in.describeExpiry(at, "the Tailscale key of "+h.Name, "the host has no network")
			d.addCautions(newCaution("key-expires", h.Name, summary, "log in there again, or disable key expiry"))
		}
	}
	d.addCautions(slices.Concat(a.warnCertificates(), a.in.warnReboots(), a.in.leaseWarnings(), a.warnHighTarget(), warnRegrow(a.in),
		warnUncompared(a.in), warnNotReadyForEtcd36(a.in), noteMixedSuffrage(a.in), warnDefrag(a.in), a.warnNoAgents())...)
	d.addCautions(noteUntestedK3s(a.in)...)

	slices.SortStableFunc(d.Cautions, func(x, y Caution) int { return strings.Compare(x.Text.Plain(), y.Text.Plain()) })
}

// warnZone says so if only the extra voter of an open swap lets one zone hold the quorum.
func (a *assessment) warnZone(zone criticalZone) Caution {
	c := newCaution("zone-holds-quorum", "", zone.String(), "")
	if op := a.in.Open; op != nil && op.Change() == Swap && a.isVoter(op.In) && a.isVoter(op.Out) {
		if c.IsPassing = a.findCriticalZone(lists.Without(a.voters, []string{op.Out})) == nil; c.IsPassing {
			c.Summary = "until this swap ends, " + c.Summary
		}
	}
	return c
}

// addCautions adds warnings. The lists for JSON are completed by SetCautions.
func (d *Decision) addCautions(cautions ...Caution) { d.Cautions = append(d.Cautions, cautions...) }
