package view

import (
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/membership"
)

// Of a host whose agent does not answer a command knows what others measure, and
// that is why it is unfit.
func TestExplainOfAHostThatDoesNotAnswer(t *testing.T) {
	rtt := func(host, peer string, band fitness.Band, note string) fitness.Reading {
		return fitness.Reading{Signal: fitness.RTT, Host: host, Peer: peer, Band: band, Count: fitness.WindowSize, Figure: fitness.Inf, Note: note}
	}
	in := membership.Inputs{
		View: membership.View{Hosts: []membership.Host{{Name: "h1", Reachable: true}, {Name: "h4", Error: "no answer in time"}}},
		Readings: []fitness.Reading{
			rtt("h1", "h4", fitness.Over, "no answer within 2s"),
			rtt("h2", "h4", fitness.Under, ""),
			rtt("h1", "h2", fitness.Over, "another pair"),
		},
	}
	e := Explain(fleet.State{Inputs: in}, "h4")
	if len(e.Readings) != 0 || len(e.ByOthers) != 2 {
		t.Errorf("its own %v, by others %v", e.Readings, e.ByOthers)
	}
	var b strings.Builder
	e.Print(&b)
	for _, want := range []string{"from h1  lost", "from h2", "rtt from h1: no answer within 2s", "its agent does not answer: no answer in time", "none from its agent"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &b)
		}
	}
	if strings.Contains(b.String(), "another pair") || strings.Contains(b.String(), "0 MiB") {
		t.Errorf("this does not belong to it:\n%s", &b)
	}
}

func TestExplainShowsTheRecord(t *testing.T) {
	at := time.Date(2026, 3, 1, 23, 0, 0, 0, time.UTC)
	often := &fitness.Record{Windows: 576, Over: 210, Spells: 40, Typical: 0.021, Tail: 0.18}
	in := membership.Inputs{
		Policy: membership.Policy{Period: fitness.Duration(3 * time.Second)},
		View: membership.View{Hosts: []membership.Host{{Name: "h4", Reachable: true,
			Absences: slices.Repeat([]fitness.Absence{{From: at, To: at.Add(8 * time.Hour), Cause: fitness.Stalled}}, 12)}}},
		Readings: []fitness.Reading{
			{Signal: fitness.BackendCommit, Host: "h4", Record: &fitness.Record{Windows: 5, Typical: 0.002, Tail: 0.004}},
			{Signal: fitness.RTT, Host: "h4", Peer: "h1", Record: often},
			{Signal: fitness.RTT, Host: "h1", Peer: "h4", Record: often},
		},
	}
	var text, form strings.Builder
	e := Explain(fleet.State{Inputs: in}, "h4")
	e.Print(&text)
	if err := WriteJSON(&form, e); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(text.String()+form.String()), " ")
	for _, want := range []string{"backend_commit - 25 min never 0 2.00 ms 4.00 ms", "rtt h1 48 h 17.5 h 40 21.0 ms 180 ms", "rtt from h1 48 h",
		"Mar 1 23:00 UTC 8 h the host slept or hung", "and 2 more", `"window": "5m`, `"over": 210`, `"cause": "stall"`} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in\n%s%s", want, &text, &form)
		}
	}
}
