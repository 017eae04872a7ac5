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
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// Answer is NewAnswer, with what only this host knows.
func (s Status) Answer() Answer {
	l := s.state
	l.Address, l.Authority = s.Address, s.Authority

	local := s.local
	if s.hasLostKey() {
		lost := newItem(diagnosis.Danger, "The backups are not sent, because no host reports a key.", addBackupKey.On("each voter"))
		local = append(slices.Clone(local), lost)
	}

	var interrupted []diagnosis.Item
	for _, line := range s.interrupted { // each begins with the name of a command
		interrupted = append(interrupted, newItem(diagnosis.Warning, line, ""))
	}
	return newAnswer(l, interrupted, local)
}

// Print writes the answer, the hosts, and how the fleet is set up. If that makes it fit a terminal, it leaves out the time
// of a write and the hints below the table, or the blank lines, or both.
func (s Status) Print(w io.Writer) {
	a := s.Answer()
	var whole, brief strings.Builder
	s.printParagraphs(&whole, a, true)
	s.printParagraphs(&brief, a, false)

	tighten := strings.NewReplacer("\n\n", "\n").Replace
	layouts := []string{whole.String(), brief.String()}
	if hasOneTrouble := len(a.Items) <= 1; hasOneTrouble { // several need their blank lines
		layouts = append(layouts, tighten(whole.String()), tighten(brief.String()))
	}
	fitting := slices.IndexFunc(layouts, func(text string) bool { return countRows(text) <= screenHeight })
	fmt.Fprint(w, layouts[max(fitting, 0)])
}

func (s Status) printParagraphs(w io.Writer, a Answer, hasRoom bool) {
	a.Print(w)
	s.printHosts(w, a)
	fmt.Fprintln(w)

	a.Write.IsTold = a.Write.IsTold || !hasRoom
	a.PrintMode(w)
	s.printAuthority(w)
	s.printAddress(w)
	s.printNewestBackup(w)
	s.printBackupReminder(w, hasRoom)
	if hasRoom && a.Severity > diagnosis.Fine && s.Mode != membership.UnknownMode {
		fmt.Fprintf(w, "Details: %s\n", advice.Sudo("suffrage plan"))
	}

	if lines := relayedPaths(s.Hosts, s.At); len(lines) > 0 {
		fmt.Fprintf(w, "\npaths:\n  %s\n", strings.Join(lines, "\n  "))
	}
	s.printFormerServers(w)
	s.printSetup(w, a)
}

// printHosts leaves out the columns that are empty.
func (s Status) printHosts(w io.Writer, a Answer) {
	hasZones := slices.ContainsFunc(s.Hosts, func(h HostStatus) bool { return h.Zone != "" })
	hasReasons := slices.ContainsFunc(s.Hosts, func(h HostStatus) bool { return a.Verdicts[h.Host].Why != "" })
	row := func(cells []string, zone, why string) []string {
		if hasZones {
			cells = append(cells, zone)
		}
		if hasReasons {
			cells = append(cells, why)
		}
		return cells
	}

	rows := [][]string{row([]string{"HOST", "ROLE", "MARK", "VERDICT"}, "ZONE", "WHY")}
	for _, h := range s.Hosts {
		rows = append(rows, row(s.HostRow(h, a), cmp.Or(h.Zone, "-"), a.Verdicts[h.Host].Why))
	}
	Table(w, rows)
}

// HostRow returns a host's name, role, mark and verdict.
func (s Status) HostRow(h HostStatus, a Answer) []string {
	mark := h.Mark.String()
	if s.etcdUnreadable() { // "unmanaged" would be a guess
		mark = "not known"
	}
	return []string{h.Host, roleWithGrade(h.Role, h.Grade), mark, a.Verdicts[h.Host].Word}
}

// Since says for how long a host's state has lasted, as far as anybody saw it.
func (s Status) Since(h HostStatus, now time.Time) string {
	if d := s.state.Inputs.DowntimeOf(h.Host); d != nil {
		return Ago(d.Since, now)
	}
	if !slices.Contains([]string{quorum.Down, fleet.Crashing, fleet.NoK3s}, h.State) {
		return cmp.Or(verdictAge(h.Verdict, now), "-")
	}
	for _, x := range s.Quorum.Silent {
		if x.Voter == h.Host && !x.Since.IsZero() {
			return Ago(x.Since, now)
		}
	}
	return "-"
}

// PrintMode writes the time of a write, and what Suffrage may do.
func (a Answer) PrintMode(w io.Writer) {
	if a.Write.Sentence != "" && !a.Write.IsTold {
		fmt.Fprintln(w, wrapOn(w, a.Write.Sentence, ""))
	}
	fmt.Fprintln(w, wrapOn(w, a.Mode, ""))
}

// printAddress says who has the virtual IP. If nobody does, the answer says so.
func (s Status) printAddress(w io.Writer) {
	if a := s.Address; a != nil && a.Host != "" && !a.Silent {
		fmt.Fprintf(w, "%s %s\n", a, formatSince(a.Since, s.At))
	}
}

// etcdUnreadable: what is in etcd, members and marks, is not known.
func (s Status) etcdUnreadable() bool {
	return slices.ContainsFunc(s.Decision.Refusals, func(r membership.Refusal) bool {
		return r.Code == membership.MembershipUnknown || r.Code == membership.ManyClusters
	})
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
