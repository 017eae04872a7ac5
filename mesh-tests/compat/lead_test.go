package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/demo"
	"suffrage/membership"
)

// TestLeaderOfAnyEtcd has three members that somebody else runs, agents beside them and a
// controller in mode lead. Suffrage moves the leader away from a witness, and by hand, with
// nothing but a client certificate.
func TestLeaderOfAnyEtcd(t *testing.T) {
	program := os.Getenv("SUFFRAGE_BIN")
	each(t, func(t *testing.T, r release) {
		if program == "" || r.series == "3.4" {
			t.Skip("SKIPPED: SUFFRAGE_BIN is not set, or this etcd is too old to be judged")
		}
		c := membertest.New(t, membertest.Options{Server: r.program, TLS: true})
		files := &demo.Fleet{Dir: filepath.Join(t.TempDir(), "suffrage")}
		for _, m := range c.Members {
			files.Hosts = append(files.Hosts, demo.Host{Name: m.Name, Mesh: m.Address, Real: m.Address, Dir: filepath.Join(files.Dir, m.Name)})
		}
		type section = map[string]any
		err := files.Write(func(_ *demo.Fleet, h demo.Host) (any, error) {
			m := c.Members[slices.IndexFunc(c.Members, func(m *membertest.Member) bool { return m.Name == h.Name })]
			return section{
				"host": h.Name, "flavour": membership.External, "dir": h.Dir, "data": h.Path(demo.DataDir),
				"agent": section{"period": "50ms", "ping_timeout": "1s", "dir": h.Path("probes"),
					"metrics": m.Address.String() + ":7401", "member_metrics": m.Config.Metrics + "/metrics"},
				"etcd": section{"endpoints": c.Endpoints(), "ca": c.CA, "cert": c.Cert, "key": c.Key},
				"controller": section{"mode": membership.LeadOnly, "round": "500ms", "metrics": m.Address.String() + ":7402", "page": section{"listen": ""},
					"limits": section{"wal_fsync": "1s", "backend_commit": "1s", "memory_used_max": 1}},
				"snapshots": section{"at": []string{}},
			}, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		for i, h := range files.Hosts {
			runs(t, program, "agent", h)
			if i == 0 {
				runs(t, program, "controller", h)
			}
		}
		says := func(args ...string) ([]byte, error) {
			return exec.CommandContext(t.Context(), program, append(args, "--config", files.Hosts[0].Path(demo.ConfigFile))...).CombinedOutput()
		}
		leads := func() string {
			out, _ := says("status", "-o", "json")
			var s struct{ Leader string }
			_ = json.Unmarshal(out, &s) // no answer is no leader
			return s.Leader
		}
		first := ""
		wait(t, "one leads", func() error { first = leads(); return missing(first != "", "nobody") })
		if out, err := says("host", "witness", first, "--by", "anna"); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		second := ""
		wait(t, "another voter leads", func() error {
			second = leads()
			return missing(second != "" && second != first, second+" leads")
		})
		third := c.Members[slices.IndexFunc(c.Members, func(m *membertest.Member) bool { return m.Name != first && m.Name != second })].Name
		wait(t, third+" leads, by hand", func() error {
			out, err := says("lead", third, "--by", "anna")
			return missing(err == nil, string(out))
		})
		if now := leads(); now != third {
			t.Errorf("%s leads, not %s", now, third)
		}
	})
}

// TestLeaderWithoutAgents has three members that somebody else runs, one of them 150 ms away,
// and nothing of Suffrage but a controller with endpoints and a client certificate. The distant
// member leads, until Suffrage has seen etcd's own round trips for a window.
func TestLeaderWithoutAgents(t *testing.T) {
	program := os.Getenv("SUFFRAGE_BIN")
	each(t, func(t *testing.T, r release) {
		if program == "" || r.series == "3.4" {
			t.Skip("SKIPPED: SUFFRAGE_BIN is not set, or this etcd is too old")
		}
		delays := &demo.Delays{}
		c := membertest.New(t, membertest.Options{Server: r.program, TLS: true, Set: func(m *member.Config) {
			own := netip.MustParseAddrPort(strings.TrimPrefix(m.ListenPeer, "https://"))
			m.ListenPeer = "http://" + own.String() // without handshakes the first figures are good
			if m.Name == "h3" {
				delays.Set(own.Addr(), 150*time.Millisecond)
			}
			peers := netip.AddrPortFrom(own.Addr(), 2390)
			m.AdvertisePeer = "http://" + peers.String()
			relays(t, peers, own, delays)
		}})
		h := demo.Host{Name: "anywhere", Dir: t.TempDir()}
		at := c.Members[0].Address.String()
		settings, err := yaml.Marshal(map[string]any{
			"host": h.Name, "flavour": membership.External, "dir": h.Dir, "data": h.Path(demo.DataDir),
			"agent": map[string]any{"period": "50ms", "ping_timeout": "1s"},
			"etcd":  map[string]any{"endpoints": c.Endpoints(), "ca": c.CA, "cert": c.Cert, "key": c.Key},
			"controller": map[string]any{"round": "500ms", "metrics": at + ":7402", "page": map[string]any{"listen": ""},
				"lease": map[string]any{"duration": "15s", "renew": "1s"}}, // nobody has ever held it, which takes that long to know
		})
		if err == nil {
			err = os.WriteFile(h.Path(demo.ConfigFile), settings, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		says := func(args ...string) (string, error) {
			out, err := exec.CommandContext(t.Context(), program, append(args, "--config", h.Path(demo.ConfigFile))...).CombinedOutput()
			return string(out), err
		}
		for _, args := range [][]string{{"config", "check"}, {"mode"}} {
			if out, err := says(args...); err != nil {
				t.Fatalf("%v: %v: %s", args, err, out)
			}
		}
		if out, err := says("mode", "active", "--yes"); err == nil || !strings.Contains(out, "moves no votes") {
			t.Errorf("mode active: %v: %s", err, out)
		}
		wait(t, "the distant member leads", func() error {
			out, err := says("lead", "h3", "--by", "anna")
			return missing(err == nil, out)
		})
		runs(t, program, "controller", h)
		wait(t, "Suffrage would move it", func() error {
			out := page(t, "http://"+at+":7402/decision")
			return missing(strings.Contains(out, `"from": "h3"`), out)
		})
		out, _ := says("status")
		for _, want := range []string{"3 of 3 voters answer, can lose 1; h3 leads", "by etcd's own round trips", "No host runs an agent"} {
			if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
				t.Errorf("status does not say %q:\n%s", want, out)
			}
		}
		if out, err := says("mode", "lead", "--yes", "--by", "anna"); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		wait(t, "a near member leads", func() error {
			out, _ := says("status")
			return missing(strings.Contains(out, "h1 leads") || strings.Contains(out, "h2 leads"), out)
		})
	})
}

// relays lets the members reach one of them at another address than its own, later.
func relays(t *testing.T, mesh, real netip.AddrPort, delays *demo.Delays) {
	t.Helper()
	r, err := demo.ListenRelay(mesh, real, delays, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = r.Run(ctx) }) // it ends with the test
	t.Cleanup(func() { cancel(); running.Wait() })
}

// page is a page as it is, empty while nobody serves it.
func page(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

func missing(is bool, said string) error {
	if is {
		return nil
	}
	return fmt.Errorf("not yet: %s", said)
}

func wait(t *testing.T, what string, done func() error) {
	t.Helper()
	polltest.Every(t, 300*time.Millisecond, 2*membertest.Patience, what, done)
	t.Logf("%s: %s", time.Now().Format(time.TimeOnly), what)
}

// runs runs a process of Suffrage until the test ends.
func runs(t *testing.T, program, what string, h demo.Host) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, program, what, "--config", h.Path(demo.ConfigFile))
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		cancel()
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait() // it was stopped
		if t.Failed() {
			t.Logf("%s on %s:\n%s", what, h.Name, log.Bytes()[max(0, log.Len()-4000):])
		}
	})
}
