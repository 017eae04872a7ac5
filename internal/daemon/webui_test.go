package daemon

import (
	"context"
	"io"
	"log/slog"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"suffrage/internal/base/identity"
	"suffrage/internal/daemon/page"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/tailnet"
	"suffrage/internal/owner/action"
	"suffrage/membership/etcd"
)

func TestControllerRunsWithoutItsTailscalePort(t *testing.T) {
	taken := httptest.NewServer(nil)
	defer taken.Close()
	hostKey, err := identity.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	for want, key := range map[string]*identity.Key{"choose another port": hostKey, "without agents": nil} {
		f := &fleet.Client{Key: key}
		f.Settings.Controller.Page.Tailscale.Listen = taken.Listener.Addr().String()
		var log strings.Builder
		err := startWebUI(t.Context(), new(errgroup.Group), f, page.Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil || !strings.Contains(log.String(), want) {
			t.Errorf("got %v and the log %q, want only a log with %q", err, log.String(), want)
		}
	}
}

func TestHistoryShowsEachCaller(t *testing.T) {
	a := newAPIFleet(t)
	a.options.Requests = func(ctx context.Context, limit int) ([]etcd.HistoryEntry, error) {
		return etcd.HistoryEntries(ctx, a.client.KV, limit)
	}
	a.must(etcd.SaveLogEntry(t.Context(), a.client.KV, etcd.LogEntry{At: time.Now(), By: "a service"}))
	a.call(200, "/v1/apply", a.plan(object{"action": "pause"}))
	_, err := action.Delegated{By: "ansible", User: "carl", Mark: "ineligible"}.Apply(t.Context(), a.client, fleet.CallMark, "h5")
	a.must(err)

	ben := []string{"ben@example.com"}
	gate := page.NewForTailnet(a.options, settings.Tailscale{Operators: ben}, a.client.Roster, func(context.Context, netip.Addr) (tailnet.Caller, error) {
		return tailnet.Caller{Device: "laptop", Names: ben}, nil
	})
	sendAsBen := func(method, path string, form io.Reader) string {
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, "http://localhost"+path, form)
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		gate.ServeHTTP(w, r)
		return w.Body.String()
	}
	_, rest, _ := strings.Cut(sendAsBen("GET", "/owner?verb=resume", nil), `name="seal" value="`)
	seal, _, _ := strings.Cut(rest, `"`)
	sendAsBen("POST", "/owner", strings.NewReader("by=anna&verb=resume&seal="+seal))

	shown := sendAsBen("GET", "/events", nil)
	for _, user := range []string{"-", "unproven", "carl@h5", "ben@example.com (Tailscale)"} {
		if strings.Count(shown, `"User">`+user+"<") != 1 {
			t.Fatalf("want one entry of the user %q: %s", user, shown)
		}
	}
}
