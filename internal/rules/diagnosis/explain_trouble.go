package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/cause"
	"suffrage/membership"
)

// This file puts the verdicts on the voters into words.

// aspect is what is wrong with a host, in the words of the table of hosts.
type aspect string

const (
	slowLink     aspect = "slow link"
	lostPings    aspect = "lost pings"
	slowDisk     aspect = "slow disk"
	littleMemory aspect = "little memory"
	absences     aspect = "restarts or sleeps"
	littleCPU    aspect = "short of CPU"
	stalls       aspect = "starved of CPU"
)

func aspectOf(r fitness.Reason) aspect {
	switch {
	case r.Signal == fitness.RTT && r.Figure == fitness.Inf:
		return lostPings
	case r.Signal == fitness.RTT:
		return slowLink
	case r.Signal == fitness.Memory:
		return littleMemory
	case r.Signal == fitness.Stability:
		return absences
	case r.Signal == fitness.Stall:
		return stalls
	}
	return slowDisk
}

func aspectOfSignal(s fitness.Signal) aspect { return aspectOf(fitness.Reason{Signal: s}) }

// aspectsOfCauses are the aspects that a finding explains better than the verdict.
var aspectsOfCauses = map[cause.Cause][]aspect{
	cause.DiskStalls: {slowDisk},
	cause.LossyLink:  {lostPings, slowLink},
	cause.CutOff:     {lostPings},
	cause.Restarts:   {absences, lostPings},
}

// aspectOn is aspectOf for a host's reason. A datastore in memory has no disk that could be slow, so its writes wait for the CPU.
func aspectOn(in membership.Inputs, host string, r fitness.Reason) aspect {
	h, _ := in.View.HostNamed(host)
	isBusy := func(x fitness.Reading) bool {
		return x.Host == host && x.Signal == fitness.CPUPressure && x.Band == fitness.Over
	}
	if aspectOf(r) == slowDisk && h.Facts.DiskInMemory && slices.ContainsFunc(in.Readings, isBusy) {
		return littleCPU
	}
	return aspectOf(r)
}

// Brief says in a few words why a host is unfit or marginal, such as "slow link". It is empty for other verdicts.
func Brief(v fitness.Verdict) string { return BriefIn(membership.Inputs{}, v) }

// BriefIn is Brief for a verdict whose inputs are at hand.
func BriefIn(in membership.Inputs, v fitness.Verdict) string {
	var all []string
	for _, r := range v.Causes() {
		decides := v.Status == fitness.Unfit && r.Band == fitness.Over || v.Status == fitness.Marginal
		if word := string(aspectOn(in, v.Host, r)); decides && !slices.Contains(all, word) {
			all = append(all, word)
		}
	}
	return strings.Join(all, ", ")
}

// HasRestarted reports whether a host is unfit only because of a restart, and the pings that were lost meanwhile. That
// passes within a window, and moves no vote.
func HasRestarted(v fitness.Verdict) bool {
	isRestart := func(r fitness.Reason) bool {
		return r.Band == fitness.Over && r.Signal == fitness.Stability && !r.Repeated
	}
	isOther := func(r fitness.Reason) bool {
		return r.Band == fitness.Over && !isRestart(r) && aspectOf(r) != lostPings
	}
	return !v.Whole && slices.ContainsFunc(v.Reasons, isRestart) && !slices.ContainsFunc(v.Reasons, isOther)
}

// tellRestarts names the voters that have just restarted. A restart that nobody has planned has a finding instead.
func (e *explainer) tellRestarts() {
	var restarted []string
	item := Item{Severity: Notice}
	for _, v := range e.Decision.Verdicts {
		if !e.isVoter(v.Host) || !HasRestarted(v) {
			continue
		}
		restarted = append(restarted, v.Host)
		hasFinding := slices.ContainsFunc(e.findings, func(f cause.Finding) bool { return f.Host == v.Host && f.Cause == cause.Restarts })
		if !hasFinding && !e.isOff(v.Host) && e.findEarlierSlowDisk(v.Host) == nil {
			item.Hosts = append(item.Hosts, v.Host)
		}
	}

	item.addCodes(e.takeRefusals(restarted, membership.NotHeld))
	item.addCodes(take(&e.refusals, func(r membership.Refusal) bool {
		isOther := func(host string) bool { return !slices.Contains(restarted, host) }
		return r.Code == membership.ManyUnfit && r.Kind == membership.Hold && !slices.ContainsFunc(strings.Split(r.Subject, ","), isOther)
	}))

	if hosts := subject(item.Hosts); len(hosts) > 0 && !e.isRollingOut() && e.Decision.Operation == nil {
		item.tell(e.sentencef("%s %s restarted lately", hosts, hosts.choose("has", "have")))
		item.respond("Suffrage measures " + hosts.choose("it", "them") + " again, and moves no vote for one restart.")
		e.items = append(e.items, item)
	}
}

// trouble is what is wrong with one voter.
type trouble struct {
	host string
	// worst has the worst reason of each aspect.
	worst    []fitness.Reason
	findings []cause.Finding
	isUnfit  bool
	// earlierDisk is the slow disk that a restart has hidden, or nil.
	earlierDisk *fitness.Reading
}

// hasSlowDisk reports whether a slow disk is known, which also explains why etcd has exited.
func (t trouble) hasSlowDisk() bool {
	return t.earlierDisk != nil || slices.ContainsFunc(t.worst, func(r fitness.Reason) bool { return aspectOf(r) == slowDisk })
}

// findEarlierSlowDisk returns the reading of a voter's disk that was slow until a restart emptied its window, or nil.
func (e *explainer) findEarlierSlowDisk(host string) *fitness.Reading {
	h, _ := e.Inputs.View.HostNamed(host)
	if !h.Reachable || !slices.ContainsFunc(h.Absences, func(a fitness.Absence) bool { return a.Cause == fitness.Restarted }) {
		return nil
	}
	for i, r := range e.Inputs.Readings {
		if r.Host == host && r.Signal == fitness.WALFsync && r.Band == fitness.Unknown && r.Record != nil && r.Record.Streak > 0 {
			return &e.Inputs.Readings[i]
		}
	}
	return nil
}

// keyOf is the same for voters that can share their sentences.
func (e *explainer) keyOf(t trouble) string {
	key := fmt.Sprint(t.isUnfit, t.earlierDisk != nil)
	for _, f := range t.findings {
		key += " " + string(f.Cause)
	}
	for _, r := range t.worst {
		key += fmt.Sprint(" ", aspectOn(e.Inputs, t.host, r), r.Repeated)
	}
	return key
}

// excess is how many times the limit its slowest figure is.
func (t trouble) excess() (most fitness.Figure) {
	for _, r := range t.worst {
		if r.Signal.Spec().Slows() && r.Limit > 0 {
			most = max(most, r.Figure/r.Limit)
		}
	}
	return most
}

// takeTroubles returns the troubles of the voters that run, the worst first. It takes the findings that those include.
func (e *explainer) takeTroubles() (all []trouble) {
	for _, v := range e.Decision.Verdicts {
		if !e.isVoter(v.Host) || e.isOff(v.Host) || !e.Inputs.View.HasAgents() {
			continue
		}

		t := trouble{host: v.Host}
		t.findings = take(&e.findings, func(f cause.Finding) bool { return f.Host == v.Host && !IsSlowness(f) })
		if e.hasAgent(v.Host) && !HasRestarted(v) {
			t.worst = e.findWorstReasons(v)
		}
		if t.isUnfit = len(t.worst) > 0; !t.hasSlowDisk() {
			t.earlierDisk = e.findEarlierSlowDisk(v.Host)
		}
		t.worst = e.withMarginalStalls(t.worst, v)
		if len(t.worst) > 0 || len(t.findings) > 0 || t.earlierDisk != nil {
			all = append(all, t)
		}
	}

	// A slow host makes its peers marginal.
	if len(all) == 0 && e.Decision.Operation == nil {
		all = e.findSlowLinksWithinLimit()
	}
	slices.SortStableFunc(all, func(a, b trouble) int { return cmp.Compare(b.excess(), a.excess()) })
	return all
}

// findWorstReasons returns the worst reason of each aspect that makes a voter unfit. It leaves out the pings to hosts that
// are off, or have just restarted.
func (e *explainer) findWorstReasons(v fitness.Verdict) (worst []fitness.Reason) {
	counts := func(r fitness.Reason) bool {
		isPeerAway := r.Peer != "" && (e.isOff(r.Peer) || aspectOf(r) == lostPings && HasRestarted(e.verdictOf(r.Peer)))
		return r.Band == fitness.Over && !isPeerAway && !e.isPairUnreachable(v.Host, r.Peer)
	}
	reasons := v.Causes()
	for _, alike := range lists.GroupBy(take(&reasons, counts), func(r fitness.Reason) string { return string(aspectOfSignal(r.Signal)) }) {
		worst = append(worst, slices.MaxFunc(alike, compareExcess))
	}
	return worst
}

// isPairUnreachable reports whether a refusal says that two voters do not reach each other.
func (e *explainer) isPairUnreachable(host, peer string) bool {
	return slices.ContainsFunc(e.refusals, func(r membership.Refusal) bool {
		return r.Code == membership.PairUnreachable && r.Subject == min(host, peer)+","+max(host, peer)
	})
}

// compareExcess orders reasons of one aspect, the mildest first. An fsync counts before a commit, because each write waits
// for it.
func compareExcess(a, b fitness.Reason) int {
	if a.Signal == fitness.Memory {
		return cmp.Compare(b.Figure, a.Figure)
	}
	order := []fitness.Signal{fitness.BackendCommit, fitness.WALFsync}
	return cmp.Or(slices.Index(order, a.Signal)-slices.Index(order, b.Signal), cmp.Compare(a.Figure, b.Figure))
}

func (e *explainer) verdictOf(host string) fitness.Verdict {
	if i := slices.IndexFunc(e.Decision.Verdicts, func(v fitness.Verdict) bool { return v.Host == host }); i >= 0 {
		return e.Decision.Verdicts[i]
	}
	return fitness.Verdict{Host: host}
}

// findSlowLinksWithinLimit returns the voters whose link is much slower than the others, or else those that are marginal.
func (e *explainer) findSlowLinksWithinLimit() (all []trouble) {
	isSlow := func(host string) bool { return e.verdictOf(host).Status == fitness.Marginal }
	if slices.ContainsFunc(e.findings, func(f cause.Finding) bool { return f.Cause == cause.SlowLink }) {
		isSlow = func(host string) bool { return slices.ContainsFunc(About(e.findings, host), IsSlowness) }
	}

	for _, v := range e.Decision.Verdicts {
		if !e.isVoter(v.Host) || e.isOff(v.Host) || !isSlow(v.Host) {
			continue
		}
		worst := fitness.Reason{Signal: fitness.RTT}
		for _, r := range e.Inputs.Readings {
			if r.Signal == fitness.RTT && r.Host == v.Host && e.isVoter(r.Peer) && !e.isOff(r.Peer) && r.Figure > worst.Figure {
				worst.Figure, worst.Limit = r.Figure, r.Limit.Voter
			}
		}
		if worst.Figure > 0 && worst.Figure <= worst.Limit {
			all = append(all, trouble{host: v.Host, worst: []fitness.Reason{worst}})
		}
	}
	return all
}

// describeTroubles makes an item of voters whose troubles have one key. The first one is the worst.
func (e *explainer) describeTroubles(group []trouble) Item {
	first := group[0]
	item := Item{Severity: Notice}
	if first.isUnfit || len(first.findings) > 0 || first.earlierDisk != nil {
		item.Severity = Warning
	}
	for _, t := range group {
		item.Hosts = append(item.Hosts, t.host)
	}
	slices.Sort(item.Hosts)

	var explained []aspect
	for _, f := range first.findings {
		item.tell(f.Summary, f.Evidence)
		if f.Cause != cause.Restarts || !first.hasSlowDisk() { // that step only looks for the cause
			item.AddSteps(f.Next)
		}
		explained = append(explained, aspectsOfCauses[f.Cause]...)
		if f.Cause == cause.Memory {
			e.takeNoteOfSafeMemory(item.Hosts...)
		}
		if f.Cause == cause.Processor {
			take(&e.cautions, func(c membership.Caution) bool {
				return c.Code == membership.NoteCode(fitness.CPUPressure) && slices.Contains(item.Hosts, c.Subject)
			})
		}
	}
	if others := slices.DeleteFunc(slices.Clone(item.Hosts), func(h string) bool { return h == first.host }); len(first.findings) > 0 {
		item.tell(describeOthers(others))
	}

	for i, r := range first.worst {
		for _, t := range group {
			r = slices.MaxFunc([]fitness.Reason{r, t.worst[i]}, compareExcess)
		}
		if !slices.Contains(explained, aspectOf(r)) {
			item.tell(e.describeReason(item.Hosts, r)...)
		}
		if r.Signal == fitness.RTT {
			item.tell(e.describeRelay(item.Hosts))
		}
		if r.Signal == fitness.Memory {
			e.takeNoteOfSafeMemory(item.Hosts...)
		}
	}
	if r := first.earlierDisk; r != nil {
		hosts := subject(item.Hosts)
		item.tell(e.sentencef("%s %s slow until etcd restarted there", hosts.possessive("disk"), hosts.choose("was", "were")))
		if took := r.Record.Recent; took > r.Limit.Voter && took < fitness.Inf { // it is the better one of two windows
			item.tell(e.sentencef("saving data took up to %s, and the limit is %s", took.Text("s"), r.Limit.Voter.Text("s")))
		}
	}
	if len(group) > 1 && first.excess() > 3*group[1].excess() {
		item.tell(first.host + " is by far the slowest.")
	}
	return item
}

// describeReason says what is wrong with some hosts, with one figure and its limit.
func (e *explainer) describeReason(hosts subject, r fitness.Reason) []string {
	are, they := hosts.choose("is", "are"), hosts.choose("It", "They")
	figure, limit := r.Figure.Text(r.Signal.Unit()), r.Limit.Text(r.Signal.Unit())
	against := ", and the limit is " + limit
	if r.Band != fitness.Over {
		against = ", which is within the limit of " + limit
	}
	if r.Repeated {
		against += ". That happened " + hosts.choose(r.Note, "again and again")
	}

	var what, evidence string
	switch aspectOn(e.Inputs, hosts[0], r) {
	case littleCPU:
		what = hosts.String() + " " + are + " so short of CPU that saving data in memory takes up to " + figure + against
	case stalls:
		what = hosts.String() + " " + are + " starved of CPU"
		evidence = they + hosts.choose(" stands", " stand") + " still for up to " + figure + " at a time" + against
	case slowLink:
		what = hosts.possessive("link") + " " + are + " slow"
		evidence = hosts.choose("Its", "Their") + " round trips take up to " + figure + against
	case lostPings:
		what = hosts.possessive("link") + hosts.choose(" loses", " lose") + " packets"
		evidence = "Several pings were lost, or took over " + limit
	case slowDisk:
		what = hosts.possessive("disk") + " " + are + " slow"
		evidence = they + hosts.choose(" takes", " take") + " up to " + figure + " to save data" + against
		if r.Figure == fitness.Inf {
			evidence = "Some writes do not end in time" + against
		}
	case littleMemory:
		what = hosts.String() + " " + are + " short of memory"
		evidence = "Only " + figure + " is available, and a voter needs " + limit
	case absences:
		what = hosts.String() + hosts.choose(" has", " have") + " not run without a break"
		if r.Repeated && len(hosts) == 1 {
			what += ": " + r.Note
		}
	}
	return []string{e.sentence(what), e.sentence(evidence)}
}

// findRelayed returns those of the hosts that reach a voter only through a relay, and the name of one such relay.
func (e *explainer) findRelayed(hosts []string) (relayed subject, relay string) {
	for _, name := range hosts {
		h, _ := e.Inputs.View.HostNamed(name)
		if i := slices.IndexFunc(h.Facts.Paths, func(p fitness.Path) bool { return p.Kind == "relayed" && e.isVoter(p.Peer) }); i >= 0 {
			relayed, relay = append(relayed, name), cmp.Or(relay, h.Facts.Paths[i].Via)
		}
	}
	return relayed, relay
}

// describeRelay names the relay behind the slow links of some hosts, or returns "".
func (e *explainer) describeRelay(hosts []string) string {
	relayed, relay := e.findRelayed(hosts)
	if len(relayed) == 0 {
		return ""
	}
	if relay != "" {
		relay = " (" + text.Line(relay) + ")"
	}
	return e.sentencef("the traffic of %s takes a detour through a relay%s", relayed, relay)
}

// adviseRepair returns the step for unfit voters whose vote stays where it is.
func (e *explainer) adviseRepair(hosts subject, r fitness.Reason) advice.Text {
	switch aspectOn(e.Inputs, hosts[0], r) {
	case littleCPU, stalls:
		return advice.Textf("give %s more CPU, or run less there", hosts)
	case slowLink, lostPings:
		if relayed, _ := e.findRelayed(hosts); len(relayed) > 0 {
			return advice.Textf("let %s connect without the relay; a firewall may block UDP", relayed)
		}
		return advice.Textf("give %s %s, or less other traffic", hosts, hosts.choose("a better link", "better links"))
	case littleMemory:
		return advice.Textf("free some memory on %s", hosts)
	case absences:
		return advice.Textf("keep %s running", hosts)
	}
	return advice.Textf("give %s %s, or fewer other writers", hosts, hosts.choose("a faster disk", "faster disks"))
}
