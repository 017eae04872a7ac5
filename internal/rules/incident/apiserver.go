package incident

import (
	"regexp"
	"slices"
	"strings"
)

// apiTimeouts are parts of the errors with which the API server gives a request up, or K3s's own clients hear of that.
var apiTimeouts = []string{
	"http: Handler timeout",
	"Post-timeout activity",
	"Timeout or abort while handling",
	"unable to return a response in the time allotted",
	"request did not complete within",
	"etcdserver: request timed out",
}

var (
	// anyTimeout has a part of each of Go's errors about a timeout.
	anyTimeout = []string{"imeout", "timed out", "deadline exceeded"}
	// ownRequest matches the start of a client's error after a request to the API server of this host.
	ownRequest = regexp.MustCompile(`^(?:127\.0\.0\.1|\[::1\]):\d+/apis?/`)
	// streams are parts of the requests that last for as long as their client wants.
	streams = []string{"/log,", "verb:CONNECT", "verb:WATCH"}
)

// isAPITimeout leaves out the timeouts of webhooks, registries and probes, which say nothing about this server.
func isAPITimeout(message string) bool {
	if containsAny(message, apiTimeouts) {
		return true
	}

	// The URL has the word "timeout" too.
	_, request, _ := strings.Cut(message, "https://")
	url, failure, _ := strings.Cut(request, " ")
	return containsAny(failure, anyTimeout) && ownRequest.MatchString(url)
}

// parseTrace reads the first line that the API server logs about a slow request. Other traces have no audit ID.
func parseTrace(message string) sign {
	if !strings.HasPrefix(message, "Trace[") {
		return sign{}
	}

	request, rest, _ := strings.Cut(message, "(total time: ")
	total, _, _ := strings.Cut(rest, ")")
	took := parseDuration(total)
	if took < longAnswer || !strings.Contains(request, "audit-id:") || containsAny(request, streams) {
		return sign{}
	}
	return sign{kind: SlowAPI, longest: took, text: strings.TrimSpace(request)}
}

func isAboutAPI(k Kind) bool { return k == Timeouts || k == SlowAPI }

func containsAny(text string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}
