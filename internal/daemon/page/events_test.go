package page_test

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"suffrage/internal/daemon/page"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/service/incidentlog"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

type fixedSource struct{ look *fleet.State }

func (s fixedSource) Look(context.Context) (fleet.State, error) { return *s.look, nil }

func TestShowsMaintenanceAndRollout(t *testing.T) {
	now, history := time.Now().UTC(), &page.History{}
	l := pagetest.Fleet{}.Look(now)
	handler := page.New(page.Options{Source: fixedSource{&l}, History: history, Host: "h1", Log: slog.New(slog.DiscardHandler)})
	showsOnce := func(texts ...string) {
		t.Helper()
		history.Take(page.RoundOf(l))
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost/", nil))
		for _, text := range texts {
			if n := strings.Count(w.Body.String(), text); n != 1 {
				t.Errorf("status %d: %q is there %d times", w.Code, text, n)
			}
		}
	}
	l.Inputs.Downtime = &membership.Downtime{Host: "h2", By: "anna", Since: now, Until: now.Add(time.Hour)}
	showsOnce("h2 is in maintenance for up to", "<b>h2</b> in maintenance until")

	l = pagetest.Fleet{}.Look(now.Add(time.Minute))
	r := rollout.New(l.Inputs, rollout.Rollout{Work: rollout.RebootHost, By: "anna"})
	l.Rollout = new(r.Done(rollout.Step{Do: rollout.MoveBegin, Host: "h4"}, l.Inputs.Now, "", true))
	showsOnce("<b>h2</b> in maintenance until", "<b>h2</b> maintenance ended", ">rollout reboot begun, by anna", "It has finished 0 of 5.")
}

func TestShowsIncidents(t *testing.T) {
	now := time.Now().UTC()
	l := pagetest.Fleet{}.Look(now)
	exits := &incidentlog.Exits{Program: "K3s", Count: 1, First: now, Last: now, Error: "<b>no space</b>"}
	l.Incidents = map[string]incidentlog.Record{"h1": {}, "h2": {List: []incidentlog.Incident{
		{From: now.Add(-2 * time.Hour), To: now, Cause: "slow-link", Summary: "h2's link is slow."},
		{From: now.Add(-time.Hour), To: now, Cause: "disk-full", Summary: "The disk is full.", Evidence: "Nothing is free.", Exits: exits},
	}}}
	handler := page.New(page.Options{Source: fixedSource{&l}, History: &page.History{}, Host: "h1", Log: slog.New(slog.DiscardHandler)})

	for path, want := range map[string]string{
		"/":            "<b>h2</b> The disk is full.",
		"/?again":      "<span>h2&#39;s link is slow.", // the host is named once
		"/events":      "&lt;b&gt;no space",
		"/hosts/h1":    "No incident in the last two days.",
		"/hosts/h2":    "&lt;b&gt;no space",
		"/v1/fleet":    `"kind": "incident"`,
		"/v1/hosts/h2": `"cause": "disk-full"`,
	} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost"+path, nil))
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: status %d without %q", path, w.Code, want)
		}
	}
}

func TestEventsGoOnAfterTheClockWasAhead(t *testing.T) {
	now, history := time.Now().UTC(), &page.History{}
	history.Take(page.RoundOf(pagetest.Fleet{}.Look(now.Add(22 * time.Hour))))
	history.Take(page.RoundOf(pagetest.Fleet{OnPurpose: "h4"}.Look(now)))
	if seen := history.Seen(); !seen[len(seen)-1].At.Equal(now) {
		t.Errorf("the newest event is from %v", seen[len(seen)-1].At)
	}
}
