package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/service/fleetlock"
	"suffrage/internal/show/view"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// plainEtcd is a fleet whose etcd somebody else runs, without agents and without a controller.
type plainEtcd struct {
	*testing.T
	*membertest.Cluster
	settings string // a file
}

// newPlainEtcd starts etcd on three hosts.
func newPlainEtcd(t *testing.T) plainEtcd {
	c := membertest.New(t, membertest.Options{})
	client, err := etcd.Config{Endpoints: c.Endpoints(), Timeout: fitness.Duration(2 * time.Second)}.Client()
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := lease.Create(t.Context(), etcd.OwnLease(client), fitness.Duration(time.Minute)); err != nil { // or the first holder waits
		t.Fatal(err)
	}
	p := plainEtcd{t, c, filepath.Join(t.TempDir(), "s.yaml")}
	p.set("")
	return p
}

// set writes the settings. more are other ones than those that it needs.
func (p plainEtcd) set(more string) {
	p.Helper()
	dir := filepath.Dir(p.settings)
	text := fmt.Sprintf("host: h1\nflavour: external\ndir: %s\ndata: %s/data\netcd:\n  endpoints: [%s]\n%s", dir, dir, strings.Join(p.Endpoints(), ", "), more)
	if err := os.WriteFile(p.settings, []byte(text), 0o600); err != nil {
		p.Fatal(err)
	}
}

func (p plainEtcd) run(ctx context.Context, notes io.Writer, args ...string) (string, int) {
	var out strings.Builder
	code := run(ctx, append(args, "--config", p.settings), &out, notes)
	return out.String(), code
}

// is runs a command that has to end with this code, and to say what is wanted.
func (p plainEtcd) is(code int, want string, args ...string) string {
	p.Helper()
	var notes strings.Builder
	out, got := p.run(p.Context(), &notes, args...)
	unwrap := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	if got != code || !strings.Contains(unwrap(out+notes.String()), unwrap(want)) {
		p.Fatalf("suffrage %s: exit %d, want %d and %q:\n%s%s", strings.Join(args, " "), got, code, want, out, notes.String())
	}
	return out
}

// Hosts can go into maintenance with a plain etcd too, without agents and without a controller.
func TestHostDownOnPlainEtcd(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c := newPlainEtcd(t)
	is := c.is
	is(exitUsage, "allowed are 1m to 720h", "host", "down", "h1", "--for", "1s")
	is(exitUsage, "it has: h1, h2, h3", "host", "down", "h9")
	is(exitUsage, "it has: h1, h2, h3", "host", "up", "h9")
	is(exitOK, "h1 is healthy", "host", "up", "h1")

	var s view.Status
	if err := json.Unmarshal([]byte(is(exitOK, "", "status", "-o", "json")), &s); err != nil || s.Leader == "" {
		t.Fatal(err, s.Leader)
	}
	leads := s.Leader
	is(exitOK, "you may switch "+leads+" off", "host", "down", leads, "--for", "2m", "--reason", "new SSD")
	if err := json.Unmarshal([]byte(is(exitOK, "", "status", "-o", "json")), &s); err != nil || s.Leader == leads || s.Downtime == nil || s.Downtime.Host != leads {
		t.Errorf("%v: %s leads, %+v", err, s.Leader, s.Downtime)
	}
	var refused view.HostDown
	if out := is(exitFailed, "", "host", "down", s.Leader, "-o", "json"); json.Unmarshal([]byte(out), &refused) != nil || refused.Downtime != nil || len(refused.Refusals) != 1 || refused.Refusals[0].Code != membership.DownOnPurpose {
		t.Errorf("a second host: %s", out)
	}
	var off *membertest.Member
	for _, m := range c.Members {
		if m.Name == leads {
			off = m
		}
	}
	off.Signal(syscall.SIGTERM)
	if _, err := off.Wait(); err != nil {
		t.Error(err)
	}
	is(exitOK, "is in maintenance for up to", "status")
	is(exitOK, "", "host", "down", leads, "--for", "1h") // it needs more time

	// Ctrl-C while waiting changes nothing.
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	said := interrupter{after: "waiting: voter-", stop: stop}
	if _, code := c.run(ctx, &said, "host", "up", leads); code != exitFailed || !strings.Contains(said.String(), "waiting: voter-") || !strings.Contains(said.String(), "stopped waiting") {
		t.Errorf("exit %d: %s", code, said.String())
	}
	off.Start(false, false)
	is(exitOK, leads+" is healthy; another host may go down", "host", "up", leads)
	is(exitOK, "", "pause", "--by", "anna")
	is(exitOK, "Suffrage is paused by anna", "host", "down", s.Leader)
	is(exitOK, "", "resume")
	is(exitOK, "not marked as down", "host", "up", s.Leader, "--gone")
	is(exitOK, "host down "+leads, "history")

	// A system that updates itself shares the one place with people. Who waits is next.
	is(exitUsage, "--wait -1s", "host", "down", "h2", "--wait", "-1s")
	u := daemon.FleetLock{Config: c.settings, Log: slog.New(slog.DiscardHandler)}
	ask := func(want int, path, says string) {
		t.Helper()
		r := httptest.NewRequest("POST", path, strings.NewReader(`{"client_params":{"id":"h2","group":"default"}}`))
		r.Host = "127.0.0.1:7405"
		r.Header.Set("fleet-lock-protocol", "true")
		w := httptest.NewRecorder()
		fleetlock.Handler(u, u.Log).ServeHTTP(w, r.WithContext(t.Context()))
		if w.Code != want || !strings.Contains(w.Body.String(), says) {
			t.Errorf("%s: %d %s, want %d and %q", path, w.Code, w.Body, want, says)
		}
	}
	ask(200, "/v1/pre-reboot", "")
	ask(200, "/v1/pre-reboot", "")
	is(exitOK, "from fleetlock:", "status")
	waited := make(chan bool, 1)
	notes := overheard{want: "Waiting until the fleet can do without h2", now: make(chan bool, 1)}
	go func() {
		_, code := c.run(t.Context(), &notes, "host", "down", "h2", "--wait", "10m", "--by", "anna")
		waited <- code == exitOK
	}()
	<-notes.now
	ask(200, "/v1/steady-state", "")
	if !<-waited {
		t.Errorf("host down --wait: %s", notes.said.String())
	}
	ask(409, "/v1/pre-reboot", "down-on-purpose(h2)")
	is(exitOK, "", "host", "up", "h2")
	is(exitOK, "", "host", "down", "h1", "--by", "anna")
	ask(200, "/v1/steady-state", "") // the place is anna's
	is(exitOK, "from anna", "status")

	// The versions are there without agents, and without a quorum.
	for _, m := range c.Members[1:] {
		m.Signal(syscall.SIGKILL)
		_, _ = m.Wait() // it was killed
	}
	out := is(exitOK, "", "versions")
	if !regexp.MustCompile(`(?m)^PROGRAM .*\netcd +h1 +3\.[0-9.]+ +not reported +. s ago\netcd +h2 +not reported`).MatchString(out) || strings.Contains(out, "linux") {
		t.Errorf("versions of etcd, of which one member runs:\n%s", out)
	}
}

// overheard is what a command says. It tells once want was said.
type overheard struct {
	mu   sync.Mutex
	said strings.Builder
	want string
	now  chan bool
}

func (o *overheard) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	n, err := o.said.Write(p)
	if o.want != "" && strings.Contains(o.said.String(), o.want) {
		o.want = ""
		o.now <- true
	}
	return n, err
}

// interrupter is the terminal of somebody who presses Ctrl-C after a text has appeared.
type interrupter struct {
	after string
	stop  func()
	mu    sync.Mutex
	text  string
}

func (i *interrupter) Write(p []byte) (int, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.text += string(p); strings.Contains(i.text, i.after) {
		i.stop()
	}
	return len(p), nil
}

func (i *interrupter) String() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.text
}
