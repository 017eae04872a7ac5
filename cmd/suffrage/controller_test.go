package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/mesh-tests/loopback"
)

// ran is a controller, run by a test.
type ran struct {
	t       *testing.T
	address string
	log     told
	cancel  context.CancelFunc
	ended   chan int
}

// runController runs one with these settings; its pages are at an address of the member's.
func runController(t *testing.T, settings, address string) *ran {
	t.Helper()
	text := contentOf(t, settings)
	if !strings.Contains(text, "\ncontroller:") {
		text += "controller:\n  metrics: " + address + ":7402\n  page: {listen: \"" + address + ":7403\"}\n"
		if err := os.WriteFile(settings, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	c := &ran{t: t, address: address, cancel: cancel, ended: make(chan int, 1)}
	go func() { c.ended <- run(ctx, []string{"controller", "--config", settings}, io.Discard, &c.log) }()
	t.Cleanup(cancel)
	return c
}

// shows waits until a page has a text.
func (c *ran) shows(page, text string) {
	c.t.Helper()
	var last string
	for end := time.Now().Add(membertest.Patience); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		select {
		case code := <-c.ended:
			c.t.Fatalf("%s: %q: it ended with exit code %d:\n%s", page, text, code, &c.log)
		default:
		}
		r, err := http.Get("http://" + c.address + page)
		if err != nil {
			last = err.Error()
			continue
		}
		b, err := io.ReadAll(r.Body)
		r.Body.Close()
		if last = string(b); err == nil && strings.Contains(last, text) {
			return
		}
	}
	c.t.Fatalf("%s never has %q, but:\n%s\n%s", page, text, last, &c.log)
}

// end is what systemd does to stop it.
func (c *ran) end() {
	c.t.Helper()
	c.cancel()
	select {
	case code := <-c.ended:
		if code != exitOK {
			c.t.Errorf("told to end, it did with exit code %d:\n%s", code, &c.log)
		}
	case <-time.After(membertest.Patience):
		c.t.Fatalf("told to end, it does not:\n%s", &c.log)
	}
}

// A controller that cannot take part in the election serves its pages, says why, and
// leads once it can.
func TestControllerOutsideTheElection(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real etcd")
	}
	m := membertest.New(t, membertest.Options{Size: 1, Quota: 4 << 20}).Members[0]
	o := newOwner(t, m)
	if err := os.WriteFile(o.settings, []byte(strings.Replace(contentOf(t, o.settings), "timeout: 20s", "timeout: 2s", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	settings, err := settings.Read(o.settings)
	if err != nil {
		t.Fatal(err)
	}
	client, err := settings.Etcd.Client()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })

	membertest.Fill(t, client)
	c := runController(t, o.settings, m.Address.String())
	c.shows(":7402/readyz", "its database is at the quota (NOSPACE)")
	c.shows(":7402/metrics", `suffrage_election_blocked{reason="NOSPACE"} 1`)
	c.shows(":7403/", "NOSPACE")
	membertest.Empty(t, client)
	c.shows(":7402/readyz", "leading")
	c.end()

	m.Signal(syscall.SIGTERM)
	if _, err := m.Wait(); err != nil {
		t.Error(err)
	}
	c = runController(t, o.settings, m.Address.String())
	c.shows(":7402/readyz", "nothing listens at "+m.Address.String())
	c.shows(":7402/metrics", `suffrage_election_blocked{reason="other"} 1`)
	c.end()
	c = runController(t, o.settings, m.Address.String())
	c.shows(":7402/readyz", "standing by")
	m.Start(false, false)
	c.shows(":7402/readyz", "leading")
	c.end()
}

// Certificates are renewed while controllers run, and the first ones end. Who has to
// connect again shows the new one; what etcd refuses is said.
func TestFleetTakesUpRenewedCertificates(t *testing.T) {
	if loopback.RanBeside(t) {
		return
	}
	cluster := membertest.New(t, membertest.Options{Size: 1, TLS: true})
	m := cluster.Members[0]
	cert := filepath.Join(t.TempDir(), "client.crt")
	write := func(text []byte) {
		t.Helper()
		if err := os.WriteFile(cert, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	start := func(address netip.Addr) *ran {
		o := newOwner(t, m)
		files := fmt.Sprintf("timeout: 2s\n  ca: %s\n  cert: %s\n  key: %s", cluster.CA, cert, cluster.Key)
		if err := os.WriteFile(o.settings, []byte(strings.Replace(contentOf(t, o.settings), "timeout: 20s", files, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		return runController(t, o.settings, address.String())
	}
	renewed := []byte(contentOf(t, cluster.Cert))
	end := time.Now().Add(15 * time.Second)
	first := cluster.EndsAt(t, end)
	write(first)
	leads := start(m.Address)
	leads.shows(":7402/readyz", "leading")
	waits := start(m.Address.Next())
	waits.shows(":7402/readyz", "standing by")
	write(renewed)
	time.Sleep(time.Until(end.Add(time.Second)))
	m.Signal(syscall.SIGTERM) // no connection outlives it
	if _, err := m.Wait(); err != nil {
		t.Error(err)
	}
	m.Start(false, false)
	m.WaitServing()
	leads.cancel()
	waits.shows(":7402/readyz", "leading")
	waits.end()

	write(first)
	late := start(m.Address.Next())
	late.shows(":7402/readyz", "it says that our client certificate is expired")
	write(renewed)
	late.shows(":7402/readyz", "leading")
	late.end()
}
