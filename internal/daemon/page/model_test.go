package page_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/rules/event"
	"suffrage/membership"
)

func model(f pagetest.Fleet) page.Model {
	now := time.Now().UTC()
	return page.Of(f.Look(now), "h1", nil, now)
}

func TestQuorum(t *testing.T) {
	for _, c := range []struct {
		name  string
		fleet pagetest.Fleet
		state string
		says  string
	}{
		{"all well", pagetest.Fleet{}, membership.ServiceSafe, "3 of 3 voters answer, can lose 1."},
		{"a slow voter serves", pagetest.Fleet{Slow: "h3"}, membership.ServiceSafe, "3 of 3 voters answer, can lose 1."},
		{"one voter", pagetest.Fleet{Voters: 1}, membership.ServiceEdge, "The only voter answers, and losing it stops all writes"},
		{"a voter's agent is silent, its etcd is not", pagetest.Fleet{Silent: "h2"}, membership.ServiceSafe, ""},
		{"a voter is silent", pagetest.Fleet{Down: "h3"}, membership.ServiceEdge, "Not answering: h3"},
		{"no quorum", pagetest.Fleet{Error: "context deadline exceeded"}, membership.ServiceLost, "1 of 3 voters answers, and 2 must. Not answering: h2"},
	} {
		q := model(c.fleet).Quorum
		if q.State != c.state || !strings.Contains(q.Text, c.says) {
			t.Errorf("%s: %+v, want %s, %q", c.name, q, c.state, c.says)
		}
	}
}

func TestLinks(t *testing.T) {
	m := model(pagetest.Fleet{Slow: "h3"})
	bands := map[string]fitness.Band{}
	for _, l := range m.Links {
		bands[l.A+l.B] = l.Band
		if l.P99 == nil || l.There == nil || l.Back == nil || *l.P99 != max(*l.There, *l.Back) || l.A >= l.B {
			t.Errorf("%+v", l)
		}
	}
	for pair, want := range map[string]fitness.Band{"h1h2": fitness.Under, "h1h3": fitness.Over, "h3h4": fitness.Over, "h1h4": fitness.Under} {
		if bands[pair] != want {
			t.Errorf("%s: %q, want %q", pair, bands[pair], want)
		}
	}
	if _, there := bands["h4h5"]; there {
		t.Error("two standbys have a link")
	}
}

func TestHistoryLeavesOutShortChanges(t *testing.T) {
	h, at := &page.History{}, time.Now()
	for i := range 1000 {
		d := membership.Decision{At: at.Add(time.Duration(i) * 86 * time.Second), Kind: membership.Steady, Verdicts: []fitness.Verdict{{Host: "h3", Status: fitness.Marginal}}}
		if i%2 == 1 {
			d.Kind, d.Refusals, d.Verdicts[0].Status = membership.Refused, []membership.Refusal{{Code: membership.NotHeld}}, fitness.Unfit
		}
		h.Take(event.Round{Decision: d, Inputs: membership.Inputs{Policy: membership.Policy{Period: fitness.Duration(3 * time.Second)}}})
	}
	if got := h.Seen(); len(got) != 1 {
		t.Errorf("%v, want only the first decision", got)
	}
}

// History keeps what changed, once, and is bounded.
func TestHistory(t *testing.T) {
	h := &page.History{}
	at := time.Now()
	take := func(status fitness.Status, kind membership.Kind) {
		at = at.Add(time.Second)
		d := membership.Decision{At: at, Kind: kind, Verdicts: []fitness.Verdict{{Host: "h3", Status: status}}}
		h.Take(event.Round{Decision: d})
		d.At = at.Add(-time.Minute)
		d.Kind = "older"
		h.Take(event.Round{Decision: d}) // a look that was overtaken
	}
	take(fitness.StatusUnknown, membership.Refused)
	take(fitness.Fit, membership.Steady)
	take(fitness.Fit, membership.Steady)
	take(fitness.Unfit, membership.Steady)
	var got []string
	for _, e := range h.Seen() {
		got = append(got, string(e.Kind)+" "+e.Host+" "+e.Text)
	}
	want := "DecisionChanged  No vote moves.|VerdictChanged h3 was unknown, is fit|" +
		"DecisionChanged  No vote moves.|VerdictChanged h3 was fit, is unfit"
	if strings.Join(got, "|") != want {
		t.Errorf("%q", got)
	}
	// A verdict that flaps pushes nothing out.
	flap := func(step time.Duration) {
		for i := range 1000 {
			at = at.Add(step)
			take([]fitness.Status{fitness.Fit, fitness.Unfit}[i%2], membership.Steady)
		}
	}
	flap(0)
	all := h.Seen()
	if last := all[len(all)-1].Text; len(all) != 4 || !strings.Contains(last, "changes since") || !strings.HasPrefix(last, "was fit, is unfit") {
		t.Errorf("%d events, the last is %q", len(all), last)
	}
	flap(time.Hour)
	if n := len(h.Seen()); n != 300 {
		t.Errorf("%d events are kept", n)
	}
}

// Samples without a number, and those that were lost, are told apart in the picture.
func TestHostWindows(t *testing.T) {
	now := time.Now().UTC()
	l := pagetest.Fleet{}.Look(now)
	series := l.Series
	l.Series = func(host string) []fitness.Series {
		all := series(host)
		for i := range all[0].Samples {
			switch s := &all[0].Samples[i]; {
			case i == fitness.SeriesSize-1:
				s.State = fitness.Lost
			case i == fitness.SeriesSize-2:
				s.State = fitness.Failed
			}
		}
		return all
	}
	m, err := page.HostOf(l, "h1", now)
	if err != nil || m.Windows[0].Reading.Peer != "h2" {
		t.Fatal(err, m.Windows)
	}
	s := m.Windows[0].Samples
	if len(s) != 100 || !math.IsInf(float64(*s[99]), 1) || s[98] != nil || s[97] == nil {
		t.Errorf("%v", s[95:])
	}
	if _, err := page.HostOf(l, "h9", now); err == nil {
		t.Error("h9 is in no roster")
	}
}
