package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
	"suffrage/membership/quorum"
	"suffrage/membership/rollout"
)

// This file tells of voters that do not answer, and of hosts that are down by plan.

// tellOutage says which voters do not answer, and why. The steps for known causes come before those for the quorum, which
// may end with a removal or a reset.
func (e *explainer) tellOutage() Item {
	item := Item{Severity: Danger}
	var unplanned []membership.Silence
	for _, s := range e.Quorum.Silent {
		item.Hosts = append(item.Hosts, s.Voter)
		if !s.OnPurpose && !s.Planned {
			unplanned = append(unplanned, s)
		}
	}
	item.addCodes(e.takeRefusalsOfQuorum(item.Hosts))

	isPlanned := len(item.Hosts) > 0 && len(unplanned) == 0 && e.serves() && !slices.ContainsFunc(item.Hosts, e.isOverdue)
	if isPlanned {
		item.Severity = Notice
		item.tell("This is planned.")
	}

	e.tellUnplannedSilence(&item, unplanned)
	for _, s := range e.Quorum.Silent {
		if s.OnPurpose {
			e.describeDowntime(&item, *e.Inputs.DowntimeOf(s.Voter))
		} else if s.Planned {
			item.tell(e.sentencef("%s does not answer: %s", s.Voter, s.Error))
		}
	}

	if !e.tellReplacement(&item) {
		item.respond(e.describeWaitForQuorum(isPlanned))
	}
	if !isPlanned || !e.isRollingOut() {
		item.AddSteps(e.adviseQuorum(unplanned))
		item.waits = len(item.Steps) > 0 && slices.ContainsFunc(e.Quorum.Silent, e.isAwaited)
	}
	return item
}

// tellUnplannedSilence tells of the causes first, and then of the voters and agents that are silent only because of those.
func (e *explainer) tellUnplannedSilence(item *Item, silent []membership.Silence) {
	silent = slices.Clone(silent)
	waiting := take(&silent, func(s membership.Silence) bool { return s.NeedsOthers })

	if LacksQuorum(e.Quorum) { // the step for the quorum has all these disks
		disks := take(&e.problems, func(p membership.HostProblem) bool { return p.Code == distro.DiskMissing })
		for _, shared := range shareK3sProblems(disks) {
			item.tell(e.sentence(text.Line(shared.First.Text)), shared.Others)
			take(&silent, func(s membership.Silence) bool { return slices.Contains(shared.hosts, s.Voter) })
		}
	}

	for _, group := range lists.GroupBy(silent, e.keyOfSilence) {
		item.tell(e.describeSilence(group))
		for _, s := range group {
			e.tellCauseOfSilence(item, s.Voter)
		}
	}

	if hosts := subject(e.listSilentAgents()); len(hosts) > 0 && LacksQuorum(e.Quorum) {
		item.tell(e.sentencef("Suffrage's agent on %s does not answer", hosts))
	}

	var hosts subject
	for _, s := range waiting {
		hosts = append(hosts, s.Voter)
		take(&e.problems, func(p membership.HostProblem) bool { return p.Host == s.Voter && p.Code == distro.K3sCrashing })
	}
	if len(hosts) > 0 {
		item.tell(e.sentencef("%s %s up, but etcd cannot serve there without the other voters", hosts, hosts.choose("is", "are")))
	}
}

// keyOfSilence is the same for silent voters that share a sentence. Hosts that are off do, however their calls have failed.
func (e *explainer) keyOfSilence(s membership.Silence) string {
	if _, isListed := e.Inputs.View.HostNamed(s.Voter); isListed && !e.hasAgent(s.Voter) {
		return ""
	}
	return fmt.Sprint(s.Error, e.hasAgent(s.Voter))
}

// LacksQuorum reports whether an etcd exists, and does not serve this host. Most other troubles then only follow from that.
func LacksQuorum(s quorum.Service) bool { return s.State == membership.ServiceLost || s.Unseen() }

// isAwaited reports whether the step for a silent voter is to wait.
func (e *explainer) isAwaited(s membership.Silence) bool {
	isNew := slices.ContainsFunc(e.Decision.Refusals, func(r membership.Refusal) bool {
		return r.Subject == s.Voter && r.Kind == membership.Hold && isAboutSilence(r)
	})
	return s.Planned || !s.OnPurpose && isNew && e.Quorum.State == membership.ServiceSafe
}

// takeRefusalsOfQuorum takes what the line about the quorum, or the item about these silent voters, says better.
func (e *explainer) takeRefusalsOfQuorum(silent []string) []membership.Refusal {
	if !e.serves() { // nothing is decided then
		return take(&e.refusals, func(membership.Refusal) bool { return true })
	}

	taken := e.takeRefusals(silent, membership.VoterDown, membership.VoterNotResponding, membership.NewVoterNotResponding)
	if e.Quorum.State == membership.ServiceReadOnly {
		e.takeCautions(membership.DatabaseFilling)
		taken = append(taken, take(&e.refusals, func(r membership.Refusal) bool {
			return r.Code == membership.DatabaseFull || r.Code == membership.AlarmRaised && r.Subject == "NOSPACE"
		})...)
	}
	return taken
}

func (e *explainer) serves() bool {
	return e.Quorum.State != membership.ServiceLost && e.Quorum.State != membership.ServiceUnknown
}

func (e *explainer) hasAgent(host string) bool {
	h, _ := e.Inputs.View.HostNamed(host)
	return h.Reachable
}

func (e *explainer) refusesConnections(host string) bool {
	m := e.Inputs.View.VoterOn(host)
	return m != nil && m.Connection == membership.ConnectionRefused
}

func (e *explainer) isSilent(host string) bool {
	return isSilent(e.Quorum, host)
}

// isOff reports whether a host is a silent voter, or in maintenance.
func (e *explainer) isOff(host string) bool {
	return e.isSilent(host) || e.Inputs.DowntimeOf(host) != nil
}

func (e *explainer) isOverdue(host string) bool {
	d := e.Inputs.DowntimeOf(host)
	return d != nil && d.Overdue(e.Inputs.Now)
}

// describeSilence tells of voters with the same error.
func (e *explainer) describeSilence(group []membership.Silence) string {
	var hosts subject
	since := group[0].Since
	for _, s := range group {
		hosts = append(hosts, s.Voter)
		if s.Since.After(since) {
			since = s.Since
		}
	}

	silence := hosts.String() + hosts.choose(" does", " do") + " not answer"
	if !since.IsZero() && since.Before(e.Inputs.Now) {
		silence += " (for " + e.age(since) + ")"
	}
	if why := group[0].Error; why != "" && !slices.ContainsFunc(group, func(s membership.Silence) bool { return s.Error != why }) {
		silence += ": " + why
	}
	silence = e.sentence(silence)

	_, isListed := e.Inputs.View.HostNamed(hosts[0])
	switch {
	case !isListed || !e.Inputs.View.HasAgents():
		return silence
	case e.hasAgent(hosts[0]):
		return silence + hosts.choose(" The host itself is up.", " The hosts themselves are up.")
	case !slices.ContainsFunc(hosts, func(host string) bool { return !e.refusesConnections(host) }):
		return silence + " Suffrage's agent there is silent too. " + hosts.choose("The host refuses connections, so it is on.",
			"The hosts refuse connections, so they are on.")
	}
	return silence + " Suffrage's agent there is silent too, so " + hosts.choose("the host", "the hosts") + " may be off or cut off."
}

// tellCauseOfSilence adds what a silent voter's agent knows: a full disk, a problem of its K3s, or a finding.
func (e *explainer) tellCauseOfSilence(item *Item, voter string) {
	isFull := func(c membership.Caution) bool { return c.Code == membership.DiskFilling && c.Subject == voter }
	for _, c := range take(&e.cautions, isFull) {
		item.tell(e.sentence(c.Summary))
		item.AddSteps(c.Next)
		e.takeSymptomsOfFullDisk(item, []string{voter})
	}

	var found *cause.Finding
	if f := FindOutage(e.Inputs.View, e.findings, voter); f != nil {
		found = new(*f)
		item.tell(f.Summary, f.Evidence)
		take(&e.findings, func(f cause.Finding) bool { return f.Host == voter && f.Cause == found.Cause })
	}

	for _, p := range take(&e.problems, func(p membership.HostProblem) bool { return p.Host == voter }) {
		item.tell(e.sentence(text.Line(p.Text)))
		isInQuorumStep := p.Code == distro.K3sCrashing && found == nil && e.Quorum.Next != "" // see remedy
		if !isInQuorumStep {
			item.AddSteps(printable(p.NextStep()))
		}
	}
}

// describeWaitForQuorum says what Suffrage does while etcd is in trouble, or returns "".
func (e *explainer) describeWaitForQuorum(isPlanned bool) string {
	switch {
	case e.Quorum.State == membership.ServiceReadOnly:
		return "No vote moves until etcd takes writes again."
	case len(e.Quorum.Silent) == 0, e.Decision.Operation != nil, e.Decision.Plan != nil, !e.Inputs.Policy.Distro().MovesVotes:
		return ""
	case !e.serves() && e.Inputs.Policy.Distro().Embedded:
		return "Without a quorum kubectl fails, but pods keep running. Suffrage can change nothing then, and never resets a cluster by itself."
	case !e.serves():
		return "Suffrage can change nothing without a quorum, and never resets a cluster by itself."
	case isPlanned && e.isRollingOut():
		return e.describeRollout()
	case isPlanned:
		return "No vote moves until " + e.Quorum.Silent[0].Voter + " is back."
	}
	return "Suffrage replaces a silent voter only if you have set --replace-silent-after. No vote moves until all voters answer."
}

// adviseQuorum returns the next step for the quorum. While that is safe, the step is in the refusal about a silent voter.
func (e *explainer) adviseQuorum(unplanned []membership.Silence) advice.Text {
	op := e.Decision.Operation
	if p := e.Decision.Plan; p != nil && p.Successor != "" && e.Decision.MayAct() {
		return nil
	}
	isRemoving := op != nil && op.Dead && e.Decision.MayAct() && len(e.Decision.Refusals) == 0
	if isRemoving && e.serves() && len(unplanned) == 1 && unplanned[0].Voter == op.Out {
		return nil
	}

	if e.Quorum.State != membership.ServiceSafe {
		return e.Quorum.NextStep()
	}
	var next advice.Text
	for _, r := range e.Decision.Refusals {
		isUnplanned := slices.ContainsFunc(unplanned, func(s membership.Silence) bool { return s.Voter == r.Subject })
		if isAboutSilence(r) && isUnplanned {
			next = joinSteps(next, r.NextStep())
		}
	}
	return joinSteps(e.Quorum.NextStep(), next)
}

// describeDowntime adds a host's maintenance and its step to an item.
func (e *explainer) describeDowntime(item *Item, d membership.Downtime) {
	refusals := e.takeRefusals([]string{d.Host}, membership.DownOnPurpose)
	item.addCodes(refusals)

	why := "The request came from " + d.By
	if d.Reason != "" {
		why += ": " + d.Reason
	}
	why = strings.TrimSuffix(why, ".") + "." // it begins with a person's name, which stays as it was typed
	next := advice.Textf("when it runs again: %s", d.UpCommand())

	switch left := d.Until.Sub(e.Inputs.Now); {
	case d.Overdue(e.Inputs.Now):
		item.Severity = max(item.Severity, Warning)
		item.tell(e.sentencef("%s is overdue: it should have been back from maintenance %s ago", d.Host, e.age(d.Until)), why)
		if len(refusals) > 0 {
			next = refusals[0].NextStep()
		}
	case e.isRollingOut() && e.Rollout.Current() != nil && e.Rollout.Current().Host == d.Host:
		item.tell(e.sentencef("%s is down for a rollout, and should be back within %s", d.Host, text.EstimateInWords(left)))
		return // the rollout ends that maintenance
	default:
		item.tell(e.sentencef("%s is in maintenance for up to %s more", d.Host, text.EstimateInWords(left)), why)
	}
	item.AddSteps(next)
}

// tellMaintenance tells of the rollout, and of the hosts in maintenance that are no silent voters.
func (e *explainer) tellMaintenance() {
	isRolloutTold := len(e.Quorum.Silent) > 0 && e.isRollingOut() &&
		!slices.ContainsFunc(e.Quorum.Silent, func(s membership.Silence) bool { return !s.OnPurpose || e.isOverdue(s.Voter) })

	for _, d := range e.Inputs.Downtimes() {
		if e.isSilent(d.Host) {
			continue
		}
		item := Item{Severity: Notice, Hosts: []string{d.Host}}
		e.describeDowntime(&item, d)
		switch {
		case e.isRollingOut() && !isRolloutTold:
			item.respond(e.describeRollout())
			isRolloutTold = true
		case e.isVoter(d.Host):
			item.respond("No vote moves until " + d.Host + " is back.")
		}
		e.items = append(e.items, item)
	}

	if r := e.Rollout; r != nil && r.Unfinished(e.Inputs.Now) && !isRolloutTold {
		item := Item{Severity: Notice, Response: e.describeRollout(), isUnderWay: e.isRollingOut()}
		if !e.isRollingOut() {
			item.Severity = Warning
		}
		if r.Why != "" {
			item.addStep(advice.Textf("if it seems stuck, see what it waits for: %s", advice.Run("suffrage rollout status")))
		}
		e.items = append(e.items, item)
	}
}

func (e *explainer) isRollingOut() bool {
	return e.Rollout != nil && e.Rollout.State == rollout.Running
}

func (e *explainer) describeRollout() string {
	r := e.Rollout
	server := "etcd"
	if e.Inputs.Policy.Distro().Embedded {
		server = "K3s"
	}
	work := "runs " + r.Program + " on"
	switch r.Work {
	case rollout.RebootHost:
		work = "reboots"
	case rollout.RestartEtcd:
		work = "restarts " + server + " on"
	case rollout.Defragment:
		work = "defragments etcd on"
	}

	progress := fmt.Sprintf("It has finished %d of %d.", len(r.Hosts)-len(r.Left()), len(r.Hosts))
	switch {
	case !e.isRollingOut():
		return fmt.Sprintf("A rollout that %s the hosts has stopped. %s", work, progress)
	case r.Automatic || r.By == "":
		return fmt.Sprintf("Suffrage %s one host at a time. %s", work, progress)
	}
	return fmt.Sprintf("Suffrage %s one host at a time, as %s has asked. %s", work, r.By, progress)
}
