package request

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"suffrage/membership"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func TestEndOf(t *testing.T) {
	swap := membership.Request{Out: "h3", In: "h4", By: "anna", At: noon}
	five := membership.Request{Target: 5, By: "anna", At: noon}
	endedAt := func(at time.Time) []membership.Operation {
		return []membership.Operation{{Out: "h3", In: "h4", By: "anna", Ended: at}}
	}
	refused := membership.Decision{Voters: 3, Refusals: []membership.Refusal{{Summary: "h3 is pinned"}, {Summary: "h4 is\nslow"}}}
	refusal := &End{Refused, "h3 is pinned; h4 is slow"}
	for name, c := range map[string]struct {
		in   membership.Inputs
		d    membership.Decision
		want *End
	}{
		"started":            {in: membership.Inputs{Request: &swap, Open: &membership.Operation{Out: "h3", In: "h4", By: "anna"}}},
		"started, and ended": {membership.Inputs{Request: &swap, Operations: endedAt(noon.Add(time.Minute))}, refused, nil},
		"refused":            {membership.Inputs{Request: &swap}, refused, refusal},
		"a refused retry":    {membership.Inputs{Request: &swap, Operations: endedAt(noon.Add(-time.Minute))}, refused, refusal},
		"somebody else's swap": {
			in:   membership.Inputs{Request: &swap, Open: &membership.Operation{ID: "7", Out: "h3", In: "h4", By: "ben"}},
			want: &End{Refused, "operation 7 (swap h3 → h4) came first"},
		},
		"a reached target": {membership.Inputs{Request: &five}, membership.Decision{Voters: 5}, &End{Outcome: Reached}},
		"a refused target": {membership.Inputs{Request: &five}, refused, refusal},
	} {
		if diff := cmp.Diff(c.want, EndOf(c.in, c.d)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestExpiry(t *testing.T) {
	swap, last := membership.Request{Out: "h3", In: "h4", At: noon}, noon.Add(membership.RequestTime)
	if end := Expiry(swap, last); end != nil {
		t.Errorf("in time: %v", end)
	}
	want := &End{Expired, "no controller in mode active has started it within 10 min"}
	if diff := cmp.Diff(want, Expiry(swap, last.Add(time.Second))); diff != "" {
		t.Error(diff)
	}
	if end := Expiry(membership.Request{Target: 5, At: noon}, noon.AddDate(1, 0, 0)); end != nil {
		t.Errorf("a number of voters: %v", end)
	}
}
