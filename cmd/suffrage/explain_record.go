package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"suffrage/fitness"
)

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
			over = roughly(time.Duration(c.Over) * e.Window.Std())
		}
		rows = append(rows, []string{string(r.Signal), cmp.Or(e.peer(r), "-"), roughly(time.Duration(c.Windows) * e.Window.Std()),
			over, strconv.Itoa(c.Spells), c.Typical.Text(unit), c.Tail.Text(unit)})
	}
	if len(rows) == 1 {
		return
	}
	fmt.Fprintln(w)
	table(w, rows)
	fmt.Fprintf(w, "\nOVER LIMIT: time over the voters' limit, counted in windows of %s\n", roughly(e.Window.Std()))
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
		rows = append(rows, []string{a.From.UTC().Format("Jan 2 15:04 MST"), roughly(a.To.Sub(a.From)), why[a.Cause]})
	}
	fmt.Fprintln(w)
	table(w, rows)
	if older > 0 {
		fmt.Fprintf(w, "and %d more: suffrage explain %s -o json\n", older, e.Host.Name)
	}
	fmt.Fprintf(w, "\nTo forgive the record after a repair: suffrage clear-quarantine %s\n", e.Host.Name)
}

// roughly returns a duration in one unit: "30 s", "25 min", "7.5 h".
func roughly(d time.Duration) string {
	if d < 2*time.Hour {
		return lasts(d)
	}
	return fmt.Sprintf("%.3g h", d.Round(time.Hour/10).Hours())
}
