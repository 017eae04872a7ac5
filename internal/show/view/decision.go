package view

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
)

// PrintPlan writes the answer, and below it the decision with its codes and steps.
func PrintPlan(w io.Writer, l fleet.State, now time.Time) {
	NewAnswer(l).Print(w)
	fmt.Fprintln(w, "In detail:")
	PrintDecision(w, l.Decision, now)
}

// PrintDecision writes a decision with its codes, figures, steps and candidates. It leaves the warnings to the answer.
func PrintDecision(w io.Writer, d membership.Decision, now time.Time) {
	PrintHeadline(w, d, now)
	printLeaderMove(w, d, now)
	if d.Plan != nil {
		printPlan(w, d)
	}
}

// printOthers writes the sentence about the other hosts with the same problem, if there is one.
func printOthers(w io.Writer, others, indent string) {
	if others != "" {
		fmt.Fprintln(w, wrapOn(w, others, indent))
	}
}

// printPlan writes the steps and candidates of a decision that has a plan.
func printPlan(w io.Writer, d membership.Decision) {
	if d.MayAct() {
		fmt.Fprintln(w, "\nsteps:")
	} else {
		fmt.Fprintf(w, "\nsteps (%s: none is taken):\n", d.Mode)
	}
	printStepsAndNotes(w, d.Plan)
	switch {
	case len(d.Plan.Ranked) == 0:
		return
	case d.Plan.Change() == membership.Shrink:
		fmt.Fprintln(w, "\nvoters that may lose their vote, in this order:")
	default:
		fmt.Fprintln(w, "\ncandidates, best first:")
	}
	for _, r := range d.Plan.Ranked {
		fmt.Fprintln(w, wrapOn(w, r, "  "))
	}
}

// PrintHeadline writes the decision and its refusals.
func PrintHeadline(w io.Writer, d membership.Decision, now time.Time) {
	refusals := diagnosis.WithoutConsequences(d.Refusals)
	switch d.Kind {
	case membership.Steady:
		fmt.Fprintf(w, "steady%s: %s\n", sinceIfKnown(" ", d.Since, now, ""), d.SteadyText())
	case membership.Planned:
		fmt.Fprintf(w, "%s %s%s, because\n%s\n", tense(d.MayAct()), d.Plan, sinceIfKnown(" (", d.Since, now, ")"),
			wrapOn(w, d.Plan.Reason().String(), "  "))
	case membership.StepNext:
		op := d.Operation
		what := OperationProgress(d)
		fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("%s (operation %s, begun %s) %s: %s", op.Title(), op.ID, Ago(op.Begun, now), what, d.Step), ""))
		if op.TurnedBack != "" {
			fmt.Fprintln(w, wrapOn(w, "because "+renderStored(op.TurnedBack), "  "))
		}
		for _, s := range op.Steps { // who only looks does not know how the newest act ended
			if s.Ended.IsZero() && s.Note != "" {
				fmt.Fprintln(w, wrapOn(w, "last obstacle: "+s.Note, "  "))
			}
		}
	default:
		what := "waiting"
		if slices.ContainsFunc(refusals, func(r membership.Refusal) bool { return r.Kind == membership.Owner }) {
			what = "waiting for you"
		}
		fmt.Fprintf(w, "%s%s:\n", what, sinceIfKnown(" (", d.Since, now, ")"))
	}
	PrintRefusals(w, refusals, now)
	printPlacement(w, d)
}

// WaitingSwaps has a line for each unfit voter whose swap waits for a voter that is off.
func WaitingSwaps(d membership.Decision) (lines []string) {
	off := diagnosis.OffVoters(d.Refusals)
	for _, host := range diagnosis.WaitingVoters(d.Refusals) {
		if v := VerdictOf(d, host); len(v.Reasons) > 0 {
			lines = append(lines, fmt.Sprintf("the swap of %s waits for %s; %[1]s is %[3]s", host, ListHosts(off), v))
		}
	}
	return lines
}

// OperationProgress says what happens to the open operation of a decision that has a step.
func OperationProgress(d membership.Decision) string {
	switch {
	case !d.MayAct():
		return "is held by mode " + d.Mode + ", before"
	case d.Operation.TurnedBack != "":
		return "is being undone"
	}
	return "goes on"
}

// printLeaderMove says whether another voter should lead, and why it does not yet.
func printLeaderMove(w io.Writer, d membership.Decision, now time.Time) {
	switch l := d.Leadership; {
	case l == nil:
	case l.Move != nil:
		line := fmt.Sprintf("%s move the leader from %s to %s", tense(d.Mode != membership.DryRun), l.Move.From, l.Move.To)
		if !showsGain(d) { // the reason has write times of another kind
			line += ", because " + l.Move.Why
		}
		fmt.Fprintln(w, wrapOn(w, line, ""))
	case len(l.Refusals) > 0:
		printLeaderRefusals(w, d, now)
	}
}

// printLeaderRefusals says why the leader stays. It only names the refusals that the decision has too.
func printLeaderRefusals(w io.Writer, d membership.Decision, now time.Time) {
	var codes []string
	var own []membership.Refusal
	for _, r := range diagnosis.WithoutConsequences(d.Leadership.Refusals) {
		isTold := slices.ContainsFunc(d.Refusals, func(o membership.Refusal) bool { return o.Code == r.Code && o.Subject == r.Subject })
		if !isTold {
			own = append(own, r)
		} else if !slices.Contains(codes, string(r.Code)) {
			codes = append(codes, string(r.Code))
		}
	}

	line := "another voter would be faster, but the leader stays"
	if len(codes) > 0 {
		line += " (" + strings.Join(codes, ", ") + ")"
	}
	if len(own) > 0 {
		line += ":"
	}
	fmt.Fprintln(w, wrapOn(w, line, ""))
	PrintRefusals(w, own, now)
}

// tense comes before a planned change. acts is whether the controller will make it.
func tense(acts bool) string {
	if acts {
		return "about to"
	}
	return "would"
}

// ShareWarnings returns a decision's warnings. Hosts with the same problem share one.
func ShareWarnings(d membership.Decision) (out []diagnosis.Shared[advice.Text]) {
	for _, shared := range diagnosis.ShareCautions(d.Cautions) {
		out = append(out, diagnosis.Shared[advice.Text]{First: shared.First.Text, Others: shared.Others})
	}
	return out
}

// sinceIfKnown says since when something is so, where that is known: a command that
// looks once has not seen what was before, and "for 0 s" would be wrong.
func sinceIfKnown(before string, since, now time.Time, after string) string {
	if since.IsZero() || !since.Before(now) {
		return ""
	}
	return before + formatSince(since, now) + after
}

// PrintRefusals writes each cause once, with its next step.
func PrintRefusals(w io.Writer, refusals []membership.Refusal, now time.Time) {
	for _, shared := range diagnosis.ShareRefusals(refusals) {
		r := shared.First
		fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("%s [%s%s]", r, r.Kind, sinceIfKnown(", ", r.Since, now, "")), "  "))
		fmt.Fprintln(w, wrapOn(w, "→ "+r.NextStep().String(), "    "))
		printOthers(w, shared.Others, "    ")
	}
}

// PrintSteps writes a plan with its reason and steps.
func PrintSteps(w io.Writer, p *membership.Plan) {
	fmt.Fprintf(w, "%s, because\n%s\n\nsteps:\n", p, Wrap(p.Reason().String(), "  "))
	printStepsAndNotes(w, p)
	fmt.Fprintln(w)
}

func printStepsAndNotes(w io.Writer, p *membership.Plan) {
	for _, s := range p.Steps {
		fmt.Fprintf(w, "%2d  %s\n", s.Number, strings.TrimLeft(wrapOn(w, s.Text, "    "), " "))
	}
	for _, note := range p.Notes {
		fmt.Fprintf(w, "\n%s\n", wrapOn(w, note, ""))
	}
}

// Summary is a decision on one line.
func Summary(d membership.Decision) string {
	switch d.Kind {
	case membership.Steady:
		return "steady"
	case membership.Planned:
		return tense(d.MayAct()) + " " + d.Plan.String() + ": " + d.Plan.Reason().String()
	case membership.StepNext:
		return d.Operation.Title() + ": " + d.Step.String()
	}
	parts := make([]string, len(d.Refusals))
	for i, r := range d.Refusals {
		parts[i] = string(r.Code)
		if r.Subject != "" {
			parts[i] += "(" + r.Subject + ")"
		}
	}
	return "refused: " + strings.Join(parts, " ")
}

// PrintActivePreview decides as mode active would, and lists the hosts that are not ready for it. laterPods are
// the lines of fleet.Client.StayingPods for the swaps that follow the plan.
func PrintActivePreview(w io.Writer, in membership.Inputs, placement membership.Placement, laterPods ...string) {
	present := in
	in.Policy.Mode, in.Policy.Placement = membership.Active, cmp.Or(placement, in.Policy.Placement, membership.PlaceByLimits)
	d := diagnosis.FinishDecision(present, membership.Decide(in))
	fmt.Fprintf(w, "In mode active, with placement %s:\n\n", in.Policy.Placement)
	printPreviewItems(w, present, in, d)
	printOtherPlacement(w, in, d)
	if in.Policy.Drain && in.Policy.Distro().Embedded {
		fmt.Fprintf(w, "Suffrage evicts a server's pods before it loses its vote or steps down.\nTo leave them running: %s\n\n",
			advice.Run("suffrage mode active --drain=false"))
	}
	if len(laterPods) > 0 {
		fmt.Fprintln(w, "In later swaps these pods keep running on their host, but none can restart\nuntil its K3s is back:")
		for _, line := range laterPods {
			fmt.Fprintln(w, wrapOn(w, line, "  "))
		}
		fmt.Fprintln(w)
	}
	if in.Policy.Distro().Embedded {
		fmt.Fprint(w, "A kubeconfig that points to one server stops working when that server loses its\nvote. Use an address that lasts: docs/7-background/k3s.md#an-address-for-kubectl\n\n")
	}
	if missing := membership.Unarmed(in); len(missing) > 0 {
		fmt.Fprintln(w, "These hosts cannot be changed yet:")
		PrintRefusals(w, missing, in.Now)
		fmt.Fprintln(w)
	}
}

// printPreviewItems writes the parts of the answer that follow from a decision which is not in force yet.
func printPreviewItems(w io.Writer, present, in membership.Inputs, d membership.Decision) {
	quorum := fleet.State{Inputs: present}.Quorum() // its commands have to work before the mode changes
	x := diagnosis.Explain(diagnosis.Facts{Inputs: in, Decision: d, Quorum: quorum, IsPreview: true})
	if x.Outage != nil {
		x.Items = slices.Insert(x.Items, 0, *x.Outage)
	}
	if printItems(w, asRoot(x.Items)); len(x.Items) == 0 {
		fmt.Fprint(w, "Nothing needs doing, so no vote would move now.\n\n")
	}
	if question := diagnosis.AskAboutMachines(in); question != nil && !showsCommand(x.Items, membership.SeparateMachinesCommand.Args...) {
		printItems(w, []diagnosis.Item{*question})
	}
}

// PrintDryRunTimes says how long the fleet has run each of its present versions in dry-run.
func PrintDryRunTimes(w io.Writer, v membership.View, watched map[string]time.Duration) {
	var rows [][]string
	for _, name := range RunningVersions(v, "suffrage", "etcd", membership.K3s) {
		phrase := "none recorded"
		switch d := watched[name]; {
		case d >= 48*time.Hour:
			phrase = text.HoursOrDays(d)
		case d >= time.Hour:
			phrase = text.Elapsed(d.Seconds())
		case d > 0:
			phrase = text.Estimate(d)
		}
		rows = append(rows, []string{"  " + name, phrase})
	}
	fmt.Fprintf(w, "Time in dry-run with the present versions (recorded every %s):\n", text.Estimate(DryRunSaveInterval))
	Table(w, rows)
}

// PrintDeadVoter shows what is known of a dead voter, and what there is without it.
func PrintDeadVoter(w io.Writer, in membership.Inputs, q membership.Request) {
	var stay []string
	for _, m := range in.View.Voters() {
		if m.ID == q.Member {
			fmt.Fprintf(w, "%s: member %s at %s\n  does not answer: %s\n", q.Dead, m.ID, strings.Join(m.PeerURLs, ", "), m.Error)
			continue
		}
		stay = append(stay, m.Label())
	}
	if since := silentSince(in, q.Dead); !since.IsZero() {
		fmt.Fprintf(w, "  since %s, %s, as the controllers saw it\n", Timestamp(since), Ago(since, in.Now))
	}
	slices.Sort(stay)
	n := len(stay)
	fmt.Fprintf(w, "%s stay, and all of them answer: %d voters, %d of them are a quorum\nvoters that can still be lost: %d now, %d afterwards\n\n",
		strings.Join(stay, ", "), n, membership.Quorum(n), membership.Tolerance(n+1, n), membership.Tolerance(n, n))
}

// silentSince is since when the decisions say that a host does not answer; one
// look cannot tell.
func silentSince(in membership.Inputs, host string) (since time.Time) {
	if in.Previous == nil {
		return since
	}
	for _, r := range in.Previous.Refusals {
		about := r.Subject == host && (r.Code == membership.VoterNotResponding || r.Code == membership.VoterDown)
		if about && (since.IsZero() || r.Since.Before(since)) {
			since = r.Since
		}
	}
	return since
}

// PrintAfterRemoval writes the next steps after the removal of a dead voter.
func PrintAfterRemoval(w io.Writer, op membership.Operation, in membership.Inputs) {
	p := in.Policy
	n, target := len(op.MembersAfter), p.Target
	if n < target {
		grow := advice.Run("suffrage target %d", max(target, 3)).String()
		if op.Permitted() && p.Mode != membership.Active {
			grow += " --any-mode"
		}
		fmt.Fprintf(w, "\n%d voters of %d are left. To give another host a vote:\n  %s\n", n, target, grow)
	}
	back := "If %s comes back, its etcd stops, because it was removed. To let the host vote again, move its datastore aside there (datastore-present)."
	if _, isListed := in.View.HostNamed(op.Out); !isListed {
		back = "Suffrage cannot fence %s, because it is not in the host list. Uninstall K3s there, or it may join again."
	} else if p.Distro().JoinsItself {
		back = "If %s comes back, Suffrage makes it a K3s agent, and moves its datastore aside. Then it can get a vote again."
	}
	fmt.Fprintf(w, "\n%s\n", Wrap(fmt.Sprintf(back, op.Out), ""))
}
