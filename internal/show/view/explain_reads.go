package view

import (
	"fmt"
	"io"
	"slices"

	"suffrage/internal/base/lists"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
)

// addReads adds the measured reads through the host.
func (e *Explanation) addReads(l fleet.State) {
	isOwn := func(c membership.ReadCheck) bool { return c.Host == e.Host.Name }
	e.Reads = lists.Find(l.Decision.Reads, isOwn)
	if slices.ContainsFunc(diagnosis.FindUnexplainedReads(l.Inputs, l.Decision), isOwn) {
		e.unexplained = []membership.ReadCheck{*e.Reads}
	}
}

// printWrites writes a voter's predicted writes, and the measured reads that check them. It leaves out a refuted prediction.
func (e Explanation) printWrites(w io.Writer) {
	var lines []string
	if isRefuted := e.Reads != nil && e.Reads.IsSlow; e.leadership != nil && !isRefuted && (e.Role == "voter" || e.Role == "leader") {
		lines = append(lines, "lately, "+e.leadership.String())
	}
	if e.Reads != nil && len(e.unexplained) == 0 {
		lines = append(lines, "measured: a read through "+e.Host.Name+" takes "+e.Reads.Read.Text("s"))
	}
	for i, line := range lines {
		if i == 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintln(w, wrapOn(w, line, ""))
	}
}
