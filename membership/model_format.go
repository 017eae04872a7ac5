package membership

import (
	"cmp"
	"fmt"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/text"
)

// formatVoters returns "1 voter" or "3 voters".
func formatVoters(n int) string { return text.Count(n, "voter") }

// formatBytes writes a size with its unit, such as MiB.
func formatBytes(n int64) string { return fitness.Figure(n).Text("B") }

// joinNames lists hosts with commas, or returns "none".
func joinNames(hosts []string) string { return cmp.Or(strings.Join(hosts, ", "), "none") }

// joinAtMost joins the first texts, and says how many more there are.
func joinAtMost(texts []string, most int) string {
	if more := len(texts) - most; more > 0 {
		return strings.Join(texts[:most], "; ") + fmt.Sprintf("; and %d more", more)
	}
	return strings.Join(texts, "; ")
}

// subjectOf returns what a signal measures, as the owner would call it.
func subjectOf(s fitness.Signal) string {
	switch {
	case s == fitness.RTT:
		return "link"
	case s.Spec().Disk:
		return "disk"
	case s == fitness.Stability:
		return "uptime"
	case s == fitness.Stall:
		return "CPU"
	}
	return strings.ToLower(s.Spec().Name)
}

// describeMiss continues a sentence about a host with the main reason of its verdict: "has a slow disk".
func describeMiss(v fitness.Verdict) string {
	if len(v.Reasons) == 0 {
		return "is " + v.Status.String()
	}
	switch r := v.Causes()[0]; {
	case r.Band == fitness.Unknown:
		return "is not fully measured"
	case r.Signal == fitness.Memory:
		return "has too little memory"
	case r.Signal == fitness.Stability:
		return "has not run without a break"
	case r.Signal == fitness.Stall:
		return "is short of CPU"
	case r.Signal == fitness.RTT && r.Figure == fitness.Inf:
		return "has a link that loses packets"
	default:
		return "has a slow " + subjectOf(r.Signal)
	}
}
