package membership

import (
	"testing"
	"time"

	"suffrage/fitness"
)

func TestServeTimeGrowsWithTheRoundTrip(t *testing.T) {
	for _, tt := range []struct {
		name        string
		worst       *fitness.Figure
		stall, want time.Duration
	}{
		{"not measured", nil, 5 * time.Minute, 5 * time.Minute},
		{"a LAN", new(fitness.Figure(0.001)), 5 * time.Minute, 5 * time.Minute},
		{"a LAN and a short stall time", new(fitness.Figure(0.001)), time.Minute, 2 * time.Minute},
		{"laptops and a short stall time", new(fitness.Figure(0.375)), time.Minute, 285 * time.Second},
		{"very slow links", new(fitness.Figure(0.625)), 5 * time.Minute, 435 * time.Second},
		{"lost pings", new(fitness.Inf), 5 * time.Minute, 11 * time.Minute},
	} {
		m := stateMachine{inputs: &Inputs{Policy: Policy{StallTime: fitness.Duration(tt.stall)}}, op: &Operation{WorstBefore: tt.worst}}
		if got := m.serveTimeout(); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestPredictedTimeIncludesTheServersStart(t *testing.T) {
	const slow = "300x300ms"
	for _, tt := range []struct {
		name  string
		lines []string
		want  time.Duration
	}{
		{"etcd alone", []string{"rtt h4 * " + slow}, time.Minute},
		{"K3s on a LAN", []string{"k3s", "rtt h4 * 300x1ms"}, 2 * time.Minute},
		{"one distant voter", []string{"k3s", "rtt h4 * 300x1ms", "rtt h4 h3 " + slow}, 2 * time.Minute},
		{"a distant quorum", []string{"k3s", "rtt h4 * " + slow}, 270 * time.Second},
	} {
		f := newFleet(3, 2)
		for _, line := range tt.lines {
			if err := f.apply(line); err != nil {
				t.Fatal(err)
			}
		}
		in := f.inputs()
		in.Policy.Soak = fitness.Duration(30 * time.Second)
		stored := Begin(in, Plan{Out: "h3", In: "h4"}, 1, "anna", "")
		way := assess(in).newDestination([]string{"h1", "h2", "h3"}, []string{"h1", "h2", "h4"}, []Exchange{{"h3", "h4"}})
		if got := stored.PredictedTime(); got.Round(10*time.Second) != tt.want || len(stored.Reasons()) > 0 || way.Takes.Std() < got {
			t.Errorf("%s: %s for the swap and %s for the move, want %s; reasons %v", tt.name, got, way.Takes, tt.want, stored.Reasons())
		}
	}
}

func TestPredictedTimeIncludesTheWaitForABudget(t *testing.T) {
	const timeout = 7 * time.Minute
	predict := func(closedOn string, drains bool) (swap, move time.Duration) {
		f := newFleet(3, 2)
		f.mustApply(t, "grades; drains h2; drains h3")
		if closedOn != "" {
			f.host(closedOn).Node.ClosedBudget = true
		}
		in := f.inputs()
		in.Policy.Drain, in.Policy.DrainTimeout = drains, fitness.Duration(timeout)
		way := assess(in).newDestination([]string{"h1", "h2", "h3"}, []string{"h1", "h2", "h4"}, []Exchange{{"h3", "h4"}})
		return Begin(in, Plan{Out: "h3", In: "h4"}, 1, "anna", "").PredictedTime(), way.Takes.Std()
	}
	plainSwap, plainMove := predict("", true)
	for _, tt := range []struct {
		closedOn string
		drains   bool
		want     time.Duration
	}{{"h3", true, timeout}, {"h3", false, 0}, {"h2", true, 0}} {
		swap, move := predict(tt.closedOn, tt.drains)
		if (swap-plainSwap).Round(time.Second) != tt.want || move-plainMove != tt.want {
			t.Errorf("%+v: the budget adds %s to the swap, and %s to the move", tt, swap-plainSwap, move-plainMove)
		}
	}
}
