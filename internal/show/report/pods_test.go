package report

import (
	"slices"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/membership"
)

func TestReportNamesStayingPods(t *testing.T) {
	swapOf := func(p membership.Placement, out string) Outcome {
		return Outcome{Placement: p, Destination: membership.Destination{Swaps: []membership.Exchange{{Out: out, In: "h4"}}}}
	}
	a := Answer{Verdict: Yes, Placement: membership.PlaceByLimits,
		Outcomes: []Outcome{swapOf(membership.PlaceByLimits, "h3"), swapOf(membership.PlaceBest, "h2")},
		Plans:    []MoveSpan{{Move: Move{Regrade: "h1", To: fitness.EtcdOnly}}, {Move: Move{Regrade: "h2", To: fitness.Full}}}}
	if hosts := a.DrainedHosts(); !slices.Equal(hosts, []string{"h1", "h3"}) {
		t.Errorf("the advised changes drain %q", hosts)
	}
	if hosts := a.PromotedHosts(); !slices.Equal(hosts, []string{"h4"}) {
		t.Errorf("the advised changes promote %q", hosts)
	}
	var out strings.Builder
	const line = "h3: ops/prometheus-0 (emptyDir)"
	if err := (Report{StayingPods: []string{line}}).Text(&out); err != nil || !strings.Contains(out.String(), line) {
		t.Errorf("%v:\n%s", err, &out)
	}
}

func TestReportNamesObstacles(t *testing.T) {
	var out strings.Builder
	const line = "h3: it has no Node"
	if err := (Report{Obstacles: []string{line}}).Text(&out); err != nil || !strings.Contains(out.String(), line) {
		t.Errorf("%v:\n%s", err, &out)
	}
}

func TestReportNamesNeighbours(t *testing.T) {
	for count, lines := range [][]string{nil, {"These taints stay on h3."}} {
		var out strings.Builder
		err := Report{Neighbours: lines}.Text(&out)
		if err != nil || strings.Count(out.String(), "May break") != count || strings.Count(out.String(), "taints stay on h3") != count {
			t.Errorf("%v:\n%s", err, &out)
		}
	}
}
