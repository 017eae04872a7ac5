package demo

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"suffrage/internal/base/text"
)

// failure is an error of three lines: what happened, why, and what to do.
type failure struct{ what, why, next string }

func newFailure(what, why, next string) error {
	return failure{what, text.Clip(text.Line(why), columns-4), next}
}

func (f failure) Error() string { return fmt.Sprintf("demo: %s\n%s\n%s", f.what, f.why, f.next) }

// explainTimeout says why the demo has not reached its end. A host that is unfit by itself causes many refusals,
// so it comes first.
func (s *story) explainTimeout(cause error) error {
	if unfit := s.firstUnfit(); unfit != "" {
		return newFailure(cause.Error(), unfit, "All hosts share this machine. Try again when it is idle.")
	}
	return newFailure(cause.Error(), "The last decision: "+s.last(), "To give the demo more time, use --for.")
}

// firstUnfit names a host that did not stay fit although the demo did not slow it, with its worst measurement. It
// returns "" if there is none.
func (s *story) firstUnfit() string {
	if len(s.unfit) == 0 {
		return ""
	}
	v := s.unfit[slices.Min(slices.Collect(maps.Keys(s.unfit)))]
	v.Reasons = v.Reasons[:min(1, len(v.Reasons))]
	return fmt.Sprintf("%s was %s", v.Host, v)
}

// lastLogLine returns the last line of a log.
func lastLogLine(path string) string {
	lines := strings.Split(logTail(path), "\n")
	return strings.TrimSpace(lines[len(lines)-1])
}
