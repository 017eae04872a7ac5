package demo

import (
	"errors"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

func TestUnfitStandbysAreExplained(t *testing.T) {
	var out strings.Builder
	s := &story{
		o:      Options{Slow: map[string]time.Duration{"h3": time.Second}},
		tell:   &narrator{start: time.Now(), w: &out, width: func() int { return 0 }},
		slowed: true,
	}
	slowDisk := fitness.Reason{Signal: fitness.WALFsync, Band: fitness.Over, Figure: 0.3, Limit: 0.2}
	unfit := func(host string) fitness.Verdict {
		return fitness.Verdict{Host: host, Status: fitness.Unfit, Reasons: []fitness.Reason{slowDisk}}
	}
	s.show(membership.Decision{Verdicts: []fitness.Verdict{unfit("h2"), unfit("h3"), unfit("h4"), unfit("h5")}})
	s.show(membership.Decision{Verdicts: []fitness.Verdict{
		{Host: "h2", Status: fitness.Fit, Whole: true}, unfit("h3"), {Host: "h4", Status: fitness.Fit}, unfit("h5"),
	}})
	lines := strings.Split(s.explainTimeout(errors.New("timed out")).Error(), "\n")
	if want := "h4 was unfit: " + slowDisk.String(); len(lines) != 3 || lines[1] != want {
		t.Errorf("got %q, want three lines with %q", lines, want)
	}
}

func TestChangingRefusalsDoNotBuryTheResult(t *testing.T) {
	var out strings.Builder
	s := &story{o: Options{Until: UntilSwap}, tell: &narrator{w: &out, width: func() int { return 0 }}}
	for _, host := range []string{"h1", "h2", "h3", "h4"} {
		d := membership.Decision{Kind: membership.Refused, Refusals: []membership.Refusal{{Code: membership.NoCandidate, Subject: host}}}
		s.show(d)
		s.since = time.Time{} // it has lasted
		s.show(d)
	}
	if n := strings.Count(out.String(), "no vote moves"); n != 2 {
		t.Errorf("it told %d refusals, want 2:\n%s", n, &out)
	}
}
