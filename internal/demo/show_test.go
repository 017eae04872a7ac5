package demo

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/membership"
)

// A plan that lasts is told once, although its figures change all the time.
func TestAPlanIsToldOnce(t *testing.T) {
	var out bytes.Buffer
	s := &story{o: Options{Period: time.Microsecond}, tell: &narrator{start: time.Now(), w: &out, width: func() int { return 0 }}}
	see := func(p99 int) {
		s.show(membership.Decision{Kind: membership.Planned, Plan: &membership.Plan{Out: "h3", In: "h4", Why: fmt.Sprintf("h3 is unfit: p99 %d ms", p99)}})
	}
	for p99 := 0; out.Len() == 0; p99++ {
		see(p99)
	}
	see(-1)
	if got := out.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "would swap h3 → h4, because h3 is unfit") {
		t.Errorf("it told:\n%s", got)
	}
}

// Decisions that change from one look to the next are not told. An operation is told once.
func TestOnlyWhatLastsIsTold(t *testing.T) {
	var out bytes.Buffer
	s := &story{o: Options{Period: time.Hour}, tell: &narrator{start: time.Now(), w: &out, width: func() int { return 0 }}}
	plan := membership.Decision{Kind: membership.Planned, Plan: &membership.Plan{Out: "h3", In: "h4", Why: "h3 is slow; h4 is fit"}}
	refused := membership.Decision{Kind: membership.Refused, Refusals: []membership.Refusal{{Code: membership.NoCandidate}}}
	filling := membership.Decision{Kind: membership.Refused, Refusals: []membership.Refusal{{Code: membership.SamplesMissing}}}
	for range 50 {
		for _, d := range []membership.Decision{plan, refused, filling, {Kind: membership.Steady}} {
			s.show(d)
		}
	}
	if out.Len() > 0 {
		t.Errorf("it told what did not last:\n%s", &out)
	}
	op := &membership.Operation{Out: "h3", In: "h4", Why: plan.Plan.Why}
	for _, step := range []string{"join", "soak", "remove"} {
		s.show(membership.Decision{Kind: membership.StepNext, Operation: op, Step: &membership.Act{Step: step}})
		s.show(refused)
	}
	if got := out.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "swap h3 → h4") || strings.Contains(got, "h4 is fit") {
		t.Errorf("of one operation it told:\n%s", got)
	}
}

// The destination is told once, then each swap, and at the end what all of them cost.
func TestTheWholeWayIsTold(t *testing.T) {
	var out bytes.Buffer
	var ended *membership.Operation
	s := &story{o: Options{Active: true, Ended: func(context.Context, *Fleet) (*membership.Operation, error) { return ended, nil }},
		tell: &narrator{start: time.Now(), w: &out, width: func() int { return 0 }},
		led:  &membership.LeaderMove{}, writing: func() Writes { return Writes{} }}
	swaps := []membership.Exchange{{Out: "h3", In: "h4"}, {Out: "h2", In: "h6"}, {Out: "h1", In: "h5"}}
	for i, e := range swaps {
		op := &membership.Operation{ID: e.In, Out: e.Out, In: e.In, Outcome: membership.Completed}
		s.show(membership.Decision{Operation: op, Destination: &membership.Destination{Voters: []string{"h4", "h5", "h6"}, Swaps: swaps[i:]}})
		for _, ended = range []*membership.Operation{ended, op, op} {
			if err := s.watch(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	way, _, cost := strings.Cut(out.String(), "what it cost")
	if !cost || strings.Count(way, "best voters: h4 h5 h6") != 1 || strings.Count(way, "completed") != 3 {
		t.Errorf("it told:\n%s", &out)
	}
}
