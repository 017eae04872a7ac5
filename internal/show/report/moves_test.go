package report

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/timeline"
)

func voting(voters ...string) func(*timeline.Moment) {
	return func(m *timeline.Moment) { m.Voters = voters }
}

func operating(m *timeline.Moment) {
	m.Kind, m.Operation, m.Out, m.In = membership.StepNext, "op", "h3", "h4"
}

func htmlOf(t *testing.T, r Report) string {
	t.Helper()
	var b strings.Builder
	if err := r.HTML(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestMovesAreFound(t *testing.T) {
	four, swapped := voting("h1", "h2", "h3", "h4"), voting("h1", "h2", "h4")
	for name, c := range map[string]struct {
		report Report
		want   []string
	}{
		"a swap is one move": {hours(during(1), during(1, operating, four), during(1, operating, swapped), during(1, swapped)),
			[]string{"2026-01-01 14:00: h3 → h4"}},
		"an undone swap is none":     {hours(during(1), during(1, operating, four), during(1, operating), during(1)), nil},
		"an unreadable etcd is none": {hours(during(1), during(1, voting()), during(1)), nil},
		"a voter comes and goes": {hours(during(1), during(1, operating, four), during(1, four), during(1)),
			[]string{"2026-01-01 15:00: − h4", "2026-01-01 13:00: + h4"}},
	} {
		if diff := cmp.Diff(c.want, c.report.moveMarks().List); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestEachChartMarksEachMove(t *testing.T) {
	swapped := voting("h1", "h2", "h4")
	led := func(m *timeline.Moment) { m.Leader = "h2" }
	page := htmlOf(t, hours(during(1, slow), during(2, swapped), during(1, swapped, led)))

	figures := regexp.MustCompile(`(?s)<figure>.*?</figure>`).FindAllString(page, -1)
	if len(figures) < 10 {
		t.Fatalf("the page has only %d charts", len(figures))
	}
	for _, figure := range figures {
		for _, want := range []string{`<line class="move" x1="25%"`, `>h3 → h4</text>`, `<line class="led" x1="75%"`} {
			if !strings.Contains(figure, want) {
				t.Errorf("%s is not in %.200s", want, figure)
			}
		}
	}
}

// Each move keeps its line, but only the newest of close moves has a label.
func TestLabelsOfMovesDoNotCoverEachOther(t *testing.T) {
	marks := hours(during(20), during(0.5, voting("h1", "h2", "h4")), during(3.5, voting("h1", "h4", "h5"))).moveMarks()
	if len(marks.Votes) != 2 || len(marks.Labels) != 1 || marks.Labels[0].Text != "h2 → h5" {
		t.Errorf("the marks are %+v", marks)
	}
}

// During a swap the controller predicts writes for the old and the new voters together. That is no time "before".
func TestReportHasOneTimeBeforeASwap(t *testing.T) {
	predicting := func(before fitness.Figure) func(*timeline.Moment) {
		return func(m *timeline.Moment) {
			m.Outlook.Placement = membership.PlaceByLimits
			m.Outlook.Destination = &membership.Destination{Voters: []string{"h1", "h2", "h4"},
				Swaps:  []membership.Exchange{{Out: "h3", In: "h4"}},
				Before: membership.WriteCost{Write: before}, After: membership.WriteCost{Write: 0.002}}
		}
	}
	r := hours(during(1, predicting(0.05)), during(1, operating, predicting(0.03)), during(2, voting("h1", "h2", "h4")))
	r.AddResults([]membership.Operation{{ID: "op", Out: "h3", In: "h4", Outcome: membership.Completed, Ended: r.From.Add(120 * minute),
		Figures: []membership.Datum{{Name: "goal_write_before", Value: 0.05}, {Name: "goal_write_since", Value: 0.0021}}}})

	page := htmlOf(t, r)
	for _, want := range []string{"50.0 ms before, 2.10 ms just after", "<td>50.0 ms</td>", ">2.10 ms after the move</text>"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	if strings.Contains(page, "30.0 ms") || r.writes.mean[Columns*3/8].seconds > 0 {
		t.Error("the page has the time from during the swap")
	}
}
