package view

import (
	"fmt"
	"io"

	"suffrage/internal/rules/cause"
)

// printFinding writes a cause with its evidence and its remedy.
func printFinding(w io.Writer, f cause.Finding) {
	fmt.Fprintln(w, wrapOn(w, f.Summary+" "+f.Evidence, ""))
	if f.Next != nil {
		fmt.Fprintln(w, wrapOn(w, "→ "+f.Next.String(), "  "))
	}
}
