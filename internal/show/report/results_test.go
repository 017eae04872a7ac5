package report

import (
	"strings"
	"testing"

	"suffrage/membership"
	"suffrage/membership/timeline"
)

func TestReportTellsACompletedSwapInThePastTense(t *testing.T) {
	way := &membership.Destination{Voters: []string{"h1", "h2", "h4"}, Swaps: []membership.Exchange{{Out: "h3", In: "h4"}}}
	active := func(m *timeline.Moment) { m.Mode = membership.Active }
	swapped := func(m *timeline.Moment) { m.Voters = way.Voters }
	swapping := func(m *timeline.Moment) {
		m.Kind, m.Operation, m.Out, m.In = membership.StepNext, "op", "h3", "h4"
		m.Outlook.Placement, m.Outlook.Destination = membership.PlaceByLimits, way
	}
	check := func(r Report, want ...string) {
		t.Helper()
		text := textOf(r)
		for _, w := range want {
			if !strings.Contains(text, w) || strings.Contains(text, "would have") && r.Answer.Outcomes == nil {
				t.Errorf("want %q, and no \"would have\", in: %s", w, text)
			}
		}
		if strings.Contains(text, "would have become") {
			t.Errorf("the swap is real: %s", text)
		}
	}

	check(hours(during(1, active, swapping)), "Suffrage chose the voters h1, h2, h4, and has not reached them.")

	// The operation still cleans up after the voters have changed.
	r := hours(during(1, active, swapping), during(0.1, active, swapping, swapped), during(2, active, swapped))
	check(r, "It ran 1 operation: swap h3 → h4.", "suffrage operations list")

	op := membership.Operation{ID: "op", Out: "h3", In: "h4", Outcome: membership.Completed, Ended: r.From.Add(70 * minute)}
	older, undone, outside := op, op, op
	older.ID, undone.ID, undone.Outcome = "older", "undone", membership.Undone
	outside.ID, outside.Ended = "outside", r.From.Add(-minute)
	op.Figures = []membership.Datum{
		{Name: "goal_write_before", Value: 0.2}, {Name: "goal_write_promised", Value: 0.002}, {Name: "goal_write_since", Value: 0.0021},
	}
	r.AddResults([]membership.Operation{op, older, undone, outside})

	check(r, "it moved the vote of h3 to h4. The write time: 200 ms before, 2.00 ms promised, 2.10 ms just after. Writes became faster.",
		"computed from measured", "It recorded no write times.", "its attempt to swap h3 → h4 was undone.")
	if len(r.Results) != 3 {
		t.Errorf("results: %+v", r.Results)
	}
}
