package daemon

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/daemon/page"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// What is said through the page is what the commands say, against a real etcd.
func TestPageOwner(t *testing.T) {
	m := membertest.New(t, membertest.Options{Size: 1})
	key, err := identity.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	roster, err := identity.NewRoster([]identity.RosterHost{{Name: "h1", Address: netip.MustParseAddr(fmt.Sprint(m.Members[0].Address)), Fingerprint: key.Fingerprint()}})
	if err != nil {
		t.Fatal(err)
	}
	s := settings.Default()
	s.Host, s.Etcd.Endpoints, s.Etcd.Timeout = "h1", m.Endpoints(), fitness.Duration(20*time.Second)
	f, err := fleet.New(s, key, roster, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	p := page.Actions{Fleet: f, Source: &pageSource{fleet: f, loop: &control.Loop{}, history: &page.History{}}}
	anna := page.Author{Name: "anna", Way: "the page", Host: "h1", Origin: "127.0.0.1:1"}
	confirm := func(o page.Order, q page.Question) (string, error) {
		r, err := p.Do(t.Context(), page.Confirmation{Order: o, Digest: q.Digest, By: anna, Reason: "to try"})
		return r.Text, err
	}

	for _, c := range []struct {
		order      page.Order
		asks, says string // what is asked contains asks; an empty says means that it is refused so
	}{
		{page.Order{Verb: "pin", Host: "h1"}, "h1 is unmanaged, and becomes pinned: Let the host keep its vote. ", "h1 is pinned, set by anna"},
		{page.Order{Verb: "unpin", Host: "h1"}, "h1 is pinned, and becomes unmanaged: Allow the host's vote to be taken. ", "h1 is unmanaged"},
		{page.Order{Verb: "eligible", Host: "h1"}, "h1 is unmanaged, and becomes eligible: Allow the host a vote. ", "h1 is eligible"},
		{page.Order{Verb: "ineligible", Host: "h1"}, "h1 is eligible, and becomes ineligible: Do not allow", "h1 is ineligible"},
		{page.Order{Verb: "pause"}, "starts no new operations, but continues to measure", "paused by anna"},
		{page.Order{Verb: "resume"}, "may start operations again", "resumed by anna"},
		{page.Order{Verb: "pin", Host: "h9"}, `no host "h9"`, ""},
		{page.Order{Verb: "pin"}, "name a host", ""},
		{page.Order{Verb: "reset"}, "nobody does", ""},
		{page.Order{Verb: "swap", Host: "h1", In: "h9"}, `no host "h9"`, ""},
		{page.Order{Verb: "swap", Host: "h1", In: "h1"}, "", ""},
	} {
		q, err := p.Ask(t.Context(), c.order)
		if c.says == "" {
			if err == nil || !strings.Contains(err.Error(), c.asks) {
				t.Errorf("%s: asks %v, %v; want the error %q", c.order, q, err, c.asks)
			}
			continue
		}
		if err != nil || !strings.Contains(strings.Join(q.Lines, " "), c.asks) {
			t.Errorf("%s: asks %v, %v; want %q", c.order, q, err, c.asks)
		}
		if said, err := confirm(c.order, q); err != nil || !strings.Contains(said, c.says) {
			t.Errorf("%s: says %q, %v; want %q", c.order, said, err, c.says)
		}
	}
	policy, err := etcd.LoadPolicy(t.Context(), f.KV)
	if err != nil || policy.Paused == nil || policy.Paused.Value || !strings.HasPrefix(policy.Paused.By, "anna, through the page") || policy.Paused.Reason != "to try" {
		t.Errorf("%+v, %v", policy.Paused, err)
	}

	// What a Node says stays, and whoever says otherwise here is told.
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"kind":"PartialObjectMetadataList","apiVersion":"meta.k8s.io/v1","items":[{"metadata":{"name":"h1","annotations":{"suffrage.io/pinned":"true"}}}]}`)
	}))
	t.Cleanup(api.Close)
	if f.Nodes, err = kube.New(&rest.Config{Host: api.URL}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Nodes.Close)
	const onNode = "an annotation on its Node pins it; to remove that: kubectl annotate node h1 suffrage.io/pinned-"
	unpin := page.Order{Verb: "unpin", Host: "h1"}
	q, err := p.Ask(t.Context(), unpin)
	if lines := strings.Join(q.Lines, " "); err != nil || !strings.Contains(lines, onNode) {
		t.Errorf("asked: %q, %v", lines, err)
	}
	if said, err := confirm(unpin, q); err != nil || !strings.HasPrefix(said, "the mark is stored, but h1 stays as it is") {
		t.Errorf("said: %q, %v", said, err)
	}
	if q, err = p.Ask(t.Context(), unpin); err != nil {
		t.Fatal(err)
	}
	api.Close()
	if _, err := confirm(unpin, q); !errors.Is(err, action.ErrPlanChanged) {
		t.Errorf("the digest does not cover the Node's mark: %v", err)
	}
	if q, err = p.Ask(t.Context(), unpin); err != nil { // a mark needs no API server
		t.Fatal(err)
	}
	if said, err := confirm(unpin, q); err != nil || !strings.Contains(said, "; what its Node says cannot be read") {
		t.Errorf("said: %q, %v", said, err)
	}
	f.Nodes = nil

	// A look of its own, since this controller leads nothing.
	l, err := p.Source.Look(t.Context())
	if err != nil || l.Leads || l.ControllerNote == "" || len(l.Inputs.View.Members) != 1 {
		t.Errorf("%+v, %v", l, err)
	}
	if again, err := p.Source.Look(t.Context()); err != nil || !again.Inputs.Now.Equal(l.Inputs.Now) {
		t.Errorf("it looked twice in a round: %v", err)
	}
}

// What a swap would do is shown in dry-run too, with why nobody is asked for it.
func TestPageShowsASwapInDryRun(t *testing.T) {
	a := newAPIFleet(t)
	a.state.Inputs.Policy.Mode = membership.DryRun
	q, err := a.options.Owner.Ask(t.Context(), page.Order{Verb: "swap", Host: "h3", In: "h4"})
	lines := strings.Join(q.Lines, "\n")
	if err != nil || q.Not == nil || !strings.Contains(q.Not.Error(), "the mode is dry-run; to make this one change, run: suffrage swap") {
		t.Errorf("%v, %v", q.Not, err)
	}
	for _, want := range []string{"swap h3 → h4", "the owner asked for it", "snapshot: save a snapshot", "promote: promote h4", "remove: fence h3"} {
		if !strings.Contains(lines, want) {
			t.Errorf("there is no %q in\n%s", want, lines)
		}
	}
}
