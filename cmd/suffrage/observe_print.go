package main

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/observe"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// printObserved prints a report in at most 80 columns.
func printObserved(w io.Writer, r observe.Report) {
	first := health(r)
	if len(r.Strays) > 0 {
		first = "A stray etcd answers at " + strings.Join(r.Strays, ", ") + ". " + first
	}
	fmt.Fprintln(w, wrap(first, ""))
	fmt.Fprintln(w)
	table(w, memberRows(r))
	fmt.Fprintln(w)
	table(w, measuredRows(r))
	fmt.Fprintln(w)
	for _, note := range notes(r) {
		fmt.Fprintln(w, wrap(note, ""))
	}
	printTroubles(w, r)
	printRefusals(w, r.Refusals)
}

// health says whether the cluster works.
func health(r observe.Report) string {
	voters, answer, learners := 0, 0, 0
	for _, m := range r.Members {
		switch {
		case m.Role == "learner":
			learners++
			continue
		case m.Responding:
			answer++
		}
		voters++
	}
	text := fmt.Sprintf("Cluster %s: ", r.ClusterID)
	switch {
	case slices.ContainsFunc(r.Refusals, func(f membership.Refusal) bool { return f.Code == membership.ManyClusters }):
		return r.Error + "."
	case r.Error != "" && answer > 0:
		return text + r.Error + "."
	case r.Error != "":
		return text + fmt.Sprintf("NO QUORUM. No voter answers a read that needs %d of %d voters, so etcd takes no writes. The tables show what one member has stored.", membership.Quorum(voters), voters)
	case r.WritesFail != "":
		text = fmt.Sprintf("WRITES FAIL: %s. %s%d of %s answer here", r.WritesFail, text, answer, count(voters, "voter"))
	case answer < voters:
		text += fmt.Sprintf("%d of %s answer here", answer, count(voters, "voter"))
	case voters == 1:
		text += "its only voter answers, and it cannot lose that one"
	default:
		text += fmt.Sprintf("all %d voters answer, and it can lose %s of them", voters, or(strings.TrimPrefix(strconv.Itoa(membership.Tolerance(voters, answer)), "0"), "none"))
	}
	if learners > 0 {
		text += "; " + count(learners, "learner")
	}
	return text + fmt.Sprintf(". Observed for %s.", r.For)
}

func labels(r observe.Report) []string {
	var out []string
	for _, m := range r.Members {
		out = append(out, m.Label())
	}
	return out
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

func memberRows(r observe.Report) [][]string {
	rows, names := [][]string{{"MEMBER", "ROLE", "VERSION", "DB/QUOTA", "LAG", "LIST", "ALARM"}}, shortNames(labels(r))
	for i, m := range r.Members {
		role := m.Role
		if m.Leader {
			role = "leader"
		}
		if !m.Responding && m.Role != "unstarted" {
			role += "!"
		}
		rows = append(rows, []string{names[i], role, or(m.Version, "–"), database(m), lag(m), m.List, alarms(r.Alarms, m.ID)})
	}
	return rows
}

func measuredRows(r observe.Report) [][]string {
	rows, names := [][]string{{"MEMBER", "ROUND TRIP p50/p99", "SAMPLES", "WAL FSYNC", "COMMIT"}}, shortNames(labels(r))
	for i, m := range r.Members {
		rows = append(rows, []string{names[i], trip(m.RoundTrip), samples(m.RoundTrip), disk(m.WALFsync), disk(m.BackendCommit)})
	}
	return rows
}

func or(s, otherwise string) string {
	if s == "" {
		return otherwise
	}
	return s
}

func database(m observe.Member) string {
	if m.Version == "" {
		return "–"
	}
	quota := "not told"
	if m.Quota > 0 {
		quota = bytesText(m.Quota)
	}
	return bytesText(m.DBSize) + "/" + quota
}

func bytesText(n int64) string {
	if n >= 1<<30 {
		return fmt.Sprintf("%.1fGiB", float64(n)/(1<<30))
	}
	switch {
	case n < 1<<20:
		return fmt.Sprintf("%dKiB", n>>10)
	case n >= 100<<20:
		return fmt.Sprintf("%dMiB", n>>20)
	}
	return fmt.Sprintf("%.1fMiB", float64(n)/(1<<20))
}

func lag(m observe.Member) string {
	if m.Lag == nil {
		return "–"
	}
	return strconv.FormatUint(*m.Lag, 10)
}

func alarms(all []membership.Alarm, id string) string {
	var kinds []string
	for _, a := range all {
		if a.Member == id {
			kinds = append(kinds, a.Kind)
		}
	}
	return or(strings.Join(slices.Compact(kinds), "+"), "none")
}

func trip(t observe.RoundTrip) string {
	figure := func(f *fitness.Figure) string {
		if f == nil {
			return "–"
		}
		return f.Text("s")
	}
	if t.Count == 0 {
		return "–"
	}
	return figure(t.P50) + "/" + figure(t.P99)
}

func samples(t observe.RoundTrip) string {
	s := strconv.Itoa(t.Count)
	if t.Lost > 0 {
		s += fmt.Sprintf(", %d lost", t.Lost)
	}
	return s
}

// disk is a figure with what may be said of it; the limits stand below the table.
func disk(d observe.Disk) string {
	switch d.Says {
	case observe.Passes:
		return "≤ " + edge(d.Hi)
	case observe.Fails:
		return "≥ " + edge(d.Lo) + " fails"
	case observe.CannotSay:
		return fmt.Sprintf("%s–%s ?", strings.TrimSuffix(edge(d.Lo), " ms"), edge(d.Hi))
	case observe.TooFew:
		return fmt.Sprintf("only %d", d.Count)
	}
	return "–"
}

// edge is an edge of a bucket: etcd's are 1 ms·2^n, so whole milliseconds below
// a second; the last one has no upper edge, and its lower one is 8.2 s.
func edge(f fitness.Figure) string {
	if f >= 1 {
		return strconv.FormatFloat(float64(f), 'f', 1, 64) + " s"
	}
	return strconv.FormatFloat(float64(f)*1000, 'f', -1, 64) + " ms"
}

// notes explain the tables.
func notes(r observe.Report) []string {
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
	out := []string{fmt.Sprintf("Round trips are from here. WAL FSYNC and COMMIT are etcd's own disk figures (p99), which fail from %s and %s.", edge(fsync.Limit), edge(commit.Limit))}
	say := func(when bool, text string) {
		if when {
			out = append(out, text)
		}
	}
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
		fmt.Fprintln(w, wrap(t.String(), "  "))
		fmt.Fprintln(w, wrap("→ "+t.Next, "    "))
	}
}

func printRefusals(w io.Writer, refusals []membership.Refusal) {
	if len(refusals) == 0 {
		fmt.Fprintln(w, "\n"+wrap("As far as this command can see, a vote could be moved now. Suffrage's agents measure the rest: each host's disk and memory, and the round trips between hosts (docs/install.md).", ""))
		return
	}
	fmt.Fprintf(w, "\nSuffrage would refuse to move a vote now:\n")
	for _, r := range merged(refusals) {
		fmt.Fprintln(w, wrap(r.String(), "  "))
		fmt.Fprintln(w, wrap("→ "+r.Next, "    "))
	}
}

// merged makes one refusal of those that say the same of several members.
func merged(refusals []membership.Refusal) []membership.Refusal {
	var out []membership.Refusal
	at := map[string]int{}
	for _, r := range refusals {
		before, after, named := strings.Cut(r.Next, " on "+r.Subject)
		same := string(r.Code) + "\x00" + r.Detail + "\x00" + before + "\x00" + after
		i, known := at[same]
		if !known || !named {
			at[same] = len(out)
			out = append(out, r)
			continue
		}
		all := out[i].Subject + ", " + r.Subject
		out[i].Subject, out[i].Next = all, before+" on "+all+after
	}
	return out
}
