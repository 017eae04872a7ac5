package view

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/service/incidentlog"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// Explanation is what `suffrage explain HOST -o json` prints.
type Explanation struct {
	At      time.Time       `json:"at"`
	Host    membership.Host `json:"host"`
	Role    string          `json:"role"`
	Verdict fitness.Verdict `json:"verdict"`
	// State is the verdict, or "down" if its voter does not answer.
	State    string            `json:"state"`
	Readings []fitness.Reading `json:"readings"`
	// ByOthers are the round trips that others measured to it.
	ByOthers []fitness.Reading `json:"by_others"`
	// Findings are the causes of its trouble, if it votes.
	Findings []cause.Finding `json:"findings,omitempty"`
	// Reads compares real reads through it with its predicted writes, if it votes.
	Reads *membership.ReadCheck `json:"reads,omitempty"`
	// Incidents is what its agent remembers of the last two days. It is absent in a fleet without agents.
	Incidents *incidentlog.Record `json:"incidents,omitempty"`
	// Downtime is why it is in maintenance.
	Downtime *membership.Downtime `json:"downtime,omitempty"`
	// Window is the length of one window of a record.
	Window fitness.Duration `json:"window"`

	leads       string // where its datastore endpoint leads
	markUnknown bool   // etcd could not be read
	slowest     Slowest
	leadership  *membership.Leadership
	// unexplained has Reads if they are slow without a known cause.
	unexplained []membership.ReadCheck
}

// Explain projects the state of one host.
func Explain(l fleet.State, host string) Explanation {
	e := Explanation{At: l.Inputs.Now, Role: l.Inputs.View.Role(host), Readings: []fitness.Reading{}, ByOthers: []fitness.Reading{}}
	e.Window = fitness.Duration(l.Inputs.Policy.Window())
	e.Host, _ = l.Inputs.View.HostNamed(host)
	e.Downtime = l.Inputs.DowntimeOf(host)
	e.Findings = diagnosis.About(diagnosis.Find(l.Inputs), host)
	e.addReads(l)
	e.Incidents = l.IncidentsOf(host)
	e.markUnknown = l.Inputs.View.Error != ""
	e.leads = endpointRoute(e.Host.Facts.Endpoint, l.Inputs.View)
	row := NewHostStatus(l, quorum.ServiceOf(l.Inputs), e.Host)
	e.Verdict, e.State = row.Verdict, row.State
	e.slowest, e.leadership = FindSlowest(l.Inputs, l.Decision), l.Decision.Leadership
	for _, r := range l.Inputs.Readings {
		switch {
		case r.Host == host:
			e.Readings = append(e.Readings, r)
		case r.Peer == host && r.Signal == fitness.RTT:
			e.ByOthers = append(e.ByOthers, r)
		}
	}
	return e
}

// Print writes the verdict and its cause, and then the host's incidents, measurements, record and facts.
func (e Explanation) Print(w io.Writer) {
	mark := e.Host.Mark.Word()
	if e.markUnknown {
		mark = "mark unknown"
	}
	fmt.Fprintf(w, "%s (%s, %s): %s", e.Host.Name, roleWithGrade(e.Role, e.Host.Grade()), mark, e.State)
	if e.State == quorum.Down {
		fmt.Fprintf(w, ": its etcd does not answer; measured: %s", e.Verdict.Status)
	} else if e.State == fleet.Crashing {
		fmt.Fprintf(w, ": its K3s keeps exiting; measured: %s", e.Verdict.Status)
	} else if e.State == fleet.NoK3s {
		fmt.Fprintf(w, ": its K3s is not installed; measured: %s", e.Verdict.Status)
	} else if recent := isRecent(e.Verdict.Since, e.At); recent && e.Verdict.Whole {
		fmt.Fprintf(w, " for over %s", text.Age(e.At.Sub(e.Verdict.Since)))
	} else if recent {
		fmt.Fprintf(w, " %s", formatSince(e.Verdict.Since, e.At))
	} else if age := verdictAge(e.Verdict, e.At); age != "" {
		fmt.Fprintf(w, " since %s", age)
	}
	fmt.Fprintln(w)
	if !e.Host.Reachable {
		fmt.Fprintln(w, wrapOn(w, "its agent does not answer: "+e.Host.Error, "  "))
	}
	for _, cause := range describeCauses(e.Verdict) {
		fmt.Fprintln(w, wrapOn(w, cause, "  "))
	}
	for _, f := range e.Findings {
		printFinding(w, f)
	}
	if len(e.unexplained) > 0 {
		printItem(w, diagnosis.DescribeUnexplainedReads(e.unexplained))
	}
	if e.slowest.Hosts != nil {
		fmt.Fprintln(w, wrapOn(w, e.slowest.String(), ""))
	}
	if e.Incidents != nil {
		fmt.Fprintln(w)
		printIncidents(w, e.Incidents)
	}
	if shown := e.visibleReadings(); len(shown) > 0 {
		fmt.Fprintln(w)
		rows := [][]string{{"SIGNAL", "PEER", "FIGURE", "LIMIT", "HEADROOM", "STATE", "SINCE"}}
		for _, r := range shown {
			rows = append(rows, e.row(r))
		}
		Table(w, rows)
	}
	e.printNotes(w)
	for _, r := range e.visibleReadings() {
		if r.Histogram != nil {
			fmt.Fprintln(w, wrapOn(w, describeHistogram(r), "  "))
		}
	}
	e.printWrites(w)
	e.printRecord(w)
	e.printAbsences(w)
	e.printFacts(w)
}

// peer is the other end of a reading.
func (e Explanation) peer(r fitness.Reading) string {
	if r.Peer == e.Host.Name {
		return "from " + r.Host
	}
	return r.Peer
}

func (e Explanation) row(r fitness.Reading) []string {
	u := r.Signal.Unit()
	figure, room := "-", "-"
	limit := r.Limit.Candidate
	if e.Role != "standby" && e.Role != membership.UnknownRole {
		limit = r.Limit.Voter
	}
	if r.Count == fitness.WindowSize {
		figure = r.Figure.Text(u)
		left := limit - r.Figure
		if r.Signal.Spec().Judged == fitness.Lowest {
			left = -left
		}
		if left >= 0 {
			room = left.Text(u)
		} else {
			room = "none"
		}
	}
	peer, since := cmp.Or(e.peer(r), "-"), Ago(r.Since, e.At)
	return []string{string(r.Signal), peer, figure, limit.Text(u), room, r.Band.String(), since}
}

// expiry is "expires on 1 March 2026", or expired.
func expiry(at int64, now time.Time) string {
	end, word := time.UnixMicro(at), "expires"
	if end.Before(now) {
		word = "expired"
	}
	return word + " on " + end.UTC().Format("2 January 2006")
}

// shownAbsences is the number of absences that explain lists as text.
const shownAbsences = 10

// printRecord shows what the host's record says about each signal. It adds the round trips from other
// hosts if they were often over the limit, or if the host has no record itself.
func (e Explanation) printRecord(w io.Writer) {
	own := slices.ContainsFunc(e.Readings, func(r fitness.Reading) bool { return r.Record != nil })
	rows := [][]string{{"RECORD", "PEER", "COVERS", "OVER LIMIT", "SPELLS", "TYPICAL", "TAIL"}}
	for _, r := range slices.Concat(e.Readings, e.ByOthers) {
		c, unit := r.Record, r.Signal.Unit()
		if c == nil || own && r.Host != e.Host.Name && !c.Often() {
			continue
		}
		over := "never"
		if c.Over > 0 {
			over = text.Estimate(time.Duration(c.Over) * e.Window.Std())
		}
		rows = append(rows, []string{string(r.Signal), cmp.Or(e.peer(r), "-"), text.Estimate(time.Duration(c.Windows) * e.Window.Std()),
			over, strconv.Itoa(c.Spells), c.Typical.Text(unit), c.Tail.Text(unit)})
	}
	if len(rows) == 1 {
		return
	}
	fmt.Fprintln(w)
	Table(w, rows)
	fmt.Fprintf(w, "\nOVER LIMIT: time over the voters' limit, counted in windows of %s\n", text.Estimate(e.Window.Std()))
	fmt.Fprintln(w, "TYPICAL: the mean. TAIL: the figure that the worst quarter of the windows reach")
}

// printAbsences lists the newest absences.
func (e Explanation) printAbsences(w io.Writer) {
	all := e.Host.Absences
	if len(all) == 0 {
		return
	}
	why := map[fitness.Cause]string{fitness.Stalled: "the host slept or hung", fitness.Restarted: "the host or its etcd restarted", fitness.NotReady: "its Node was not Ready"}
	rows, older := [][]string{{"ABSENT FROM", "FOR", "WHY"}}, max(0, len(all)-shownAbsences)
	for _, a := range slices.Backward(all[older:]) {
		rows = append(rows, []string{a.From.UTC().Format("Jan 2 15:04 MST"), text.Estimate(a.To.Sub(a.From)), why[a.Cause]})
	}
	fmt.Fprintln(w)
	Table(w, rows)
	if older > 0 {
		fmt.Fprintf(w, "and %d more: %s\n", older, advice.Run("suffrage explain %s -o json", e.Host.Name))
	}
	fmt.Fprintf(w, "\nTo forgive the record after a repair: %s\n", advice.Run("suffrage clear-quarantine %s", e.Host.Name))
}

// endpointRoute says where a host's datastore endpoint leads, "" where it has none.
func endpointRoute(e *fitness.EndpointFacts, v membership.View) string {
	switch {
	case e == nil:
		return ""
	case e.Error != "":
		return e.Error
	case e.Reads == "":
		return "nowhere yet"
	}
	called := func(id string) string {
		for _, m := range v.Members {
			if m.ID == id {
				return m.Label()
			}
		}
		return id
	}
	return fmt.Sprintf("reads to %s, writes to %s; %d connections", called(e.Reads), called(e.Writes), e.Clients)
}

// visibleReadings are its own readings, and what others measure of it where that is not fit
// too, or all that there is. Those that miss a limit come first.
func (e Explanation) visibleReadings() []fitness.Reading {
	shown := slices.Clone(e.Readings)
	for _, r := range e.ByOthers {
		if r.Band != fitness.Under || len(e.Readings) == 0 {
			shown = append(shown, r)
		}
	}
	order := []fitness.Band{fitness.Over, fitness.Between, fitness.Unknown, fitness.Under}
	slices.SortStableFunc(shown, func(a, b fitness.Reading) int { return slices.Index(order, a.Band) - slices.Index(order, b.Band) })
	return shown
}

// printNotes writes the notes of the table's readings. Readings with the same note share it.
func (e Explanation) printNotes(w io.Writer) {
	noted := slices.DeleteFunc(slices.Clone(e.visibleReadings()), func(r fitness.Reading) bool { return r.Note == "" })
	for _, alike := range lists.GroupBy(noted, func(r fitness.Reading) string { return r.Note }) {
		var names []string
		for _, r := range alike {
			names = append(names, strings.TrimSpace(fmt.Sprint(r.Signal, " ", e.peer(r))))
		}
		fmt.Fprintln(w, wrapOn(w, strings.Join(names, ", ")+": "+alike[0].Note, "  "))
	}
}

func (e Explanation) printFacts(w io.Writer) {
	f := e.Host.Facts
	fmt.Fprintln(w)
	if e.Host.Software == "" {
		fmt.Fprintln(w, "facts     none from its agent")
	} else {
		fmt.Fprintf(w, "link      %s %s %s\n", f.Link.Class, f.Link.Device, f.Link.Note)
	}
	for _, p := range f.Paths {
		fmt.Fprintf(w, "path      to %s %s\n", p.Peer, pathLine(p, e.At))
	}
	if f.OverlayNote != "" {
		fmt.Fprintln(w, "overlay   "+f.OverlayNote)
	}
	if f.OverlayExpires != 0 {
		fmt.Fprintf(w, "key       of Tailscale %s\n", expiry(f.OverlayExpires, e.At))
	}
	if f.CertificateExpires != 0 {
		fmt.Fprintf(w, "cert      for etcd %s\n", expiry(f.CertificateExpires, e.At))
	}
	if f.Disk != "" {
		fmt.Fprintf(w, "disk      %s, %s free\n", f.Disk, fitness.Figure(f.DiskFree).Text("B"))
	}
	if f.DiskProblem != "" {
		fmt.Fprintln(w, wrapOn(w, "warning: "+f.DiskProblem, "  "))
	}
	if f.Zone != "" {
		fmt.Fprintln(w, "zone      "+f.Zone)
	}
	if e.Host.Software != "" {
		fmt.Fprintf(w, "memory    %s in all\nsoftware  %s\n", fitness.Figure(f.MemoryTotal).Text("B"), e.Host.Software)
	}
	if s := f.System; s.Kernel != "" {
		fmt.Fprintf(w, "system    %s, Linux %s, booted %s\n", s.OS, s.Kernel, Ago(time.UnixMicro(s.Booted), e.At))
	}
	if s := f.System; s.Guest != "" {
		fmt.Fprintf(w, "machine   %s guest; its host kept %.1f %% of its processor time for others\n", s.Guest, 100*s.Steal)
	}
	if e.leads != "" {
		fmt.Fprintln(w, "datastore "+e.leads)
	}
	if p := f.Prepared; p != nil && !p.Ready && e.Role == "standby" {
		fmt.Fprintln(w, wrapOn(w, "not prepared: "+strings.Join(p.Lacks, "; "), "  "))
	}
	for _, p := range f.Probes {
		if !p.OK {
			fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("probe %s fails: %s", p.Name, p.Error), "  "))
		}
	}
	if e.Downtime != nil {
		fmt.Fprintf(w, "downtime  %s\n", e.Downtime)
	}
	for _, s := range []struct {
		name string
		say  *membership.Say
	}{{"eligible", e.Host.Mark.Eligible}, {"pinned", e.Host.Mark.Pinned}, {"a witness", e.Host.Mark.Witness}} {
		if s.say != nil {
			fmt.Fprintf(w, "mark      %s=%t by %s, %s %s\n", s.name, s.say.Value, s.say.By, Ago(s.say.At, e.At), s.say.Reason)
		}
	}
}

// describeHistogram says what etcd's own histogram has, and whether it decided.
func describeHistogram(r fitness.Reading) string {
	b := r.Histogram
	text := fmt.Sprintf("%s: etcd's own histogram has ", r.Signal)
	if b.N < fitness.WindowSize {
		return text + fmt.Sprintf("%d of the %d observations that a p99 needs; the probe decides", b.N, fitness.WindowSize)
	}
	if b.Hi == fitness.Inf {
		text += "p99 above " + b.Lo.Text("s")
	} else {
		text += fmt.Sprintf("p99 between %s and %s", b.Lo.Text("s"), b.Hi.Text("s"))
	}
	if r.DecidedBy == "histogram" {
		text += fmt.Sprintf(" over %d observations; it decides", b.N)
		if r.Probe != nil {
			text += ", and not the probe with " + r.Probe.Text("s")
		}
		return text
	}
	return text + fmt.Sprintf(" over %d observations; it cannot say, the probe decides", b.N)
}

// WorstReading returns the reading of a signal with the worst figure, among a host's own and those of
// its peers towards it. Pairs of standbys do not count. It returns nil if no window is full.
func WorstReading(in membership.Inputs, host string, sig fitness.Signal) *fitness.Reading {
	about := membership.Inputs{View: in.View}
	for _, r := range in.Readings {
		if (r.Host == host || r.Peer == host) && r.Signal == sig && r.Count == fitness.WindowSize {
			about.Readings = append(about.Readings, r)
		}
	}
	var worst *fitness.Reading
	for _, r := range about.VoterReadings() {
		if worst == nil || r.Figure > worst.Figure {
			worst = &r
		}
	}
	return worst
}
