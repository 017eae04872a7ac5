package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
	"suffrage/membership/quorum"
	"suffrage/membership/rollout"
)

// Facts are what Explain needs to know.
type Facts struct {
	Inputs membership.Inputs
	// The steps of Decision and Quorum are shown as they are. For finished ones, use FinishDecision and Quorum.
	Decision membership.Decision
	Quorum   quorum.Service
	// Rollout is the newest one, or nil.
	Rollout *rollout.Rollout
	// IsPreview is set if the decision is that of a mode which the owner has not chosen yet.
	IsPreview bool
}

// Explanation is a decision in the owner's words.
type Explanation struct {
	// Outage is about the voters that do not answer, and has the next step for the quorum. It is nil if there is nothing to
	// say. It continues the line about the quorum, so it comes first even if it is planned.
	Outage *Item
	// Items are the other things to know, the worst first.
	Items []Item
	Write Write
}

// Find returns the first item that matches, or the zero value.
func (x Explanation) Find(matches func(Item) bool) Item {
	if x.Outage != nil && matches(*x.Outage) {
		return *x.Outage
	}
	if i := slices.IndexFunc(x.Items, matches); i >= 0 {
		return x.Items[i]
	}
	return Item{}
}

// explainer makes the items. Each step takes the refusals, warnings and findings that it tells or makes needless. So
// nothing is told twice, and what no step has taken is told at the end.
type explainer struct {
	Facts
	refusals []membership.Refusal
	cautions []membership.Caution
	problems []membership.HostProblem
	findings []cause.Finding

	write Write
	items []Item
}

// Explain says what is wrong, what Suffrage does about it, and what the owner can do. It tells each trouble once.
func Explain(f Facts) Explanation {
	d := f.Decision
	e := &explainer{Facts: f, refusals: WithoutConsequences(d.Refusals), cautions: d.OwnCautions(),
		problems: slices.Clone(d.K3sProblems), findings: Find(f.Inputs), write: findWrite(f)}

	// A voter that is off explains most other trouble on its host. So the outage takes that host's full disk, K3s problems
	// and findings first. Without a quorum it takes all refusals.
	outage := e.tellOutage()

	// Causes come before their symptoms. A full disk takes the refusals about failing probes, and a problem of K3s takes
	// those about a start that would fail.
	e.tellFullDisks()
	e.tellK3sProblems()

	// These refusals join the item about the returned voter, which the outage or a problem of K3s has made.
	e.takeRefusalsOfReturnedVoters(&outage)

	// Maintenance and a pause are the owner's own choices. They take their refusals before an operation calls those its
	// wait. A silent agent gets an item only if no refusal names its host, so tellVotes must not have taken those yet.
	e.tellMaintenance()
	e.tellSilentAgents()
	e.tellPause()
	e.tellMissingVote()

	// A restart makes a voter look unfit. It takes the refusals about that, and needs the findings that tellVotes takes.
	e.tellRestarts()

	// Slow reads without a cause have the measured time, so no later item may repeat it as the time of a write.
	e.tellSlowReads()

	// All troubles with a known cause are told now. What remains about the voters is why a vote moves, or stays.
	e.tellVotes()

	// Missing samples are news only if none of the above has explained them.
	e.tellMeasuring()

	// The rest is told as it is. A failing probe is left out if an item warns of its host, so it follows the refusals. It
	// precedes the warnings, because a warning about something else must not hide it.
	e.tellRefusals()
	e.tellFailingProbes()
	e.tellWarnings()

	e.complete(&outage)
	for i := range e.items {
		e.complete(&e.items[i])
	}

	slices.SortStableFunc(e.items, func(a, b Item) int { return cmp.Compare(b.Severity, a.Severity) })
	x := Explanation{Items: e.items, Write: e.write}

	// A step without a problem is needless if an item has it too.
	hasSameStep := func(i Item) bool { return len(outage.Steps) > 0 && i.hasStep(outage.Steps[0]) }
	if len(outage.Problem) > 0 || len(outage.Steps) > 0 && !slices.ContainsFunc(x.Items, hasSameStep) {
		x.Outage = &outage
	}
	return x
}

// complete applies the rules that hold for all items.
func (e *explainer) complete(item *Item) {
	e.tellWhatFollowsWait(item)

	// Some steps come from findings, and not from the finished decision. A drastic one is held back, or comes last.
	steps := item.Steps
	item.Steps = nil
	for _, step := range steps {
		item.AddSteps(gate(e.Inputs, step))
	}
	last := take(&item.Steps, func(step advice.Text) bool { return step.Risk() != "" })
	item.Steps = append(item.Steps, last...)
}

func (e *explainer) sentence(clause string) string { return Sentence(e.Inputs.View, clause) }

func (e *explainer) sentencef(format string, values ...any) string {
	return e.sentence(fmt.Sprintf(format, values...))
}

func (e *explainer) age(since time.Time) string { return text.Age(e.Inputs.Now.Sub(since)) }

// takeRefusals takes those with one of the codes about one of the hosts. A rejection stays, because it answers the owner.
func (e *explainer) takeRefusals(hosts []string, codes ...membership.Code) []membership.Refusal {
	return take(&e.refusals, func(r membership.Refusal) bool {
		return r.Kind != membership.Reject && slices.Contains(codes, r.Code) && slices.Contains(hosts, r.Subject)
	})
}

func (e *explainer) takeCautions(codes ...membership.NoteCode) []membership.Caution {
	return take(&e.cautions, func(c membership.Caution) bool { return slices.Contains(codes, c.Code) })
}

// tellFullDisks makes an item of each nearly full disk. The probes fail on such a disk, which needs no words of its own.
func (e *explainer) tellFullDisks() {
	for _, shared := range ShareCautions(e.takeCautions(membership.DiskFilling)) {
		item := Item{Severity: Danger, Hosts: shared.hosts}
		item.tell(e.sentence(shared.First.Summary), shared.Others)
		if e.Decision.Plan == nil && e.Decision.Operation == nil {
			item.respond("Suffrage frees no space, and moves no vote for a full disk by itself.")
		}
		item.AddSteps(shared.First.Next)
		e.takeSymptomsOfFullDisk(&item, shared.hosts)
		e.items = append(e.items, item)
	}
}

func (e *explainer) takeSymptomsOfFullDisk(item *Item, hosts []string) {
	item.addCodes(e.takeRefusals(hosts, membership.ProbeFailing, membership.SamplesMissing))
	take(&e.cautions, func(c membership.Caution) bool {
		return c.Code == membership.DiskProblem && slices.Contains(hosts, c.Subject)
	})
}

func (i *Item) addCodes(refusals []membership.Refusal) {
	for _, r := range refusals {
		if !slices.Contains(i.Codes, r.Code) {
			i.Codes = append(i.Codes, r.Code)
		}
	}
}

// problemsWithOwnStep are the problems of K3s that are never grouped, because each host has a command of its own.
var problemsWithOwnStep = []string{distro.K3sOff, distro.K3sReset, distro.MarkerMissing, membership.VoterReturned,
	distro.UnitDiffers, distro.VariablesIgnored, distro.RestartPending}

func (e *explainer) tellK3sProblems() {
	for _, shared := range shareK3sProblems(e.problems) {
		p := shared.First
		item := Item{Severity: Warning, Hosts: shared.hosts}
		if p.Degrades && p.Code != membership.VoterReturned && slices.ContainsFunc(shared.hosts, e.isVoter) { // one restart would cost a vote
			item.Severity = Danger
		}
		if p.DiscardsData() && shared.Others != "" { // each has commands of its own, and etcd takes one new member at a time
			shared.Others = fmt.Sprintf("The same holds for %s, whose steps follow once %s has joined.", subject(shared.hosts[1:]), p.Host)
		}
		item.tell(e.sentence(text.Line(p.Text)), shared.Others)
		item.AddSteps(printable(p.NextStep()))

		if p.Degrades {
			held := e.takeRefusals(shared.hosts, membership.StartWouldFail, membership.NotQualified)
			if item.addCodes(held); len(held) > 0 {
				item.respond("Until that is repaired, Suffrage does not change the role of " + held[0].Subject + ".")
			}
		}
		e.items = append(e.items, item)
	}
}

// printable cleans a step that an agent has written.
func printable(step advice.Text) advice.Text {
	if step.Has() {
		return step
	}
	return advice.From(text.Line(step.Plain()))
}

func (e *explainer) isVoter(host string) bool {
	return slices.ContainsFunc(e.Inputs.View.Voters(), func(m membership.Member) bool { return m.Host == host })
}

// listSilentAgents returns the hosts with a silent agent of which nothing else tells.
func (e *explainer) listSilentAgents() (hosts []string) {
	for _, h := range e.Inputs.View.Hosts {
		hasRefusal := slices.ContainsFunc(e.refusals, func(r membership.Refusal) bool { return r.Subject == h.Name })
		if !h.Reachable && !hasRefusal && !e.isOff(h.Name) && e.Inputs.View.HasAgents() {
			hosts = append(hosts, h.Name)
		}
	}
	return hosts
}

// tellSilentAgents makes items of those. Without a quorum they are part of the outage, and an operation tells of its own hosts.
func (e *explainer) tellSilentAgents() {
	if LacksQuorum(e.Quorum) {
		return
	}

	var silent []membership.Host
	for _, name := range e.listSilentAgents() {
		if h, _ := e.Inputs.View.HostNamed(name); !e.isBusyWithOperation(name) {
			silent = append(silent, h)
		}
	}

	for _, group := range lists.GroupBy(silent, func(h membership.Host) string { return membership.WithoutAddress(h.Error) }) {
		item, why := Item{Severity: Warning}, group[0].Error
		for _, h := range group {
			item.Hosts = append(item.Hosts, h.Name)
		}
		if len(group) > 1 {
			why = membership.WithoutAddress(why)
		}
		item.tell(e.sentencef("Suffrage's agent on %s does not answer: %s", subject(item.Hosts), why))
		item.addStep(advice.From(advice.Run("systemctl status suffrage-agent").On(strings.Join(item.Hosts, ", "))))
		e.items = append(e.items, item)
	}
}

func (e *explainer) tellPause() {
	if p := e.Inputs.Policy.Paused; p != nil && p.Value {
		item := DescribePause(*p, e.Inputs.Now)
		item.addCodes(e.takeRefusals([]string{""}, membership.Paused))
		e.items = append(e.items, item)
	}
}

// DescribePause says who has paused Suffrage, when and why.
func DescribePause(p membership.Say, now time.Time) Item {
	who := "The pause was set by " + p.By
	if !p.At.IsZero() {
		who += " " + text.Age(now.Sub(p.At)) + " ago"
	}
	if p.Reason != "" {
		who += ": " + p.Reason
	}

	item := Item{Severity: Notice}
	item.tell("Suffrage is paused: no new operation starts.", Sentence(membership.View{}, who))
	item.addStep(advice.Textf("if Suffrage should act again: %s", advice.Run("suffrage resume")))
	return item
}

// tellMeasuring says that samples are missing, unless a restart, a silent voter or a change explains that.
func (e *explainer) tellMeasuring() {
	// No item has taken these, so another message explains why those voters look unfit. More samples would not end that trouble.
	take(&e.refusals, func(r membership.Refusal) bool {
		if !e.isVoter(r.Subject) {
			return false
		}
		waitsForSamples := r.Code == membership.SamplesMissing && r.Kind == membership.Hold
		return r.Code == membership.NotHeld || waitsForSamples && e.verdictOf(r.Subject).Status == fitness.Unfit
	})

	waits := take(&e.refusals, func(r membership.Refusal) bool {
		return r.Code == membership.SamplesMissing && r.Kind == membership.Hold && e.isVoter(r.Subject)
	})
	hasRestarted := slices.ContainsFunc(e.Decision.Verdicts, func(v fitness.Verdict) bool {
		return e.isVoter(v.Host) && (HasRestarted(v) || e.findEarlierSlowDisk(v.Host) != nil)
	})
	isExplained := hasRestarted || len(e.Quorum.Silent) > 0 || e.Decision.Operation != nil || e.isRollingOut()
	if len(waits) == 0 || isExplained {
		return
	}

	item, missing := Item{Severity: Notice}, 0
	for _, r := range waits {
		item.Hosts = append(item.Hosts, r.Subject)
		for _, figure := range r.Figures {
			missing = max(missing, fitness.WindowSize-figure.Count)
		}
	}
	item.addCodes(waits)

	needs := ""
	if missing > 0 {
		needs = ", and needs at least " + text.EstimateInWords(time.Duration(missing)*e.Inputs.Policy.Period.Std()) + " more"
	}
	item.respond(e.sentencef("Suffrage is still measuring %s%s", subject(item.Hosts), needs), "Until then it moves no vote.")
	e.items = append(e.items, item)
}

// dangerCodes are the refusals that mean a danger to the quorum or the data.
var dangerCodes = []membership.Code{
	membership.DataDiffers, membership.AlarmRaised, membership.DatabaseFull, membership.IdentityMismatch, membership.ManyClusters,
	membership.ClusterReplaced, membership.UnstartedMember, membership.StaleRemoval, membership.PairUnreachable, membership.NoLeader,
	membership.BelowMinimum, membership.MembershipChanged, membership.NodeDeleted,
}

func severityOf(r membership.Refusal) Severity {
	switch {
	case slices.Contains(dangerCodes, r.Code) && r.WaitingVoter == "" && r.Kind != membership.Reject:
		return Danger
	case r.Kind == membership.Hold && !r.NextStep().Has():
		return Notice
	}
	return Warning
}

// summaryOf falls back to the detail, because a refusal that was read from JSON has no summary.
func summaryOf(r membership.Refusal) string { return cmp.Or(r.Summary, r.Detail) }

// tellRefusals makes an item of each refusal that is left.
func (e *explainer) tellRefusals() {
	for i, shared := range shareRefusals(e.refusals) {
		r := shared.First
		item := Item{Severity: severityOf(r), Hosts: shared.hosts, Codes: []membership.Code{r.Code}}
		item.tell(e.sentence(summaryOf(r)), shared.Others)
		if i == 0 && e.Decision.Operation == nil && r.Code != membership.BelowMinimum {
			item.respond("Meanwhile Suffrage moves no vote.")
		}

		if r.Code == membership.MembershipUnknown && r.NextStep().Has("suffrage", "status") { // the reader is there already
			r.SetNext(advice.From("see docs/reference/refusals.md#membership-unknown"))
		}
		item.addStepsOf(r)
		e.items = append(e.items, item)
	}
}

// tellWhatFollowsWait ends the response of an item whose step is to wait.
func (e *explainer) tellWhatFollowsWait(item *Item) {
	needsOwner := func(r membership.Refusal) bool {
		return r.Kind == membership.Owner && !r.IsLongWait || r.Code == membership.Pinned
	}
	switch {
	case !item.waits:
	case slices.ContainsFunc(WithoutConsequences(e.Decision.Refusals), needsOwner):
		item.respond("Once that is over, the other trouble still has to be solved.")
	case e.Decision.Operation != nil:
		item.respond("Once that is over, the change goes on.")
	default:
		item.respond(cmp.Or(item.afterWait, "Once that is over, Suffrage goes on by itself."))
	}
}

// FindFailingProbe returns a reading that a host cannot take, or nil. The pings to a silent agent do not count.
func FindFailingProbe(in membership.Inputs, host string) *fitness.Reading {
	for i, r := range in.Readings {
		if r.Host != host || !r.Signal.Gates() || !r.HasBrokenProbe() {
			continue
		}
		if peer, isListed := in.View.HostNamed(r.Peer); !isListed || peer.Reachable {
			return &in.Readings[i]
		}
	}
	return nil
}

// tellFailingProbes names the hosts whose failing probe no refusal has mentioned, because no change needs them now.
func (e *explainer) tellFailingProbes() {
	if !e.serves() {
		return
	}

	var failing []fitness.Reading
	for _, h := range e.Inputs.View.Hosts {
		isTold := e.isOff(h.Name) || slices.ContainsFunc(e.items, func(item Item) bool {
			return item.Severity >= Warning && slices.Contains(item.Hosts, h.Name)
		})
		isInOperation := e.Inputs.Open != nil && slices.Contains(e.Inputs.Open.About(), h.Name)
		if r := FindFailingProbe(e.Inputs, h.Name); r != nil && h.Reachable && !isTold && !isInOperation {
			failing = append(failing, *r)
		}
	}

	for _, group := range lists.GroupBy(failing, func(r fitness.Reading) string { return r.Note }) {
		item := Item{Severity: Warning}
		for _, r := range group {
			item.Hosts = append(item.Hosts, r.Host)
		}
		item.tell(e.sentencef("%s cannot be measured, because a %s", subject(item.Hosts), text.Line(group[0].Note)))
		item.addStep(advice.Textf("find the cause: %s", advice.Run("suffrage explain %s", item.Hosts[0])))
		e.items = append(e.items, item)
	}
}

// tellWarnings makes an item of each warning that is left.
func (e *explainer) tellWarnings() {
	for _, shared := range ShareCautions(e.cautions) {
		c := shared.First
		item := DescribeCaution(e.Inputs.View, c)
		if c.Subject != "" {
			item.Hosts = strings.Split(strings.Join(shared.hosts, ","), ",")
		}
		if isAgentless := !e.Inputs.View.HasAgents(); isAgentless && c.Summary == "" { // the owner has chosen that
			item.Severity = Notice
		}
		item.tell(shared.Others)
		e.items = append(e.items, item)
	}
}

// DescribeCaution makes an item of a warning.
func DescribeCaution(v membership.View, c membership.Caution) Item {
	item := Item{Severity: Warning}
	switch {
	case c.Code == membership.DatabaseFilling:
		item.Severity = Danger
	case c.IsPassing, c.Code == membership.MemoryAccepted, c.Code == membership.K3sUntested, slices.Contains(moveNotes, c.Code):
		item.Severity = Notice
	}

	if c.Summary != "" {
		item.tell(Sentence(v, c.Summary))
		item.AddSteps(c.Next)
	} else if len(c.Text) > 0 { // it may end with a command, so it gets no full stop
		item.Problem = slices.Clone(c.Text)
		item.Problem[0].Words = Capitalize(v, c.Text[0].Words)
	}
	return item
}
