package view

import (
	"fmt"
	"io"
	"strings"

	"suffrage/internal/service/incidentlog"
)

// printIncidents lists a host's incidents, the newest first.
func printIncidents(w io.Writer, r *incidentlog.Record) {
	if len(r.List) > 0 {
		fmt.Fprintln(w, "INCIDENTS of the last two days")
	}

	for _, i := range r.List {
		when := i.From.UTC().Format("Jan 2 15:04:05 MST")
		fmt.Fprintln(w, strings.TrimSuffix(when+", "+i.Length(), ", "))
		fmt.Fprintln(w, wrapOn(w, i.Describe(), "  "))
	}
	for _, note := range r.Notes() {
		fmt.Fprintln(w, wrapOn(w, note, ""))
	}
}
