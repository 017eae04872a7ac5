package view

import (
	"bytes"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

func TestOperationsSayWhetherTheyWereWorthIt(t *testing.T) {
	const source = "computed from measured"
	for _, c := range []struct {
		outcome                 membership.Outcome
		before, promised, since fitness.Figure
		list, show              string
	}{
		{membership.Completed, 0.2, 0.002, 0.0021, "200 ms before, 2.00 ms promised, 2.10 ms just after", "Writes became faster. Write times"},
		{membership.Completed, 0.2, 0.002, 0.05, source, "faster, but less so than promised"},
		{membership.Completed, 0.002, 0.002, 0.05, "50.0 ms just after", "Writes became slower."},
		{membership.Completed, 0.002, 0.002, 0.0025, "2.50 ms just after", "Writes stayed about as fast."},
		{membership.Completed, 0.00254, 0.00255, 0.00109, "1.09 ms just after", "No gain was promised."},
		{membership.Completed, 0.2, 0.002, 0, "2.00 ms promised, not measured since", source},
		{membership.Undone, 0.2, 0.002, 0, "undone", "2.00 ms promised worst p99"},
		// An older controller began it, or ran all of it.
		{membership.Completed, 0, 0, 0.002, "write time: 2.00 ms just after", "write time 2.00 ms just after"},
		{membership.Completed, 0, 0, 0, "worst p99: 62.0 ms before", "write time not recorded"},
	} {
		op := membership.Operation{ID: "20260301t000000-1", Out: "h3", In: "h4", By: membership.ByController, Outcome: c.outcome,
			WorstBefore: new(fitness.Figure(0.062))}
		for name, took := range map[string]fitness.Figure{"before": c.before, "promised": c.promised, "since": c.since} {
			if took > 0 {
				op.Figures = append(op.Figures, membership.Datum{Name: "goal_write_" + name, Value: took, Unit: "s"})
			}
		}
		r := NewOperationRecord(op, time.Time{})

		var list, show bytes.Buffer
		PrintOperations(&list, []OperationRecord{r}, time.Time{})
		r.Print(&show)

		checkFits(t, list.String()+show.String(), 24)
		wantTexts(t, "list", &list, c.list)
		wantTexts(t, "show", &show, c.show)
	}
}
