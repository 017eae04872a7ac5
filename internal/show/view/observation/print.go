// Package observation prints what `suffrage observe` has found in an etcd without agents.
package observation

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/show/observe"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// Print prints a report in at most 80 columns.
func Print(w io.Writer, r observe.Report) {
	if r.Error != "" || r.WritesFail != "" || len(r.Strays) > 0 { // that matters more than speed
		printHealth(w, r)
		printAnswer(w, r.Answer())
	} else {
		printAnswer(w, r.Answer())
		fmt.Fprintln(w)
		printHealth(w, r)
	}
	fmt.Fprintln(w)
	view.Table(w, memberRows(r))
	fmt.Fprintln(w)
	view.Table(w, measuredRows(r))
	fmt.Fprintln(w)
	for _, note := range tableNotes(r) {
		fmt.Fprintln(w, view.Wrap(note, ""))
	}
	printTroubles(w, r)
	printObservedRefusals(w, r.Refusals, r.InstallPage())
}

func printAnswer(w io.Writer, a observe.Answer) {
	for _, line := range a.Lines() {
		fmt.Fprintln(w, view.Wrap(line, ""))
	}
	for _, gap := range a.Gaps {
		fmt.Fprintln(w, "  → "+strings.TrimLeft(view.Wrap(gap, "    "), " "))
	}
}

func printHealth(w io.Writer, r observe.Report) {
	first := describeHealth(r)
	if len(r.Strays) > 0 {
		first = "A stray etcd answers at " + strings.Join(r.Strays, ", ") + ". " + first
	}
	fmt.Fprintln(w, view.Wrap(first, ""))
	for _, warning := range r.Warnings {
		fmt.Fprintln(w, view.Wrap("warning: "+warning, ""))
	}
	if r.WritesFail != "" || len(r.Warnings) > 0 {
		fmt.Fprintf(w, "  → %s and db repair take the same flags to reach etcd\n", advice.Run("suffrage db status"))
	}
}

// UnreachableEndpoints is the error of a run in which no endpoint has listed the members. It has the cause, if one was found.
func UnreachableEndpoints(r observe.Report) string {
	var b strings.Builder
	if r.HasNoEtcd() {
		fmt.Fprintln(&b, "observe: this K3s has no etcd of its own")
		printAnswer(&b, r.Answer())
		return strings.TrimSuffix(b.String(), "\n")
	}

	fmt.Fprintln(&b, "observe: no endpoint returned a member list")
	printAnswer(&b, r.Answer())
	if len(r.Findings) > 0 || r.Past != nil {
		fmt.Fprintln(&b, "\nWhat could not be read:")
	}

	for _, t := range r.Troubles {
		fmt.Fprintln(&b, view.Wrap(t.String(), "  "))

		// The step for one endpoint is a guess, and may contradict what K3s's host has shown.
		if len(r.Findings) == 0 || r.Evidence.Server == nil {
			fmt.Fprintln(&b, view.Wrap("→ "+t.Next, "    "))
		}
	}
	return strings.TrimSuffix(b.String(), "\n")
}

func memberRows(r observe.Report) [][]string {
	rows, names := [][]string{{"MEMBER", "ROLE", "VERSION", "DB/QUOTA", "LAG", "LIST", "ALARM"}}, view.ShortNames(memberLabels(r))
	for i, m := range r.Members {
		role := m.Role
		if m.Leader {
			role = "leader"
		}
		if !m.Responding && m.Role != "unstarted" {
			role += "!"
		}
		rows = append(rows, []string{names[i], role, cmp.Or(m.Version, "–"), databaseCell(m), lagCell(m), m.List, alarmCell(r.Alarms, m.ID)})
	}
	return rows
}

func measuredRows(r observe.Report) [][]string {
	rows, names := [][]string{{"MEMBER", "ROUND TRIP p50/p99", "SAMPLES", "WAL FSYNC", "COMMIT"}}, view.ShortNames(memberLabels(r))
	for i, m := range r.Members {
		rows = append(rows, []string{names[i], roundTripCell(m.RoundTrip), samplesCell(m.RoundTrip), diskCell(m.WALFsync), diskCell(m.BackendCommit)})
	}
	return rows
}

// printTroubles leaves out those that a refusal tells.
func printTroubles(w io.Writer, r observe.Report) {
	left := slices.DeleteFunc(slices.Clone(r.Troubles), func(t etcd.Trouble) bool {
		return slices.ContainsFunc(r.Refusals, func(f membership.Refusal) bool { return f.Subject == t.Subject && strings.Contains(f.Detail, t.What) })
	})
	if len(left) == 0 {
		return
	}
	fmt.Fprintf(w, "\nWhat could not be read:\n")
	for _, t := range left {
		fmt.Fprintln(w, view.Wrap(t.String(), "  "))
		fmt.Fprintln(w, view.Wrap("→ "+t.Next, "    "))
	}
}

func printObservedRefusals(w io.Writer, refusals []membership.Refusal, installPage string) {
	if len(refusals) == 0 {
		fmt.Fprintln(w, "\n"+view.Wrap("As far as this command can see, a vote could be moved now. Suffrage's agents measure the rest: "+
			"each host's disk and memory, and the round trips between hosts ("+installPage+").", ""))
		return
	}
	fmt.Fprintf(w, "\nSuffrage would refuse to move a vote now:\n")
	for _, r := range mergeRefusals(refusals) {
		fmt.Fprintln(w, view.Wrap(r.String(), "  "))
		fmt.Fprintln(w, view.Wrap("→ "+r.NextStep().String(), "    "))
	}
}

// describeHealth says whether the cluster works.
func describeHealth(r observe.Report) string {
	voters, answer, localOnly := 0, 0, 0
	var learners []string
	for _, m := range r.Members {
		switch {
		case m.Role == "learner":
			learners = append(learners, text.Line(strings.Join(m.PeerURLs, ", ")))
			continue
		case m.Responding:
			answer++
		case m.LocalOnly:
			localOnly++
		}
		voters++
	}
	line := strings.TrimSpace("Cluster "+r.ClusterID) + ": "
	switch {
	case slices.ContainsFunc(r.Refusals, func(f membership.Refusal) bool { return f.Code == membership.ManyClusters }):
		return r.Error + "."
	case r.Error != "" && answer > 0:
		return line + r.Error + "."
	case r.Error != "":
		return line + fmt.Sprintf("NO QUORUM in reach. No voter answers a read that needs %d of %d voters. Either etcd takes no writes, or this host is cut off. The tables show what one member has stored.", membership.Quorum(voters), voters)
	case r.WritesFail != "":
		line = fmt.Sprintf("WRITES FAIL: %s. %s%d of %s answer here", r.WritesFail, line, answer, text.Count(voters, "voter"))
	case answer > 0 && localOnly > 0:
		line += fmt.Sprintf("the quorum works. %d of %d voters cannot be asked from here, because of a client URL such as localhost", localOnly, voters)
	case answer > 0 && answer < membership.Quorum(voters):
		line += fmt.Sprintf("the quorum works, but only %d of %d voters can be reached from here", answer, voters)
	case answer < voters:
		line += fmt.Sprintf("%d of %s answer here", answer, text.Count(voters, "voter"))
	case voters == 1:
		line += "its only voter answers, and it cannot lose that one"
	default:
		line += fmt.Sprintf("all %d voters answer, and it can lose %s of them", voters, cmp.Or(strings.TrimPrefix(strconv.Itoa(membership.Tolerance(voters, answer)), "0"), "none"))
	}
	if len(learners) > 0 {
		line += fmt.Sprintf("; %s at %s", text.Count(len(learners), "learner"), strings.Join(learners, ", "))
	}
	return line + fmt.Sprintf(". Observed for %s.", r.For)
}

func memberLabels(r observe.Report) []string {
	var out []string
	for _, m := range r.Members {
		out = append(out, m.Label())
	}
	return out
}

func databaseCell(m observe.Member) string {
	if m.Version == "" {
		return "–"
	}
	quota := "not told"
	if m.Quota > 0 {
		quota = view.Bytes(m.Quota)
	}
	return view.Bytes(m.DBSize) + "/" + quota
}

func lagCell(m observe.Member) string {
	if m.Lag == nil {
		return "–"
	}
	return strconv.FormatUint(*m.Lag, 10)
}

func alarmCell(all []membership.Alarm, id string) string {
	var kinds []string
	for _, a := range all {
		if a.Member == id {
			kinds = append(kinds, a.Kind)
		}
	}
	return cmp.Or(strings.Join(slices.Compact(kinds), "+"), "none")
}

func roundTripCell(t observe.RoundTrip) string {
	if t.Count == 0 {
		return "–"
	}
	return view.Seconds(t.P50, "–") + "/" + view.Seconds(t.P99, "–")
}

func samplesCell(t observe.RoundTrip) string {
	s := strconv.Itoa(t.Count)
	if t.Lost > 0 {
		s += fmt.Sprintf(", %d lost", t.Lost)
	}
	return s
}

// diskCell is a figure with what may be said of it; the limits stand below the table.
func diskCell(d observe.Disk) string {
	switch d.Says {
	case observe.Passes:
		return "≤ " + formatBucketEdge(d.Hi)
	case observe.Fails:
		return "≥ " + formatBucketEdge(d.Lo) + " fails"
	case observe.CannotSay:
		if d.Hi < 1 { // both edges have the same unit
			return fmt.Sprintf("%g–%s ?", float64(d.Lo)*1000, formatBucketEdge(d.Hi))
		}
		return fmt.Sprintf("%s–%s ?", formatBucketEdge(d.Lo), formatBucketEdge(d.Hi))
	case observe.TooFew:
		return fmt.Sprintf("only %d", d.Count)
	}
	return "–"
}

// formatBucketEdge is an edge of a bucket: etcd's are 1 ms·2^n, so whole milliseconds below
// a second; the last one has no upper edge, and its lower one is 8.2 s.
func formatBucketEdge(f fitness.Figure) string {
	if f >= 1 {
		return strconv.FormatFloat(float64(f), 'f', 1, 64) + " s"
	}
	return strconv.FormatFloat(float64(f)*1000, 'f', -1, 64) + " ms"
}

// tableNotes explain the tables.
func tableNotes(r observe.Report) []string {
	fsync, commit := observe.Disk{}, observe.Disk{}
	silent, unsure, few := false, false, false
	for _, m := range r.Members {
		silent = silent || !m.Responding && m.Role != "unstarted"
		fsync, commit = m.WALFsync, m.BackendCommit
		for _, d := range []observe.Disk{m.WALFsync, m.BackendCommit} {
			unsure = unsure || d.Says == observe.CannotSay
			few = few || d.Says == observe.TooFew
		}
	}
	out := []string{fmt.Sprintf("Round trips are reads from here, which also wait for a slow disk. WAL FSYNC and COMMIT are etcd's own disk figures (p99), which fail from %s and %s.", formatBucketEdge(fsync.Limit), formatBucketEdge(commit.Limit))}
	say := func(when bool, text string) {
		if when {
			out = append(out, text)
		}
	}
	say(slices.ContainsFunc(r.Members, func(m observe.Member) bool { return m.Alias != "" }), "Members with the same name are shown by their peer address or ID.")
	say(silent, `"!": it does not answer, or not through a quorum.`)
	say(few, `"only N": etcd wrote N times in this time, and a p99 needs 100. Observe for longer (--for 10m).`)
	say(unsure, `"?": etcd counts in steps, and the limit is within one. Only a probe on that disk can tell.`)
	e := r.ElectionTimeout.Std()
	from := map[string]string{"read": "as the members tell", "given": "as given", "assumed": "the default. If yours differs, add --election-timeout"}[r.ElectionTimeoutFrom]
	say(true, fmt.Sprintf("Limits on round trips: %v between voters, %v to a new voter. They follow from the election timeout: %v, %s.", e/10, e/20, e, from))
	say(r.LeaderChanges > 0, fmt.Sprintf("The Raft term grew by %d in this time: there was an election.", r.LeaderChanges))
	say(r.Downgrade == nil && r.Error == "", "etcd before 3.6 does not report whether a downgrade is open.")
	return out
}

// mergeRefusals makes one refusal of those about the same unsafe version.
func mergeRefusals(refusals []membership.Refusal) []membership.Refusal {
	detailFor := func(r membership.Refusal, hosts string) string {
		return strings.Replace(r.Detail, " "+r.Subject+":", " "+hosts+":", 1)
	}
	subjects := map[string][]string{} // by the detail without its host
	for _, r := range refusals {
		if r.Code == membership.UnsafeVersion {
			subjects[detailFor(r, "")] = append(subjects[detailFor(r, "")], r.Subject)
		}
	}
	var out []membership.Refusal
	for _, r := range refusals {
		if all := subjects[detailFor(r, "")]; r.Code == membership.UnsafeVersion && len(all) > 1 {
			if r.Subject != all[0] {
				continue
			}
			r.Detail, r.Subject = detailFor(r, strings.Join(all, ", ")), strings.Join(all, ", ")
			r.SetNext(advice.Textf("%s; then do the same on %s", r.NextStep(), strings.Join(all[1:], ", ")))
		}
		out = append(out, r)
	}
	return out
}
