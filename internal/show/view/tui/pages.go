package tui

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/show/view"
)

// records are those that the page of operations lists.
func (s *screen) records(now time.Time) []view.OperationRecord {
	return view.OperationRecords(s.state.Inputs.Open, s.state.Inputs.Operations, now)
}

// table leaves out columns that there is no room for, and says so.
func (s *screen) table(w *view.SizedBuffer, rows [][]string, spare ...int) {
	rows, left := fitColumns(rows, w.Width, spare...)
	view.Table(w, rows)
	if len(left) > 0 {
		fmt.Fprintln(w, text.Wrap(w.Width, "no room for "+strings.Join(left, ", ")+": enter shows all, or a wider terminal", "  "))
	}
}

// figureColumns returns the signals that the fleet's table has a column for. Stalls get one only while a host has some.
func figureColumns(readings []fitness.Reading) []fitness.Signal {
	hasStalls := slices.ContainsFunc(readings, func(r fitness.Reading) bool {
		return r.Signal == fitness.Stall && r.Figure >= fitness.NotableStall
	})
	all := append([]fitness.Signal{fitness.RTT}, fitness.HostSignals[:]...)
	return slices.DeleteFunc(all, func(s fitness.Signal) bool { return s == fitness.Stall && !hasStalls })
}

// What of the fleet's table may go where there is no room: figures only where all of
// them are within their limits.
const (
	markColumn, sinceColumn = 2, 4
	firstFigure             = 5
)

// figureCell is a host's own figure. It has "!" if that makes the host unfit, and is "?" until a window is full.
func figureCell(f view.OwnFigure) string {
	cell := "?"
	if f.Known {
		cell = f.Figure.Text(f.Signal.Unit())
	}
	if f.Blamed {
		cell += "!"
	}
	return cell
}

// applyUpdate keeps a look. One that failed leaves the picture, and says so.
func (s *screen) applyUpdate(l update) {
	s.err = l.err
	if l.err != nil {
		return
	}
	s.state, s.at = l.state, l.at
	s.status = view.NewStatus(s.settings, l.state)
	s.answer = s.status.Answer()
	s.keepChoice(s.hosts(), &s.host)
	s.keepChoice(s.operationIDs(), &s.operation)
}

func (s *screen) printFleet(w *view.SizedBuffer, now time.Time) {
	st := s.status
	s.answer.Print(w)
	rows := [][]string{{"  HOST", "ROLE", "MARK", "VERDICT", "SINCE"}}
	own, columns := map[fitness.Signal]map[string]view.OwnFigure{}, figureColumns(s.state.Inputs.Readings)
	for _, c := range columns {
		// Not the worst of all its round trips: OwnFigures leaves out slower peers.
		rows[0] = append(rows[0], strings.Replace(c.Spec().Column, "WORST", "OWN", 1))
		own[c] = view.OwnFigures(s.state.Inputs, s.state.Decision, c)
	}
	blamed := map[int]bool{}
	for _, h := range st.Hosts {
		row := append(st.HostRow(h, s.answer), st.Since(h, now))
		row[0] = withCursor(h.Host == s.host, h.Host)
		for _, c := range columns {
			figure := figureCell(own[c][h.Host])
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
	s.answer.PrintMode(w)
}

// printOperations is what `suffrage operations list` shows.
func (s *screen) printOperations(w *view.SizedBuffer, now time.Time) {
	all := s.records(now)
	if s.state.Inputs.View.Error != "" && len(all) == 0 {
		fmt.Fprintln(w, "the operations are unknown, because etcd cannot be read")
		return
	}
	if s.state.Inputs.Open == nil && len(all) == 0 {
		fmt.Fprintln(w, "no operation has ended yet")
		return
	}
	rows := view.OperationRows(all, now)
	rows[0][0] = "  " + rows[0][0]
	for i, r := range all {
		rows[i+1][0] = withCursor(r.ID == s.operation, r.ID)
	}
	s.table(w, rows, 6, 4, 3)
	if slices.ContainsFunc(all, func(r view.OperationRecord) bool { return r.WriteTimes.Since > 0 }) {
		fmt.Fprintf(w, "\n%s\n", view.WriteTimesSource)
	}
}

// printOperation is what `suffrage operations show` shows.
func (s *screen) printOperation(w *view.SizedBuffer, now time.Time) {
	for _, r := range s.records(now) {
		if r.ID == s.operation {
			r.Print(w)
			return
		}
	}
	fmt.Fprintf(w, "operation %s is not among the newest any more: %s\n",
		s.operation, advice.Run("suffrage operations show %s", s.operation))
}

// withCursor puts the mark before the row that is chosen.
func withCursor(is bool, cell string) string {
	if is {
		return cursor + cell
	}
	return "  " + cell
}

// tableWidth is how wide a table of these rows gets.
func tableWidth(rows [][]string) int {
	var b bytes.Buffer
	view.Table(&b, rows)
	most := 0
	for line := range strings.Lines(b.String()) {
		most = max(most, len([]rune(strings.TrimRight(line, "\n"))))
	}
	return most
}

// fitColumns leaves columns out of a table until it is no wider than there is room for, those
// first that are named first, and gives the headings of those that went.
func fitColumns(rows [][]string, width int, spare ...int) (_ [][]string, left []string) {
	gone := map[int]bool{}
	kept := rows
	for _, column := range spare {
		if tableWidth(kept) <= width {
			break
		}
		gone[column] = true
		left = append(left, rows[0][column])
		kept = nil
		for _, r := range rows {
			var row []string
			for i, cell := range r {
				if !gone[i] {
					row = append(row, cell)
				}
			}
			kept = append(kept, row)
		}
	}
	return kept, left
}
