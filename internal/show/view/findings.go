package view

import (
	"fmt"
	"io"
	"strings"

	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/diagnosis"
)

// printFinding writes a cause with its evidence and its remedy.
func printFinding(w io.Writer, f cause.Finding) {
	fmt.Fprintln(w, wrapOn(w, f.Summary+" "+f.Evidence, ""))
	if f.Next != nil {
		fmt.Fprintln(w, wrapOn(w, "→ "+f.Next.String(), "  "))
	}
}

// printCauses writes the findings that the first lines lack. Slow disks and links share a line, because the verdicts have their figures,
// and the decision says what to do.
func (s Status) printCauses(w io.Writer) {
	var slow []string
	for i, f := range s.Findings {
		switch {
		case diagnosis.IsSlowness(f):
			slow = append(slow, f.Summary)
		case s.silence(f.Host).Voter == "" || diagnosis.FindOutage(s.view, s.Findings, f.Host) != &s.Findings[i]:
			printFinding(w, f)
		}
	}
	if slow != nil {
		fmt.Fprintln(w, wrapOn(w, strings.Join(slow, " "), ""))
	}
}
