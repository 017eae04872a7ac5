package page

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"suffrage/internal/daemon/page"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// TestFleetActsOnce sends confirmations again in the ways that a browser offers, and follows a request that is refused.
// None of that needs a fit host.
func TestFleetActsOnce(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "fleet")
	base, _ := demo(t, "--mode", "active", "--slow", "h3=0s", "--period", "1s", "--dir", dir)
	waitForPage(t, base)
	for _, c := range []struct {
		name string
		run  func(*words)
	}{
		{"a reload", testReload}, {"Back", testBack}, {"two tabs", testTwoTabs}, {"a timeout", testTimeout},
		{"a refused request", testRefusedRequest},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(&words{t: t, dir: dir, base: base, tab: open(t, base, "/")}) })
	}
}

func testReload(w *words) {
	w.command("pause", "--by", "ben")
	w.preview("resume")
	w.confirm()
	w.tab.until("h1", "Done: resume")
	w.command("pause", "--by", "carl")

	w.tab.do(chromedp.Reload())
	w.tab.until("h1", "Done earlier: resume")
	w.tab.until("tbody tr", "carl")
	w.tab.picture("again")
	w.historyEndsWith("ben: pause", "anna: resume", "carl: pause")
}

func testBack(w *words) {
	w.command("pause", "--by", "ben")
	w.preview("resume")
	w.confirm()
	w.tab.until("h1", "Done: resume")
	w.command("pause", "--by", "carl", "--reason", "the rack is on fire")

	// Chromium may restore the filled-in form, in spite of no-store. Otherwise it loads a new preview, with the new pause.
	js[bool](w.tab, `setTimeout(() => history.back()); true`)
	w.tab.until(".what", "The pause was set by")
	if isRestored := !strings.Contains(w.tab.text(".what"), "set by carl"); isRestored {
		js[bool](w.tab, `setTimeout(() => document.querySelector("form.say button").click()); true`)
		w.tab.until("h1", "Done earlier: resume")
		w.tab.until("tbody tr", "the rack is on fire")
	}
	w.historyEndsWith("ben: pause", "anna: resume", "carl: pause")
}

func testTwoTabs(w *words) {
	w.command("resume", "--by", "ben")
	w.preview("pause")
	same := &words{t: w.t, dir: w.dir, base: w.base, tab: open(w.t, w.base, "/owner?verb=pause")}
	other := &words{t: w.t, dir: w.dir, base: w.base, tab: open(w.t, w.base, "/owner?verb=resume")}
	w.confirm()
	w.tab.until("h1", "Done: pause")

	same.confirm()
	same.tab.until("h1", "Done earlier: pause")
	other.confirm()
	other.tab.until(".problem", `after your plan came "pause" by anna`)
	other.tab.picture("outdated")
	w.historyEndsWith("ben: resume", "anna: pause")

	// It has a new preview, and has kept the name.
	other.tab.load(chromedp.Click(chromedp.CSS("form.say button")))
	other.tab.until("h1", "Done: resume")
	w.historyEndsWith("ben: resume", "anna: pause", "anna: resume")
}

type stateSource struct{ *fleet.Client }

func (s stateSource) Look(ctx context.Context) (fleet.State, error) { return s.State(ctx) }

// testTimeout serves the web UI itself, so that it can lose etcd's answer and restart.
func testTimeout(w *words) {
	f := w.client("h1")
	f.KV.KV = pagetest.LossyKV{KV: f.KV.KV}
	var handler atomic.Pointer[http.Handler]
	restart := func() {
		owner := page.Actions{Fleet: f, Source: stateSource{f}}
		handler.Store(new(page.New(page.Options{Source: owner.Source, Owner: owner, Host: "h1", Log: slog.New(slog.DiscardHandler)})))
	}
	restart()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*handler.Load()).ServeHTTP(w, r) }))
	w.t.Cleanup(server.Close)
	w.base, w.tab = server.URL, open(w.t, server.URL, "/owner?verb=pause", phone())

	w.confirm()
	w.tab.until("h1", "Outcome not known: pause")
	w.tab.until("main", "it may have been made")
	w.tab.picture("unknown")
	w.command("resume", "--by", "ben")

	restart()
	w.tab.load(chromedp.Click(chromedp.CSS("form.say button")))
	w.tab.until("h1", "Done earlier: pause")
	w.historyEndsWith("anna: pause", "ben: resume")
}

// testRefusedRequest stores a request that the controller will refuse, while another host has the Lease.
func testRefusedRequest(w *words) {
	f := w.client("h5")
	other := strings.Replace(w.base, ".101:", ".102:", 1)
	w.tab.ours = append(w.tab.ours, other)
	err := f.WithLease(w.t.Context(), "a repair", nil, func(ctx context.Context, _ *control.Operator) error {
		if err := etcd.PutRequest(ctx, f.KV, membership.Request{Out: "h4", In: "h5", By: "anna", At: time.Now().UTC()}); err != nil {
			return err
		}
		for _, base := range []string{other, w.base} { // one of them leads
			w.tab.do(chromedp.Navigate(base + "/"))
			w.tab.until("#lease", "waiting for the Lease: h5 has it (a repair)")
			w.tab.live()
		}
		w.tab.picture("waiting")
		return nil
	})
	if err != nil {
		w.t.Fatal(err)
	}

	w.tab.until("#dropped", "The request “swap h4 → h5” was refused")
	w.tab.until("#dropped", "h4 has no vote")
	w.tab.picture("refused")
	w.historyEndsWith("anna: swap h4 h5", "anna: swap h4 → h5: refused")
	w.tab.do(chromedp.Navigate(w.base + "/history"))
	w.tab.until("table", "swap h4 → h5: refused")
	w.tab.picture("history")
}

func (w *words) preview(verb string) {
	w.t.Helper()
	w.tab.do(chromedp.Navigate(w.base + "/owner?verb=" + verb))
	w.tab.until("#h-what", "What will be done")
}

// client connects to the fleet as a command on a host does.
func (w *words) client(host string) *fleet.Client {
	w.t.Helper()
	f, err := fleet.Open(filepath.Join(w.dir, host, "suffrage.yaml"), nil)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { f.Close() }) //nolint:errcheck // the test is over
	return f
}

// historyEndsWith takes entries as "NAME: WHAT", the oldest first.
func (w *words) historyEndsWith(want ...string) {
	w.t.Helper()
	entries, err := etcd.LogEntries(w.t.Context(), w.client("h1").KV, len(want))
	var got []string
	for _, e := range slices.Backward(entries) {
		name, _, _ := strings.Cut(e.By, ",")
		got = append(got, name+": "+e.What)
	}
	if err != nil || !slices.Equal(got, want) {
		w.t.Errorf("the history ends with %q, want %q: %v", got, want, err)
	}
}
