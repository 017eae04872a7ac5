package demo

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/membership"
)

// noteUnfit remembers the last bad verdict of each host that the demo has not slowed down.
// A host that is fit again stays noted until that has held for a window, because it
// cannot get a vote before.
func (s *story) noteUnfit(d membership.Decision) {
	if s.unfit == nil {
		s.unfit = map[string]fitness.Verdict{}
	}
	for _, v := range d.Verdicts {
		onPurpose := s.slowed && (s.o.Slow[v.Host] > 0 || s.o.SlowDisk[v.Host] > 0)
		switch {
		case onPurpose, v.Status == fitness.Fit && v.Whole:
			delete(s.unfit, v.Host)
		case v.Status != fitness.Fit:
			s.unfit[v.Host] = v
		}
	}
}

// explainUnfit prints these hosts, each with its worst measurement.
func (s *story) explainUnfit() {
	if len(s.unfit) == 0 {
		return
	}
	lines := []string{"these hosts did not stay fit, although the demo did not slow them:"}
	for _, host := range slices.Sorted(maps.Keys(s.unfit)) {
		v := s.unfit[host]
		v.Reasons = v.Reasons[:min(1, len(v.Reasons))]
		lines = append(lines, fmt.Sprintf("%s was %s", host, v))
	}
	lines = append(lines, "all hosts share this machine: if it is busy, try again when it is idle")
	s.tell.say("%s", strings.Join(lines, "\n"))
}
