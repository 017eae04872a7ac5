package view

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// Answer is what the owner reads first. All views show it, and add no judgement of their own.
//
// A view shows, in this order:
//
//  1. the Headline, in the colour of Severity;
//  2. each of the Items: its Problem, its Response, and then its Steps, of which each gets a line;
//  3. the Closing, if there is one;
//  4. the hosts, each with its verdict from Verdicts, and the Mode.
//
// The items have every trouble: silent voters, K3s, verdicts, refusals, warnings, the plan, the operation, the leader, a
// pause, a rollout, the controller, backups, the CA and the virtual IP. So a view shows none of those again on its first
// screen. It shows no other time of a write than Write, and leaves that out too if Write.IsTold.
type Answer struct {
	// Headline says whether the cluster is safe. It is the first line of status. It begins with the title of Health.
	Headline string
	Health   fleet.Health
	// Severity is the worst of the health and the items. So it is not Fine above an unfit voter.
	Severity diagnosis.Severity
	// Items are sorted, the worst first. Exception: what explains the headline comes first, even if it is planned.
	Items []diagnosis.Item
	// Closing says that the owner need not do anything. It is empty unless that is so.
	Closing string
	Write   diagnosis.Write
	// Verdicts are by host.
	Verdicts map[string]HostVerdict
	// Mode says in sentences what Suffrage may do, and where its controller runs.
	Mode string
}

// HostVerdict is the state of a host, as all views show it.
type HostVerdict struct {
	// Word is a verdict, or "down", "crashing", "no-k3s", "in maintenance", "starting", "restarted" or "measuring".
	Word     string
	Severity diagnosis.Severity
	// Why has a few words, such as "slow link, for over 15 min". It may be empty.
	Why string
}

// NewAnswer answers the owner's four questions: is my cluster safe, what is wrong, what does Suffrage do about it, and what do I
// type. It does no I/O. It tells of the CA and of the virtual IP only if the state has them.
func NewAnswer(l fleet.State) Answer { return newAnswer(l, nil, nil) }

// newAnswer is NewAnswer with items that only this host knows. The urgent ones come before others of their severity.
func newAnswer(l fleet.State, urgent, local []diagnosis.Item) Answer {
	quorum := quorumOf(l)
	x := diagnosis.Explain(diagnosis.Facts{Inputs: l.Inputs, Decision: l.Decision, Quorum: quorum, Rollout: l.Rollout})
	a := Answer{Health: l.Health(), Write: x.Write, Verdicts: map[string]HostVerdict{}, Mode: describeMode(l)}

	a.Headline = describeQuorum(l, quorum)
	if o := l.OtherCluster; o != nil { // the line about this cluster follows as an item
		other := diagnosis.Item{Severity: diagnosis.Danger}
		other.AddSteps(diagnosis.Finish(l.Inputs, o.NextStep()))
		a.Items = []diagnosis.Item{other, {Severity: severityOf(a.Health.Own), Problem: advice.From(a.Headline)}}
		a.Headline = healthLabel(a.Health) + o.Text
	}

	rest := slices.Concat(urgent, controllerItems(a.Health), x.Items, fleetItems(l, quorum), local)
	if isReplaced := l.OtherCluster != nil && l.OtherCluster.Newer; isReplaced { // no repair helps before the owner has chosen a cluster
		rest = slices.Concat(urgent, backupItemsOf(l.Inputs))
	} else if x.Outage != nil {
		a.Items = append(a.Items, *x.Outage)
	}
	slices.SortStableFunc(rest, func(a, b diagnosis.Item) int { return cmp.Compare(b.Severity, a.Severity) })
	a.Items = asRoot(append(a.Items, rest...))

	a.Severity = severityOf(a.Health.State)
	for _, item := range a.Items {
		a.Severity = max(a.Severity, item.Severity)
	}
	for _, h := range l.Inputs.View.Hosts {
		a.Verdicts[h.Name] = judgeHost(l, quorum, h)
	}
	for _, c := range l.Decision.Cautions { // no verdict looks at free space
		if verdict, isHost := a.Verdicts[c.Subject]; isHost && c.Code == membership.DiskFilling && verdict.Severity < diagnosis.Danger {
			verdict.Why = "its disk lacks space"
			a.Verdicts[c.Subject] = verdict
		}
	}

	if a.Closing = closingOf(a, l.Decision); a.Closing == "" {
		for i, item := range a.Items {
			a.Items[i] = item.Reassured()
		}
	}
	return a
}

// quorumOf is the state of the quorum, with the next step for this host.
func quorumOf(l fleet.State) quorum.Service {
	quorum := l.Quorum()
	if l.Authority != nil && l.Authority.Outdated {
		quorum.SetNext(leaveAdvice)
	}
	return quorum
}

func severityOf(state fleet.HealthState) diagnosis.Severity {
	switch state {
	case fleet.HealthOK:
		return diagnosis.Fine
	case fleet.HealthDegraded, fleet.HealthNoController, fleet.HealthAtRisk:
		return diagnosis.Warning
	}
	return diagnosis.Danger
}

// describeQuorum returns the line that scripts read. Its words never change.
func describeQuorum(l fleet.State, quorum quorum.Service) string {
	v, d := l.Inputs.View, l.Decision
	line := healthLabel(l.Health().WithoutOtherCluster()) + quorum.Line()
	for _, h := range v.Hosts {
		if v.Role(h.Name) == "leader" && quorum.State != membership.ServiceLost {
			line += "; " + h.Name + " leads"
		}
	}

	hasTarget := v.HasAgents() && d.Mode != membership.UnknownMode
	if target := l.Inputs.Policy.Target; hasTarget && d.Voters > 0 && d.Voters != target {
		line += fmt.Sprintf("; target: %d voters", target)
	}
	return line
}

// healthLabel begins a line with a verdict. Trouble is in capitals.
func healthLabel(h fleet.Health) string {
	if h.State == fleet.HealthOK {
		return strings.ToLower(h.Title()) + ": "
	}
	return strings.ToUpper(h.Title()) + ": "
}

func newItem[S advice.Step](severity diagnosis.Severity, problem string, next S) diagnosis.Item {
	item := diagnosis.Item{Severity: severity, Problem: advice.From(problem)}
	item.AddSteps(advice.From(next))
	return item
}

func controllerItems(h fleet.Health) []diagnosis.Item {
	if !h.NoController {
		return nil
	}
	return []diagnosis.Item{newItem(diagnosis.Warning, "No controller runs, so neither a vote nor the leader moves.", fleet.StartControllers)}
}

// backupItemsOf does not say that there is no backup while a voter's agent has only just fallen silent. Only the sender knows of one.
func backupItemsOf(in membership.Inputs) []diagnosis.Item {
	mayHaveSent := slices.ContainsFunc(in.View.Hosts, func(h membership.Host) bool {
		return !h.Reachable && in.View.Role(h.Name) != "standby" && diagnosis.JudgeSilence(in, h.Name).Age < in.Policy.Window()
	})
	backups := BackupsOf(in.View.Hosts)
	for i := range backups {
		backups[i].expected = backups[i].expected && !mayHaveSent
	}
	return backupItems(backups, in.Now)
}

// fleetItems are about what no decision looks at.
func fleetItems(l fleet.State, quorum quorum.Service) []diagnosis.Item {
	v := l.Inputs.View
	items := backupItemsOf(l.Inputs)
	if a := l.Address; a != nil && (a.Host == "" || a.Silent) {
		items = append(items, newItem(diagnosis.Warning, diagnosis.Sentence(v, a.String()),
			advice.Textf("on each host that may have it: %s", advice.Run("journalctl -u suffrage-address").There())))
	}
	for _, c := range slices.Concat(restoreClaimCautions(l), authorityCautions(l, quorum)) {
		items = append(items, diagnosis.DescribeCaution(v, c))
	}
	return append(items, warningItems(v, slices.Concat(peerCertificateWarnings(v), endpointWarnings(v), annotationWarnings(v)))...)
}

// restoreClaimCautions tell of a restore that no voter knows of.
func restoreClaimCautions(l fleet.State) []membership.Caution {
	claim := l.RestoreClaim
	if claim == nil {
		return nil
	}
	summary := fmt.Sprintf("%s says that it has replaced this cluster by a restore at %s, but no voter confirms that, so it blocks nothing",
		claim.Host, text.UTCMinute(claim.At))
	next := advice.Textf("if that was a rehearsal, or nobody has restored a backup there: %s",
		advice.Sudo("suffrage host remove %s", claim.Host))
	return []membership.Caution{newCaution("restore-claimed", summary, next)}
}

// warningItems makes items of warnings that are known only as text.
func warningItems(v membership.View, warnings []string) (items []diagnosis.Item) {
	for _, w := range warnings {
		items = append(items, diagnosis.DescribeCaution(v, membership.Caution{Text: advice.From(w)}))
	}
	return items
}

// asRoot puts sudo before the commands that read this host's key or the system's log.
func asRoot(items []diagnosis.Item) []diagnosis.Item {
	raise := func(c advice.Command) advice.Command {
		if c.User == "" && (c.Is("suffrage") || c.Is("journalctl")) {
			return c.As(advice.Root)
		}
		return c
	}
	for i, item := range items {
		items[i].Problem, items[i].Steps = item.Problem.MapCommands(raise), nil
		for _, step := range item.Steps {
			items[i].Steps = append(items[i].Steps, step.MapCommands(raise))
		}
	}
	return items
}

const probeFails = "a probe fails"

// closingOf reassures the owner only if nothing on the screen needs a step, or tells of a loss.
func closingOf(a Answer, d membership.Decision) string {
	hasFailingProbe := slices.ContainsFunc(slices.Collect(maps.Values(a.Verdicts)), func(v HostVerdict) bool { return v.Why == probeFails })
	switch {
	case a.Severity == diagnosis.Danger, hasFailingProbe, slices.ContainsFunc(a.Items, diagnosis.Item.NeedsOwner):
		return ""
	case len(a.Items) > 0:
		return "You need not do anything."
	case a.Health.State != fleet.HealthOK:
		return ""
	case d.FitVoters < d.Voters:
		return "Suffrage moves no vote, and knows of nothing that you should do."
	}
	return "Nothing needs doing."
}

// judgeHost keeps calm words for what is planned, and for what passes by itself.
func judgeHost(l fleet.State, service quorum.Service, h membership.Host) HostVerdict {
	row, now := NewHostStatus(l, service, h), l.Inputs.Now
	silence := membership.Silence{}
	if i := slices.IndexFunc(service.Silent, func(s membership.Silence) bool { return s.Voter == h.Name }); i >= 0 {
		silence = service.Silent[i]
	}
	hasFailingProbe := diagnosis.FindFailingProbe(l.Inputs, h.Name) != nil

	switch v := row.Verdict; {
	case l.Inputs.DowntimeOf(h.Name) != nil:
		return HostVerdict{"in maintenance", diagnosis.Notice, ""}
	case silence.Planned:
		return HostVerdict{"starting", diagnosis.Notice, ""}
	case row.State == quorum.Down, row.State == fleet.Crashing, row.State == fleet.NoK3s:
		return HostVerdict{row.State, diagnosis.Danger, ""}
	case !l.Inputs.View.HasAgents():
		return HostVerdict{row.State, diagnosis.Notice, ""}
	case !h.Reachable:
		return HostVerdict{fitness.StatusUnknown.String(), diagnosis.Warning, "Suffrage's agent is silent"}
	case row.State == fitness.StatusUnknown.String() && hasFailingProbe:
		return HostVerdict{row.State, diagnosis.Warning, probeFails}
	case row.State != v.Status.String(): // nobody can say who votes
		return HostVerdict{row.State, diagnosis.Notice, ""}
	case v.Status == fitness.StatusUnknown:
		return HostVerdict{"measuring", diagnosis.Notice, ""}
	case diagnosis.HasRestarted(v):
		return HostVerdict{"restarted", diagnosis.Notice, ""}
	case v.Status == fitness.Fit:
		return HostVerdict{row.State, diagnosis.Fine, ""}
	}

	// Marginal is yellow and unfit is red in each role, as in the report and the dashboards.
	verdict := HostVerdict{row.State, diagnosis.Warning, diagnosis.BriefIn(l.Inputs, row.Verdict)}
	if row.Verdict.Status == fitness.Unfit {
		verdict.Severity = diagnosis.Danger
	}
	if since := row.Verdict.Since; row.Verdict.Status == fitness.Unfit && !since.IsZero() && since.Before(now) {
		over := ""
		if row.Verdict.Whole { // the samples reach no further back
			over = "over "
		}
		verdict.Why += ", for " + over + text.Age(now.Sub(since))
	}
	return verdict
}

// modeEffects say what each mode means for the votes.
var modeEffects = map[string]string{
	membership.DryRun:      "The mode is dry-run, so no vote moves.",
	membership.LeadOnly:    "The mode is lead, so only the leader moves.",
	membership.Active:      "The mode is active.",
	membership.UnknownMode: "The mode cannot be read.",
}

func describeMode(l fleet.State) string {
	d := l.Decision
	mode := cmp.Or(modeEffects[d.Mode], "The mode is "+d.Mode+".")
	switch {
	case !d.Permitted || d.Mode == membership.Active || diagnosis.IsOperationOver(l.Inputs):
	case d.Operation != nil && !d.Operation.Permitted():
		mode = "The mode is " + d.Mode + ", so no vote moves once this change has ended."
	case l.Inputs.Request == nil && (d.Operation == nil || d.Operation.ReplacedVoter() != ""):
		mode = "The mode is " + d.Mode + ", so no vote moves once the silent voter's replacement has ended."
	default:
		mode = "The mode is " + d.Mode + ", so only the change that you confirmed is made."
	}

	if p := l.Inputs.Policy; p.ReplacesSilent() {
		replaces := "It replaces"
		if d.Mode != membership.Active {
			replaces = "Mode active would replace"
		}
		mode += " " + replaces + " a voter that is silent for " + text.EstimateInWords(p.ReplaceSilentAfter.Std()) + "."
	}

	switch {
	case l.Controller != nil:
		return mode + " The controller runs on " + l.Controller.Host + "."
	case l.LacksController(), l.ControllerNote == "", d.Mode == membership.UnknownMode:
		return mode
	}
	return mode + " Who controls the fleet is unknown: " + l.ControllerNote + "."
}

// Print writes the headline and the paragraphs, and ends with a blank line.
func (a Answer) Print(w io.Writer) {
	fmt.Fprintln(w, wrapOn(w, a.Headline, ""))
	if len(a.Items) == 0 || len(a.Items[0].Text()) > 0 { // a step alone belongs to the headline
		fmt.Fprintln(w)
	}
	printItems(w, a.Items)
	if a.Closing != "" {
		fmt.Fprintf(w, "%s\n\n", a.Closing)
	}
}

// printItems ends each item with a blank line.
func printItems(w io.Writer, items []diagnosis.Item) {
	for _, item := range items {
		printItem(w, item)
		fmt.Fprintln(w)
	}
}

func printItem(w io.Writer, item diagnosis.Item) {
	switch problem := item.Problem.String(); {
	case strings.Contains(problem, "\n"): // its later lines are commands
		fmt.Fprintln(w, text.Fold(widthOf(w), problem))
	case problem != "":
		fmt.Fprintln(w, wrapOn(w, problem, ""))
	}
	if item.Response != "" {
		fmt.Fprintln(w, wrapOn(w, item.Response, ""))
	}
	for _, step := range item.Steps {
		fmt.Fprintln(w, text.Fold(widthOf(w), "  → "+text.Line(step.String())))
	}
}
