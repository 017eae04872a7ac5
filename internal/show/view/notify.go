package view

import (
	"fmt"
	"io"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// NotifyResult is the result of notify test for one URL.
type NotifyResult struct {
	// URL is its number in this host's list, from 1. No output has the URL itself.
	URL int `json:"url"`
	// Service is such as "ntfy" or "smtp".
	Service string `json:"service"`
	// Error is why the message was not delivered; absent if it was.
	Error string `json:"error,omitempty"`
	// Hosts are this host and the others that answer and have the same URL; absent in a fleet without agents.
	Hosts []string `json:"hosts,omitempty"`
}

// PrintNotifyResults writes the results of notify test.
func PrintNotifyResults(w io.Writer, results []NotifyResult) {
	for _, r := range results {
		if r.Error != "" {
			fmt.Fprintf(w, "URL %d (%s): not delivered\n%s\n", r.URL, r.Service, text.Wrap(80, r.Error, "  "))
			fmt.Fprintf(w, "  → check the service, or set the URLs again:\n    %s\n", advice.Sudo("suffrage config set --local notify -"))
			continue
		}
		fmt.Fprintf(w, "URL %d (%s): delivered\n", r.URL, r.Service)
		if len(r.Hosts) == 1 {
			fmt.Fprintln(w, text.Wrap(80, fmt.Sprintf("warning: no other host that answers has it, so nobody tells you if %s dies", r.Hosts[0]), "  "))
			fmt.Fprintf(w, "  → %s\n", advice.Sudo("suffrage config set --local notify -").On("the other hosts"))
		} else if len(r.Hosts) > 1 {
			fmt.Fprintln(w, text.Wrap(80, "it is set on "+strings.Join(r.Hosts, ", "), "  "))
		}
	}
}
