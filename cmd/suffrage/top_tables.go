package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/page"
)

// mark is before the row that is chosen.
const mark = "> "

// chosen puts the mark before the row that is chosen.
func chosen(is bool, cell string) string {
	if is {
		return mark + cell
	}
	return "  " + cell
}

// records are those that the page of operations lists.
func (s *screen) records(now time.Time) []OperationRecord {
	return records(s.look.Inputs.Open, s.look.Inputs.Operations, now)
}

// list is what `suffrage operations list` shows.
func (s *screen) list(w *sheet, now time.Time) {
	all := s.records(now)
	if s.look.Inputs.View.Error != "" && len(all) == 0 {
		fmt.Fprintln(w, "the operations are unknown, because etcd cannot be read")
		return
	}
	if s.look.Inputs.Open == nil && len(all) == 0 {
		fmt.Fprintln(w, "no operation has ended yet")
		return
	}
	rows := operationRows(all, now)
	rows[0][0] = "  " + rows[0][0]
	for i, r := range all {
		rows[i+1][0] = chosen(r.ID == s.operation, r.ID)
	}
	s.table(w, rows, 6, 4, 3)
}

// record is what `suffrage operations show` shows.
func (s *screen) record(w *sheet, now time.Time) {
	for _, r := range s.records(now) {
		if r.ID == s.operation {
			r.print(w)
			return
		}
	}
	fmt.Fprintf(w, "operation %s is not among the newest any more: suffrage operations show %[1]s\n", s.operation)
}

// table leaves out columns that there is no room for, and says so.
func (s *screen) table(w *sheet, rows [][]string, spare ...int) {
	rows, left := fit(rows, w.width, spare...)
	table(w, rows)
	if len(left) > 0 {
		fmt.Fprintln(w, wrapOn(w, "no room for "+strings.Join(left, ", ")+": enter shows all, or a wider terminal", "  "))
	}
}

// figureColumns are the signals that the fleet's table has a column for.
var figureColumns = append([]fitness.Signal{fitness.RTT}, fitness.HostSignals[:]...)

// What of the fleet's table may go where there is no room: figures only where all of
// them are within their limits.
const (
	markColumn, sinceColumn = 2, 4
	firstFigure             = 5
)

func (s *screen) fleet(w *sheet, now time.Time) {
	st := s.status
	st.printService(w, now)
	st.printController(w, now)
	printLeadership(w, st.Decision, now)
	st.printRequest(w, now)
	if op := st.Decision.Operation; op != nil && st.Decision.Step == nil {
		fmt.Fprintf(w, "under way: %s (operation %s, begun %s), and held up\n", op.Title(), op.ID, ago(op.Begun, now))
	}
	fmt.Fprintln(w)
	rows := [][]string{{"  HOST", "ROLE", "MARK", "VERDICT", "SINCE"}}
	for _, c := range figureColumns {
		rows[0] = append(rows[0], c.Spec().Column)
	}
	blamed := map[int]bool{}
	for _, h := range st.Hosts {
		row := []string{chosen(h.Host == s.host, h.Host), besides(h.Role, h.Grade), st.mark(h), st.state(h), st.since(h, now)}
		for _, c := range figureColumns {
			figure := s.figure(h.Verdict, c)
			blamed[len(row)] = blamed[len(row)] || strings.HasSuffix(figure, "!")
			row = append(row, figure)
		}
		rows = append(rows, row)
	}
	var spare []int
	for _, column := range []int{firstFigure + 4, sinceColumn, markColumn, firstFigure + 2, firstFigure + 3, firstFigure + 1, firstFigure} {
		if !blamed[column] {
			spare = append(spare, column)
		}
	}
	s.table(w, rows, spare...)
	fmt.Fprintln(w)
	st.printDecision(w, now)
	st.printWarnings(w)
	st.printReasons(w)
}

// figure is the worst that a host has of a signal, as its own readings and those
// of its peers' ways to it say; "!" where it is why the host is unfit, "?" where no
// window is full. That a pair is slow is the fault of one end, mostly: the other
// gets no "!".
func (s *screen) figure(v fitness.Verdict, sig fitness.Signal) string {
	worst := page.WorstReading(s.look.Inputs, v.Host, sig)
	blamed := slices.ContainsFunc(v.Reasons, func(r fitness.Reason) bool { return r.Signal == sig && r.Band == fitness.Over })
	if worst == nil {
		if blamed {
			return "?!"
		}
		return "?"
	}
	text := worst.Figure.Text(sig.Unit())
	if blamed {
		text += "!"
	}
	return text
}
