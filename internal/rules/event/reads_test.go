package event

import (
	"testing"

	"suffrage/fitness"
	"suffrage/membership"
)

// The owner must not hear that the problem is over while nobody knows that.
func TestOnlyQuickReadsEndTheProblem(t *testing.T) {
	for name, c := range map[string]struct {
		reads  []membership.ReadCheck
		isOver bool
	}{
		"quick":             {[]membership.ReadCheck{{Host: "h3", Read: 0.002, Limit: 0.025}}, true},
		"not measured":      {nil, false},
		"without a limit":   {[]membership.ReadCheck{{Host: "h3", Read: 0.2, Limit: fitness.Inf}}, false},
		"slow, for a cause": {[]membership.ReadCheck{{Host: "h3", Read: 0.2, Limit: 0.025, IsSlow: true}}, false},
	} {
		var f Findings
		f.addSlowReads(Round{Decision: membership.Decision{Reads: c.reads}})
		if got := f.RulesOut(ID{Kind: ReadsSlow}); got != c.isOver {
			t.Errorf("%s: the problem is over: %v", name, got)
		}
	}
}
