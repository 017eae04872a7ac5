package page_test

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/daemon/page"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/membership/etcd"
)

func withHistory(l fleet.State, newestFirst ...etcd.LogEntry) http.Handler {
	read := func(_ context.Context, limit int) (entries []etcd.HistoryEntry, _ error) {
		for _, w := range newestFirst[:min(limit, len(newestFirst))] {
			entries = append(entries, etcd.HistoryEntry{LogEntry: w})
		}
		return entries, nil
	}
	log := slog.New(slog.DiscardHandler)
	return page.New(page.Options{Source: fixedState(l), History: &page.History{}, Host: "h1", Requests: read, Log: log})
}

func TestLongHistorySaysThatItGoesOn(t *testing.T) {
	for _, n := range []int{20, 21, etcd.MaxLogEntries} {
		h := withHistory(pagetest.Fleet{}.Look(time.Now()), slices.Repeat([]etcd.LogEntry{{What: "pause"}}, n)...)
		events, all := get(h, "GET", "localhost", "/events").Body.String(), get(h, "GET", "localhost", "/history").Body.String()
		if strings.Count(events, ">pause</th>") != 20 || strings.Contains(events, `newest 20 entries. <a href="/history">`) != (n > 20) {
			t.Errorf("the events with %d entries:\n%s", n, events)
		}
		if got := strings.Count(all, ">pause</th>"); got != n {
			t.Errorf("the history shows %d of %d entries", got, n)
		}
	}
}

func TestFirstPageTellsOfADroppedRequest(t *testing.T) {
	now := time.Now()
	entry := func(what string, age time.Duration) etcd.LogEntry {
		return etcd.LogEntry{At: now.Add(-age), By: "anna", What: what, Reason: "h3 is pinned"}
	}
	refused := entry("swap h3 → h4: refused", time.Minute)
	for name, c := range map[string]struct {
		fleet   pagetest.Fleet
		history []etcd.LogEntry
		want    string
	}{
		"refused":               {history: []etcd.LogEntry{entry("pause", 0), refused}, want: "“swap h3 → h4” was refused"},
		"expired":               {history: []etcd.LogEntry{entry("swap h2 → h5: expired", 0), refused}, want: "“swap h2 → h5” expired"},
		"reached":               {history: []etcd.LogEntry{entry("5 voters: reached", 0)}},
		"long ago":              {history: []etcd.LogEntry{entry(refused.What, 2*time.Hour)}},
		"an operation followed": {fleet: pagetest.Fleet{Open: true}, history: []etcd.LogEntry{refused}},
	} {
		for _, path := range []string{"/", "/operations"} {
			body := get(withHistory(c.fleet.Look(now), c.history...), "GET", "localhost", path).Body.String()
			if strings.Contains(body, "</b>: h3 is pinned") != (c.want != "") || !strings.Contains(body, c.want) {
				t.Errorf("%s: %s does not say %q:\n%s", name, path, c.want, body)
			}
		}
	}
}
