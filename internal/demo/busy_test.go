package demo

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

func TestFailureOnAStarvedMachineNamesTheCause(t *testing.T) {
	raw := newFailure("etcd did not take the owner's marks within 1m30s", "rpc error: context deadline exceeded", "See the logs")
	const plain = `demo: etcd did not take the owner's marks within 1m30s
This machine is too busy: the demo gets 4% of a core, and needs about 25%.
It cannot succeed here. Try again when the machine is idle, or use another one.`
	for name, c := range map[string]struct {
		atStart, atEnd float64
		err            error
		want           string
	}{
		"busy at the start": {0.04, 1, errors.Join(raw), plain},
		"busy at the end":   {1, 0.04, raw, plain},
		"not measured":      {0, 0.04, raw, plain},
		"idle":              {1, 1, raw, raw.Error()},
		"Ctrl-C":            {0.04, 0.04, context.Canceled, "context canceled"},
	} {
		o := Options{share: c.atStart, measure: func() float64 { return c.atEnd }}
		if got := o.blameMachine(c.err).Error(); got != c.want {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}

func TestStarvedDemoGivesUp(t *testing.T) {
	for name, c := range map[string]struct {
		o                  Options
		isDisturbed        bool
		failures, messages int
	}{
		"in a script":      {Options{share: 0.04, Until: UntilSwap}, true, 1, 0},
		"in a terminal":    {Options{share: 0.04}, true, 0, 1},
		"it works anyway":  {Options{share: 0.04, Until: UntilSwap}, false, 0, 0},
		"half of one core": {Options{share: 0.5, Until: UntilSwap}, true, 0, 0},
	} {
		var out strings.Builder
		c.o.Period = time.Second
		s, failures := &story{o: c.o, tell: &narrator{w: &out}}, 0
		for n := range 2 * starvedWindows * fitness.WindowSize {
			if s.giveUpIfStarved(c.isDisturbed, time.Unix(int64(n), 0)) != nil {
				failures++
			}
		}
		if failures != c.failures || strings.Count(out.String(), "cannot succeed") != c.messages {
			t.Errorf("%s: %d failures, and it said %q", name, failures, &out)
		}
	}
}

func TestRefusalsThatTheMachineCausesAreToldPlainly(t *testing.T) {
	slow := []fitness.Verdict{{Host: "h5", Status: fitness.Marginal, Reasons: []fitness.Reason{{Signal: fitness.RTT, Band: fitness.Between}}}}
	for want, r := range map[string]membership.Refusal{
		"this machine is so busy that h5 is slow too": {Code: membership.NoCandidate, Kind: membership.Hold, Subject: "h5", Detail: "p99"},
		"etcd does not answer in time":                {Code: membership.MembershipUnknown, Detail: "rpc error"},
		"no mark":                                     {Code: membership.NoCandidate, Kind: membership.Owner, Subject: "h5", Detail: "no mark"},
	} {
		var out strings.Builder
		s := &story{slowed: true, tell: &narrator{start: time.Now(), w: &out, width: func() int { return 0 }}}
		d := membership.Decision{Kind: membership.Refused, Verdicts: slow, Refusals: []membership.Refusal{r}}
		s.show(d)
		s.since = time.Time{} // it has lasted
		s.show(d)
		if !strings.HasSuffix(out.String(), ": "+want+"\n") {
			t.Errorf("it says %q, want %q", &out, want)
		}
	}
}
