package notify

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/host/secret"
	"suffrage/internal/rules/event"
	"suffrage/membership"
)

var voters = []string{"h1", "h2", "h3"}

// world is a fleet of three voters and the standby h4, with a notifier on each host that runs.
type world struct {
	t *testing.T

	mu         sync.Mutex
	hosts      map[string]*host
	alarms     []membership.Alarm
	operations []membership.Operation
	refuses    func(Message) bool // the service
	got        []delivery
	attempts   int
	delay      func() time.Duration // of a delivery
}

type delivery struct {
	from, url string
	Message
}

// host is Fleet for one notifier.
type host struct {
	*world
	name, dir string
	notifier  *Notifier // nil while it is off
	stop      func()
	// cut: it reaches no other host. offline: it does not reach the service.
	cut, offline, etcdDown bool
	looks                  int
	// former: it is a former server, and cannot read the news of the others.
	former bool
	// k3s are the problems that its agent reports.
	k3s []fitness.K3sProblem
}

// newWorld gives h1, h2 and so on these URLs.
func newWorld(t *testing.T, urls ...string) *world {
	w := &world{t: t, hosts: map[string]*host{}, refuses: func(Message) bool { return false }, delay: func() time.Duration { return 0 }}
	for i, name := range append(voters, "h4") {
		h := &host{world: w, name: name, dir: t.TempDir()}
		if w.hosts[name] = h; i < len(urls) {
			if err := os.WriteFile(secret.File(h.dir), []byte("notify: ["+urls[i]+"]"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, h := range w.hosts {
		h.on()
		t.Cleanup(h.off)
	}
	w.expect(time.Minute)
	return w
}

func (h *host) on() {
	n := New(Options{Host: h.name, Dir: h.dir, File: filepath.Join(h.dir, "notified.json"), Step: Step(time.Minute), Fleet: h, Log: slog.New(slog.DiscardHandler)})
	n.connect = func(u secret.Value) sender { return receiver{h, u.Reveal()} }
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	h.set(func() { h.notifier, h.stop = n, func() { cancel(); running.Wait() } })
	running.Go(func() { _ = n.Run(ctx) })
}

func (h *host) off() {
	h.stop()
	h.set(func() { h.notifier = nil })
}

func (w *world) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (h *host) reaches(other *host) bool {
	return other == h || other.notifier != nil && !h.cut && !other.cut
}

func (h *host) Peers(context.Context) (map[string]Status, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	answers := map[string]Status{}
	for name, other := range h.hosts {
		if other != h && h.reaches(other) {
			answers[name] = other.notifier.Status()
		}
	}
	return answers, len(answers) == 0
}

func (h *host) Look(context.Context) event.Findings {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.looks++
	in := membership.Inputs{Now: time.Now(), Operations: h.operations, View: membership.View{Alarms: h.alarms}}
	running := slices.DeleteFunc(slices.Clone(voters), func(name string) bool { return !h.reaches(h.hosts[name]) || h.hosts[name].etcdDown })
	for _, name := range voters {
		runs := slices.Contains(running, name)
		in.View.Members = append(in.View.Members, membership.Member{ID: name, Host: name, Responding: runs && len(running) > 1})
		if other := h.hosts[name]; h.reaches(other) {
			facts := fitness.Facts{K3sProblems: other.k3s}
			in.View.Hosts = append(in.View.Hosts, membership.Host{Name: name, Reachable: true, EtcdRuns: &runs, Facts: facts})
		}
	}
	findings := event.Round{Inputs: in}.Findings()
	if h.former {
		findings.News, findings.Incomplete = nil, true
	}
	return findings
}

func (*host) Rest() {}

type receiver struct {
	*host
	url string
}

func (r receiver) Send(_ context.Context, m Message) error {
	var delay time.Duration
	r.set(func() { r.attempts++; delay = r.delay() })
	time.Sleep(delay)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.offline || r.refuses(m) {
		return errors.New("refused")
	}
	r.got = append(r.got, delivery{r.name, r.url, m})
	return nil
}

// expect lets time pass, and compares the titles of what arrived, in any order.
func (w *world) expect(d time.Duration, want ...string) (got []delivery) {
	w.t.Helper()
	time.Sleep(d + time.Second) // no host's round falls on the next change
	w.set(func() { got, w.got = w.got, nil })
	var titles []string
	for _, m := range got {
		titles = append(titles, strings.TrimPrefix(m.title, "Suffrage: "))
	}
	if slices.Sort(titles); !slices.Equal(titles, slices.Sorted(slices.Values(want))) {
		w.t.Fatalf("got %d: %q\nwant %d: %q", len(titles), titles, len(want), want)
	}
	return got
}
