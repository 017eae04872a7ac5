package membership

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/text"
)

// formatVoters returns "1 voter" or "3 voters".
func formatVoters(n int) string { return text.Count(n, "voter") }

// formatTime writes a time in UTC, as in RFC 3339.
func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// formatBytes writes a size with its unit, such as MiB.
func formatBytes(n int64) string { return fitness.Figure(n).Text("B") }

// joinNames lists hosts with commas, or returns "none".
func joinNames(hosts []string) string { return cmp.Or(strings.Join(hosts, ", "), "none") }

// joinWithAnd returns "h1, h2 and h3". It needs at least one host.
func joinWithAnd(hosts []string) string {
	last := len(hosts) - 1
	if last == 0 {
		return hosts[0]
	}
	return strings.Join(hosts[:last], ", ") + " and " + hosts[last]
}

// joinAtMost joins the first texts, and says how many more there are.
func joinAtMost(texts []string, most int) string {
	if more := len(texts) - most; more > 0 {
		return strings.Join(texts[:most], "; ") + fmt.Sprintf("; and %d more", more)
	}
	return strings.Join(texts, "; ")
}
