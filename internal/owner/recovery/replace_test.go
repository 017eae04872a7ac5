package recovery

import (
	"testing"

	"suffrage/internal/show/view"
	"suffrage/membership"
)

func TestWantedVoters(t *testing.T) {
	ended := func(out string, dead bool, after int) membership.Operation {
		return membership.Operation{Out: out, Dead: dead, Outcome: membership.Completed, MembersAfter: make([]string, after)}
	}
	for name, c := range map[string]struct {
		newestFirst []membership.Operation
		want        int
	}{
		"a standby":           {nil, 0},
		"one of three":        {[]membership.Operation{ended("h1", true, 2)}, 3},
		"the second of five":  {[]membership.Operation{ended("h1", true, 3), ended("h2", true, 4)}, 5},
		"another host":        {[]membership.Operation{ended("h2", true, 2)}, 0},
		"the owner shrank it": {[]membership.Operation{ended("h5", false, 3), ended("h1", true, 4)}, 0},
		"swapped out":         {[]membership.Operation{ended("h1", false, 3)}, 0},
		"replaced before":     {[]membership.Operation{ended("h5", true, 4), ended("", false, 5), ended("h1", true, 4)}, 0},
	} {
		if got := wantedVoters(membership.Inputs{Operations: c.newestFirst}, "h1"); got != c.want {
			t.Errorf("%s: %d voters, want %d", name, got, c.want)
		}
	}
}

// Its removal must not make the fleet grow to five.
func TestExtraVoterNeedsNoReplacement(t *testing.T) {
	in := membership.Inputs{Policy: membership.Policy{Target: 3}, Operations: []membership.Operation{
		{Out: "h1", Dead: true, Outcome: membership.Completed, MembersAfter: make([]string, 3)},
	}}
	if got := wantedVoters(in, "h1"); got != 0 {
		t.Errorf("%d voters are wanted", got)
	}
}

func TestFormerMode(t *testing.T) {
	h1, h2 := &replacer{Host: "h1"}, &replacer{Host: "h2"}
	for reason, want := range map[string]string{"for host replace h1; afterwards dry-run": "dry-run", h2.modeReasonPrefix() + "lead": "", h1.modeReasonPrefix() + "x": "", "my own": ""} {
		if got := h1.formerMode(view.Mode{Mode: membership.Active, Reason: reason}); got != want {
			t.Errorf("%q: %q, want %q", reason, got, want)
		}
	}
}
