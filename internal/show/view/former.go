package view

import (
	"fmt"
	"io"

	"suffrage/internal/fleet"
)

// printFormerServers writes which pods run on former servers, and the commands that move them.
func (s Status) printFormerServers(w io.Writer) {
	if len(s.FormerServers) == 0 {
		return
	}
	fmt.Fprintln(w, "\nformer servers still run these pods:")
	for _, line := range s.FormerServers.PodLines() {
		fmt.Fprintln(w, wrapOn(w, line, "  "))
	}
	fmt.Fprintln(w, wrapOn(w, "Before you switch these hosts off, move the pods. "+fleet.DrainLosses+" Run in this order:", ""))
	for _, c := range s.FormerServers.Commands() {
		fmt.Fprintf(w, "  %s\n", c)
	}
	if c := s.FormerServers.OverrideBudgets(); c != nil {
		fmt.Fprintf(w, "If a disruption budget makes that time out, this ends its pods anyway:\n  %s\n", c)
	}
}
