package membership

import (
	"strings"
	"testing"
	"time"
)

func TestSoakToleratesOneMissedCheck(t *testing.T) {
	const (
		swap    = "soaked-swap h3 h4"
		regrade = "regrading h3 full; grades; checks *; step regrade 50s; called 50s; soaked 35s"
	)
	for _, tt := range []struct {
		name, start string
		rounds      []string // what is wrong in each round, 3 s apart
		goesOn      bool
	}{
		{"one miss", swap, []string{"checks h4 api"}, true},
		{"one miss that three rounds see", swap, []string{"checks h4 api", "", ""}, true},
		{"an outage", swap, []string{"checks h4 api", "", "", "", ""}, false},
		{"the kubelet too", swap, []string{"checks h4 api kubelet"}, false},
		{"another voter too", swap, []string{"checks h4 api; silent h2 1s"}, false},
		{"before the soak", swap + "; checks h4 api kubelet", []string{"", "checks h4 api"}, false},
		{"a step up", regrade, []string{"checks h3 api"}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newSoak(t, tt.start)
			for i, lines := range tt.rounds {
				if d := s.round(lines); d.Step != nil || len(d.Refusals) == 0 {
					t.Fatalf("round %d goes on while a check fails: %s", i, showStep(d))
				}
			}
			if kept := !s.fleet.in.Open.SoakedSince.IsZero(); kept != tt.goesOn {
				t.Fatalf("the soak goes on: %t", kept)
			}
			if d := s.round("checks *"); tt.goesOn && (d.Step == nil || d.Step.Step == "soak") {
				t.Errorf("after the next good check: %s", showStep(d))
			}
		})
	}
}

func TestEachSoakToleratesOnlyOneMiss(t *testing.T) {
	s := newSoak(t, "soaked-swap h3 h4; soaked 1s")
	for soak := range 2 {
		for _, lines := range []string{"checks *", "checks h4 api", "checks *", "", ""} {
			if s.round(lines); s.fleet.in.Open.SoakedSince.IsZero() {
				t.Fatalf("soak %d starts again for its first miss", soak)
			}
		}
		if s.round("checks h4 api"); !s.fleet.in.Open.SoakedSince.IsZero() {
			t.Fatalf("soak %d goes on after its second miss", soak)
		}
	}
}

// soakRun decides round after round, and keeps the operation as a controller does.
type soakRun struct {
	t     *testing.T
	fleet *fleet
}

func newSoak(t *testing.T, lines string) soakRun {
	s := soakRun{t, newFleet(3, 2)}
	s.apply(lines)
	return s
}

func (s soakRun) apply(lines string) {
	for line := range strings.SplitSeq(lines, "; ") {
		if line == "" {
			continue
		}
		if err := s.fleet.apply(line); err != nil {
			s.t.Fatal(err)
		}
	}
}

// round decides with the same readings each time, while the operation's times move 3 s into the past.
func (s soakRun) round(lines string) Decision {
	s.apply(lines)
	d := Decide(s.fleet.inputs())
	op := d.Operation
	if !op.SoakedSince.IsZero() {
		op.SoakedSince = op.SoakedSince.Add(-3 * time.Second)
	}
	op.updateFacts(func(f *facts) {
		if miss := f.missedCheck; miss != nil {
			miss.at = miss.at.Add(-3 * time.Second)
		}
	})
	s.fleet.in.Open = op
	return d
}
