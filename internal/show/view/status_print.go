package view

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
)

// Print writes whether etcd serves, what is wrong, the decision and the hosts, in this order.
// If that makes it fit a terminal, it leaves out the blank lines, then the write time, and at last what it repeats.
func (s Status) Print(w io.Writer) {
	var whole, brief, briefer, briefest strings.Builder
	s.printParagraphs(&whole, true)
	s.printParagraphs(&brief, false)
	s.omitsReminder = true
	s.printParagraphs(&briefer, false)
	s.Decision = withoutRepeatedDestination(s.Decision)
	s.printParagraphs(&briefest, false)
	tighten := strings.NewReplacer("\n\n", "\n").Replace
	layouts := []string{whole.String(), tighten(whole.String()), tighten(brief.String()),
		tighten(briefer.String()), tighten(briefest.String())}
	fitting := slices.IndexFunc(layouts, func(text string) bool { return countRows(text) <= screenHeight })
	fmt.Fprint(w, layouts[max(fitting, 0)])
}

func (s Status) printParagraphs(w io.Writer, writeTime bool) {
	now := s.At
	s.printService(w, now)
	s.printDecision(w, now)
	printLeaderMove(w, s.Decision, now, s.Mode != membership.DryRun)
	s.printRequest(w, now)
	rows := [][]string{{"HOST", "ROLE", "MARK", "VERDICT", "SINCE", "ZONE"}}
	for _, h := range s.Hosts {
		rows = append(rows, append(s.HostRow(h, now), cmp.Or(h.Zone, "-")))
	}
	Table(w, withoutZones(rows))
	s.printReasons(w)
	fmt.Fprintln(w)
	if writeTime {
		s.printWriteTime(w)
	}
	s.printController(w, now)
	s.printAuthority(w)
	s.printAddress(w, now)
	s.printBackups(w, now)
	if lines := relayedPaths(s.Hosts, now); len(lines) > 0 {
		fmt.Fprintf(w, "\npaths:\n  %s\n", strings.Join(lines, "\n  "))
	}
	s.printFormerServers(w)
	s.printWarnings(w)
	s.printSetup(w)
}

// printWriteTime prints nothing beside a leader move, whose reason has the time.
func (s Status) printWriteTime(w io.Writer) {
	if l := PresentWrite(s.Decision, s.Quorum, s.Leader); l != nil && s.Decision.Leadership.Move == nil {
		fmt.Fprintln(w, wrapOn(w, l.String(), ""))
	}
}

// printWarnings leaves out those that came first.
func (s Status) printWarnings(w io.Writer) {
	later := s.Decision
	later.Warnings = slices.DeleteFunc(slices.Clone(later.Warnings), func(t string) bool { return slices.Contains(s.filling, t) })
	printWarnings(w, later)
}

// printService writes the verdict on the fleet, which voters do not answer, and what to do now.
func (s Status) printService(w io.Writer, now time.Time) {
	if o := s.OtherCluster; o != nil {
		fmt.Fprintf(w, "%s\n%s\n\n", wrapOn(w, healthLabel(s.Health)+o.Text, ""), wrapOn(w, "→ "+o.NextStep().String(), "  "))
	}
	line := healthLabel(s.Health.WithoutOtherCluster()) + s.Quorum.Line()
	if s.Leader != "" && s.Quorum.State != membership.ServiceLost {
		line += "; " + s.Leader + " leads"
	}
	if s.Voters > 0 && s.Voters != s.Target && !s.unjudged && s.Mode != membership.UnknownMode {
		line += fmt.Sprintf("; target: %d voters", s.Target)
	}
	fmt.Fprintln(w, wrapOn(w, line, ""))
	for _, x := range s.Quorum.Silent {
		text := x.Voter + " does not answer"
		if !x.Since.IsZero() {
			text += " (" + formatSince(x.Since, now) + ")"
		}
		if x.Error != "" {
			text += ": " + x.Error
		}
		fmt.Fprintln(w, wrapOn(w, text, "  "))
		if f := diagnosis.FindOutage(s.view, s.Findings, x.Voter); f != nil {
			fmt.Fprintln(w, wrapOn(w, f.Summary+" "+f.Evidence, "  "))
		}
	}
	for _, d := range s.maintenance().Downtimes() {
		overdue := func(r membership.Refusal) bool {
			return r.Code == membership.DownOnPurpose && r.Subject == d.Host && !s.isRedundant(r)
		}
		if s.silence(d.Host).Voter == "" && !slices.ContainsFunc(s.Decision.Refusals, overdue) {
			fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("%s is %s; when it runs again: %s", d.Host, d, d.UpCommand()), "  "))
		}
	}
	if s.Quorum.Next != "" {
		fmt.Fprintln(w, wrapOn(w, "→ "+s.Quorum.NextStep().String(), "  "))
	}
	printK3sProblems(w, s.Decision.K3sProblems)
	if s.Health.NoController {
		fmt.Fprintln(w, wrapOn(w, "no controller runs, so neither a vote nor the leader moves", "  "))
		fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("→ %s", fleet.StartControllers), "  "))
	}
	PrintPause(w, s.Paused, now)
	printNotes(w, s.Decision, slices.DeleteFunc(slices.Clone(s.filling), func(t string) bool { return slices.Contains(s.outdated, t) }))
	fmt.Fprintln(w)
}

// healthLabel begins a line with a verdict. Trouble is in capitals.
func healthLabel(h fleet.Health) string {
	if h.State == fleet.HealthOK {
		return strings.ToLower(h.Title()) + ": "
	}
	return strings.ToUpper(h.Title()) + ": "
}

// printDecision leaves out what was said before: that nothing is decided without a quorum,
// and which voters do not answer.
func (s Status) printDecision(w io.Writer, now time.Time) {
	if !s.showsDecision() {
		return
	}
	defer fmt.Fprintln(w)
	if s.measuring != "" {
		fmt.Fprintln(w, wrapOn(w, s.measuring, ""))
		return
	}
	d := s.Decision
	var refusals []membership.Refusal
	for _, r := range diagnosis.WithoutConsequences(d.Refusals) {
		if r.Code == membership.MembershipUnknown { // it points here
			r.Next = "docs/reference/refusals.md#membership-unknown"
		}
		if !s.isRedundant(r) {
			refusals = append(refusals, r)
		}
	}
	if d.Kind == membership.Refused && len(refusals) == 0 {
		fmt.Fprintln(w, s.waitingFor())
		printWaitingSwaps(w, d)
		printPlacement(w, d)
		return
	}
	printOutcome(w, d, refusals, now, d.MayAct())
}

// printController says who decides, and what it may do.
func (s Status) printController(w io.Writer, now time.Time) {
	mode := "mode " + s.Mode
	if s.Decision.Permitted && s.Mode != membership.Active {
		mode += " (only the confirmed change is made)"
	} else if s.Mode == membership.DryRun {
		mode += " (no votes are moved)"
	}
	if s.Controller == nil {
		fmt.Fprintln(w, wrapOn(w, mode+"; controller: "+s.ControllerNote, ""))
		return
	}
	fmt.Fprintf(w, "%s; controller on %s %s\n", mode, s.Controller.Host, formatSince(s.Controller.Since, now))
}

// printAddress says who has the virtual IP, and what to do if nobody does.
func (s Status) printAddress(w io.Writer, now time.Time) {
	switch {
	case s.Address == nil:
	case s.Address.Host == "" || s.Address.Silent:
		fmt.Fprintf(w, "\n%s\n  → on each host that may have it: %s\n",
			text.Fold(widthOf(w), "warning: "+s.Address.String()), advice.Run("journalctl -u suffrage-address").There())
	default:
		fmt.Fprintf(w, "%s %s\n", s.Address, formatSince(s.Address.Since, now))
	}
}

// maintenance returns inputs with only the downtimes.
func (s Status) maintenance() membership.Inputs {
	return membership.Inputs{Downtime: s.Downtime, StandbysDown: s.StandbysDown}
}

// state is a host's in a word. During an operation the windows begin anew with each change of members.
func (s Status) state(h HostStatus) string {
	if s.maintenance().DowntimeOf(h.Host) != nil {
		return "in maintenance"
	}
	if (s.measuring != "" || s.Decision.Operation != nil && h.Agent) && h.State == fitness.StatusUnknown.String() {
		return "measuring"
	}
	return h.State
}

// mark is a host's in a word: without etcd "unmanaged" would be a guess.
func (s Status) mark(h HostStatus) string {
	if s.etcdUnreadable() {
		return "not known"
	}
	return h.Mark.String()
}

// withoutZones leaves the last column out where no host has a zone.
func withoutZones(rows [][]string) [][]string {
	last := len(rows[0]) - 1
	if slices.ContainsFunc(rows[1:], func(r []string) bool { return r[last] != "-" }) {
		return rows
	}
	for i := range rows {
		rows[i] = rows[i][:last]
	}
	return rows
}

// since is for how long a host's state has lasted, as far as anybody saw it.
func (s Status) since(h HostStatus, now time.Time) string {
	if d := s.maintenance().DowntimeOf(h.Host); d != nil {
		return Ago(d.Since, now)
	}
	if !slices.Contains([]string{membership.Down, fleet.Crashing, fleet.NoK3s}, h.State) {
		return cmp.Or(verdictAge(h.Verdict, now), "-")
	}
	if x := s.silence(h.Host); !x.Since.IsZero() {
		return Ago(x.Since, now)
	}
	return "-"
}

func (s Status) silence(host string) membership.Silence {
	i := slices.IndexFunc(s.Quorum.Silent, func(x membership.Silence) bool { return x.Voter == host })
	if i < 0 {
		return membership.Silence{}
	}
	return s.Quorum.Silent[i]
}

// printRequest writes what the owner asks for and is not done yet, and an operation that waits.
func (s Status) printRequest(w io.Writer, now time.Time) {
	if s.Request != nil {
		fmt.Fprintf(w, "request: %s, %s\n", s.Request, Ago(s.Request.At, now))
	}
	if op := s.Decision.Operation; op != nil && s.Decision.Step == nil {
		fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("%s (operation %s, begun %s) is open, and waits", op.Title(), op.ID, Ago(op.Begun, now)), ""))
	}
}

// isSilenceExplained reports whether the first lines or a refusal say that the host does not answer.
func (s Status) isSilenceExplained(h HostStatus) bool {
	return s.silence(h.Host).Voter != "" || s.showsDecision() && slices.ContainsFunc(s.Decision.Refusals, func(r membership.Refusal) bool {
		return r.Subject == h.Host && (r.Code == membership.VoterNotResponding || r.Code == membership.VoterDown || r.Code == membership.NotQualified)
	})
}

// showsDecision is false without a quorum, because nothing is decided then.
func (s Status) showsDecision() bool {
	return s.Quorum.State != membership.ServiceLost && s.Quorum.State != membership.ServiceUnknown
}

// isRedundant reports whether a refusal only repeats the first lines.
func (s Status) isRedundant(r membership.Refusal) bool {
	switch r.Code {
	case membership.VoterDown, membership.VoterNotResponding:
		return s.silence(r.Subject).Voter != ""
	case membership.DownOnPurpose:
		return r.Kind == membership.Hold || r.Next == s.Quorum.Next
	case membership.AlarmRaised:
		return r.Subject == "NOSPACE" && r.Next == s.Quorum.Next
	}
	return false
}

// waitingFor is what a decision waits for that was told before.
func (s Status) waitingFor() string {
	all := s.maintenance().Downtimes()
	if s.Quorum.State == membership.ServiceReadOnly {
		return "no vote moves until etcd takes writes again"
	}
	if len(all) == 0 || slices.ContainsFunc(s.Quorum.Silent, func(x membership.Silence) bool { return !x.OnPurpose }) {
		return "no vote moves until all voters answer"
	}
	d := all[0]
	if slices.ContainsFunc(s.Hosts, func(h HostStatus) bool { return h.Host == d.Host && h.Role == "standby" }) {
		return s.Decision.SteadyText()
	}
	return "no vote moves until " + d.Host + " is back"
}

// etcdUnreadable: what is in etcd, members and marks, is not known.
func (s Status) etcdUnreadable() bool {
	return slices.ContainsFunc(s.Decision.Refusals, func(r membership.Refusal) bool {
		return r.Code == membership.MembershipUnknown || r.Code == membership.ManyClusters
	})
}

// isExplained: the decision says why a host is what it is, or there are no samples yet.
func (s Status) isExplained(h HostStatus) bool {
	d, why := s.Decision, h.Verdict.String()
	if s.state(h) == "measuring" || d.OnlyShared(h.Verdict) {
		return true
	}

	isInPlan := d.Plan != nil && strings.Contains(d.Plan.Why, why)
	waitsForSwap := s.showsDecision() && slices.Contains(diagnosis.WaitingVoters(d.Refusals), h.Host)
	isInRefusal := slices.ContainsFunc(diagnosis.WithoutConsequences(d.Refusals), func(r membership.Refusal) bool {
		return strings.Contains(r.Detail, why)
	})
	return isInPlan || waitsForSwap || isInRefusal
}

// samplingProgress says how far the first samples are where nothing else holds a decision back.
func samplingProgress(l fleet.State) string {
	if l.Decision.Kind != membership.Refused || slices.ContainsFunc(l.Decision.Refusals, func(r membership.Refusal) bool { return r.Code != membership.SamplesMissing }) {
		return ""
	}
	least, most := fitness.WindowSize, 0
	for _, r := range l.Inputs.Readings {
		if r.Signal.Spec().Warning == "" {
			least, most = min(least, r.Count), max(most, r.Count)
		}
	}
	if least == 0 && most > 0 || least == fitness.WindowSize { // something else is missing
		return ""
	}
	left := time.Duration(fitness.WindowSize-least) * l.Inputs.Policy.Period.Std()
	return fmt.Sprintf("measuring: %d of %d samples, %s to go; until then no host is judged", least, fitness.WindowSize, text.Estimate(left))
}

// roleWithGrade is a role, with the grade where that is not a whole server.
func roleWithGrade(role string, g fitness.Grade) string {
	if g == fitness.EtcdOnly {
		return role + ", " + string(g)
	}
	return role
}

// verdictAge says since when a verdict stands: as far as the samples reach back, so that one
// that they are full of may be older. It is empty where that is not known.
func verdictAge(v fitness.Verdict, now time.Time) string {
	switch text := Ago(v.Since, now); {
	case v.Since.IsZero():
		return ""
	case v.Whole && now.Sub(v.Since) < time.Hour:
		return "over " + text
	case v.Whole:
		return "before " + text
	default:
		return text
	}
}

// printFormerServers writes which pods run on former servers, and the commands that move them.
func (s Status) printFormerServers(w io.Writer) {
	if len(s.FormerServers) == 0 {
		return
	}
	fmt.Fprintln(w, "\nformer servers still run these pods:")
	for _, line := range s.FormerServers.PodLines() {
		fmt.Fprintln(w, wrapOn(w, line, "  "))
	}
	for _, former := range s.FormerServers {
		if former.Off {
			fmt.Fprintln(w, wrapOn(w, former.Host+" is off or not ready, so the commands only cordon it.", ""))
		}
	}
	fmt.Fprintln(w, wrapOn(w, "Before you switch these hosts off, move the pods. "+fleet.DrainLosses+" Run in this order:", ""))
	for _, c := range s.FormerServers.Commands() {
		fmt.Fprintf(w, "  %s\n", c)
	}
	if c := s.FormerServers.OverrideBudgets(); c != nil {
		fmt.Fprintf(w, "If a disruption budget makes that time out, this ends its pods anyway:\n  %s\n", c)
	}
}
