package demo

import (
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
	s.explainUnfit()
	for host, want := range map[string]bool{"h2": false, "h3": false, "h4": true, "h5": true} {
		if got := strings.Contains(strings.Join(strings.Fields(out.String()), " "), host+" was unfit: "+slowDisk.String()); got != want {
			t.Errorf("%s is named: %t, want %t:\n%s", host, got, want, &out)
		}
	}
}
