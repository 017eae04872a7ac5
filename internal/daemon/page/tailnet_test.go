package page_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/daemon/page"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/tailnet"
)

func TestTailnetAdmitsOnlyListedCallers(t *testing.T) {
	o, names := &owner{}, []string{"ben@example.com"}
	var whoisErr error
	h := page.NewForTailnet(
		page.Options{Source: &pagetest.Source{}, History: &page.History{}, Host: "h1", Owner: o, Log: slog.New(slog.DiscardHandler)},
		settings.Tailscale{Listen: "100.64.0.1:7403", Viewers: []string{"tag:wall"}, Operators: []string{"ben@example.com"}},
		func() *identity.Roster { return nil },
		func(context.Context, netip.Addr) (tailnet.Caller, error) {
			return tailnet.Caller{Device: "laptop", Names: names}, whoisErr
		})
	form := shownFor(t, h, "verb=pause") // it claims to be from anna
	if w := send(h, form, func(r *http.Request) { r.RemoteAddr = "100.64.0.1:5000" }); w.Code != 403 {
		t.Errorf("from the host itself: %d", w.Code)
	}
	for _, tt := range []struct {
		names        []string
		err          error
		look, change int
	}{
		{names, nil, 200, 200},
		{names, errors.New("no socket"), 403, 403},
		{[]string{"tag:db", "tag:wall"}, nil, 200, 403},
		{[]string{"carl@example.com"}, nil, 403, 403},
		{nil, nil, 403, 403},
	} {
		names, whoisErr = tt.names, tt.err
		for path, want := range map[string]int{"/": tt.look, "/v1/fleet": tt.look, "/static/page.css": tt.look, "/owner?verb=pause": tt.change} {
			if w := get(h, "GET", "h1", path); w.Code != want || strings.Contains(w.Body.String(), `name="by"`) {
				t.Errorf("%v: %s: %d %s", tt, path, w.Code, w.Body)
			}
		}
		if w := send(h, form, nil); w.Code != tt.change {
			t.Errorf("%v: the form gets %d", tt, w.Code)
		}
		if w := get(h, "GET", "other.example", "/"); w.Code != 421 {
			t.Errorf("%v: a foreign name gets %d", tt, w.Code)
		}
	}
	if want := "pause|ben@example.com, through the page on h1 from laptop|why not"; !slices.Equal(o.done, []string{want}) {
		t.Errorf("done: %q", o.done)
	}
}

func TestHostOfTheFleetProvesNoPerson(t *testing.T) {
	var hosts []identity.RosterHost
	for name, address := range map[string]string{"h2": "100.64.0.2", "h3.home.example": "192.168.50.13"} {
		key, err := identity.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		hosts = append(hosts, identity.RosterHost{Name: name, Address: netip.MustParseAddr(address), Fingerprint: key.Fingerprint()})
	}
	roster, err := identity.NewRoster(hosts)
	if err != nil {
		t.Fatal(err)
	}
	const ben = "ben@example.com"
	for _, tt := range []struct {
		address, device, name string
		want                  int
	}{
		{"100.64.0.9", "laptop", ben, 200},
		{"100.64.0.2", "attic", ben, 403},
		{"100.64.0.3", "h3", ben, 403},
		{"100.64.0.2", "h2", "tag:ci", 200}, // the owner has listed the device itself
	} {
		h := page.NewForTailnet(
			page.Options{Source: &pagetest.Source{}, History: &page.History{}, Host: "h1", Owner: &owner{}},
			settings.Tailscale{Operators: []string{ben, "tag:ci"}},
			func() *identity.Roster { return roster },
			func(context.Context, netip.Addr) (tailnet.Caller, error) {
				return tailnet.Caller{Device: tt.device, Names: []string{tt.name}}, nil
			})
		for _, path := range []string{"/v1/fleet", "/owner?verb=pause"} {
			w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://h1"+path, nil)
			r.RemoteAddr = tt.address + ":5000"
			h.ServeHTTP(w, r)
			if w.Code != tt.want || strings.Contains(w.Body.String(), "proves no person") != (tt.want == 403) {
				t.Errorf("%v: %s: %d %s", tt, path, w.Code, w.Body)
			}
		}
	}
}
