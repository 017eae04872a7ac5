package event

import (
	"slices"
	"testing"

	"suffrage/fitness"
	"suffrage/membership"
)

func TestUnfitVoterIsAProblem(t *testing.T) {
	slowLink := func(median fitness.Figure) func(*Round, *fitness.Verdict) {
		return func(r *Round, v *fitness.Verdict) {
			v.Reasons[0].Signal, v.Reasons[0].Peer = fitness.RTT, "h1"
			limit := fitness.Limit{Voter: 0.1}
			r.Inputs.Readings = []fitness.Reading{{Signal: fitness.RTT, Host: "h1", Peer: "h3", P50: median, Limit: limit}}
		}
	}
	for name, c := range map[string]struct {
		change func(*Round, *fitness.Verdict)
		want   string
	}{
		"for a whole window": {func(*Round, *fitness.Verdict) {}, "clear"},
		"although its swap waits": {func(r *Round, _ *fitness.Verdict) {
			r.Decision.Refusals = []membership.Refusal{{Code: membership.CooldownRunning, Kind: membership.Hold}}
		}, "clear"},
		"its swap begins": {func(r *Round, _ *fitness.Verdict) {
			r.Decision.Mode, r.Decision.Plan = membership.Active, &membership.Plan{Out: "h3", In: "h4"}
			r.Decision.Destination = &membership.Destination{Swaps: []membership.Exchange{{Out: "h3", In: "h4"}}}
		}, "undecided"},
		"its swap hangs": {func(r *Round, _ *fitness.Verdict) {
			op := &membership.Operation{ID: "op", Out: "h3", In: "h4", Begun: minute(-60)}
			r.Decision.Mode, r.Decision.Operation, r.Inputs.Open = membership.Active, op, op
		}, "clear"},
		"a disk near its limit": {func(_ *Round, v *fitness.Verdict) { v.Reasons[0].Figure = 0.011 }, "mild"},
		"a few slow pings":      {slowLink(0.01), "mild"},
		"a slow link":           {slowLink(0.2), "clear"},
		"a link that was down":  {slowLink(fitness.Inf), "mild"},
		"not yet for that long": {func(_ *Round, v *fitness.Verdict) { v.Whole = false }, "undecided"},
		"unknown":               {func(_ *Round, v *fitness.Verdict) { *v = fitness.Verdict{Host: v.Host} }, "undecided"},
		"silent":                {func(r *Round, _ *fitness.Verdict) { r.Inputs.View.Members[2].Responding = false }, "undecided"},
		"fit again":             {func(_ *Round, v *fitness.Verdict) { v.Status, v.Reasons = fitness.Fit, nil }, "ruled out"},
		"a standby":             {func(_ *Round, v *fitness.Verdict) { v.Host = "h4" }, "ruled out"},
		"like all hosts": {func(r *Round, _ *fitness.Verdict) {
			r.Decision.Shared = []fitness.Signal{fitness.WALFsync}
		}, "ruled out"},
	} {
		r := healthyRound()
		v := fitness.Verdict{Host: "h3", Status: fitness.Unfit, Whole: true, Held: fitness.Whole,
			Reasons: []fitness.Reason{{Signal: fitness.WALFsync, Band: fitness.Over, Figure: 0.2, Limit: 0.01}}}
		c.change(&r, &v)
		r.Decision.Verdicts = []fitness.Verdict{v}

		f, id, got := r.Findings(), ID{VoterUnfit, v.Host}, "undecided"
		switch {
		case f.RulesOut(id):
			got = "ruled out"
		case slices.ContainsFunc(f.Problems, func(n Notice) bool { return n.ID == id && n.Mild }):
			got = "mild"
		case f.Shows(id):
			got = "clear"
		}
		if got != c.want {
			t.Errorf("%s: it is %s, want %s", name, got, c.want)
		}
	}
}
