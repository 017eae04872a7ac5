package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
)

// What a killed save left is gone once the agent has started.
func TestAgentRemovesUnfinishedSnapshots(t *testing.T) {
	s := settings.Default()
	s.Snapshots.Dir = t.TempDir()
	left := filepath.Join(s.Snapshots.Dir, "20260101T000000Z_h1_.partial")
	if err := os.WriteFile(left, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := newBackups(s, nil, nil, prometheus.NewRegistry(), slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(left); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s is still there: %v", left, err)
	}
}

// The address comes only from a file that nobody but root can write.
func TestWrittenByRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	file := filepath.Join(t.TempDir(), "suffrage.yaml")
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := checkRootOnly(file); err != nil {
		t.Error(err)
	}
	for why, change := range map[string]func() error{
		"others can write it":       func() error { return os.Chmod(file, 0o664) },
		"it belongs to another one": func() error { return os.Chown(file, 65534, 0) },
	} {
		if err := change(); err != nil {
			t.Fatal(err)
		}
		if checkRootOnly(file) == nil {
			t.Errorf("the file is taken although %s", why)
		}
		if err := os.Chmod(file, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// With an endpoint, the certificate of its clients is watched too.
func TestCertificates(t *testing.T) {
	s := settings.Default()
	s.Dir, s.Etcd.Cert = "/d", "/d/host.crt"
	if got := watchedCertificates(s); !slices.Equal(got, []string{"/d/host.crt"}) {
		t.Errorf("without an endpoint: %v", got)
	}
	s.Endpoint.Listen = "127.0.0.1:2379"
	if got := watchedCertificates(s); !slices.Equal(got, []string{"/d/host.crt", "/d/datastore.crt"}) {
		t.Errorf("with an endpoint: %v", got)
	}
	s.Etcd.Cert = ""
	if got := watchedCertificates(s); got != nil {
		t.Errorf("without TLS: %v", got)
	}
}

// The first API server is this host's own, and each host has another order.
func TestAPIServers(t *testing.T) {
	s := settings.Default()
	s.Host, s.Dir, s.Data = "h2", t.TempDir(), t.TempDir()
	var text strings.Builder
	text.WriteString("hosts:\n")
	for i, name := range []string{"h1", "h2", "h3"} {
		key, err := identity.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&text, "- {name: %s, address: 10.0.0.%d, fingerprint: %q}\n", name, i+1, key.Fingerprint())
	}
	port, failure := uint16(6443), error(fs.ErrPermission)
	servers := apiServers(s, func(*identity.Roster) (uint16, error) { return port, failure })
	if got := servers(); got != nil {
		t.Errorf("without a roster: %v", got)
	}
	if err := os.WriteFile(filepath.Join(s.Dir, "roster.yaml"), []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		want := func(why, port string) {
			t.Helper()
			if got := servers(); !slices.Equal(got, []string{"10.0.0.2:" + port, "10.0.0.3:" + port, "10.0.0.1:" + port}) {
				t.Errorf("%s: %v, want port %s", why, got, port)
			}
			time.Sleep(portInterval)
		}
		want("K3s's settings were never read", "6443")
		port, failure = 7443, nil
		want("K3s has another port", "7443")
		port, failure = 6443, context.DeadlineExceeded
		want("systemd does not answer", "7443")
	})
}

func TestOwnerOfADatastore(t *testing.T) {
	var hosts []identity.RosterHost
	for i, name := range []string{"h1", "h2", "h4"} {
		hosts = append(hosts, identity.RosterHost{Name: name, Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), Fingerprint: identity.Fingerprint{byte(i + 1)}})
	}
	roster, err := identity.NewRoster(hosts)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, url, want, why string }{
		{"h4", "https://10.0.0.3:2380", "h4", "its own"},
		{"old", "https://10.0.0.3:2380", "h4", "the host has another name now; its address says who it is"},
		{"h2", "https://10.0.0.2:2380", "h2", "a copy"},
		{"h4", "https://10.0.0.2:2380", "h2", "a copy that was started: etcd has written the name of this host into it"},
		{"h4", "https://192.168.1.3:2380", "h4", "all addresses have changed"},
		{"h2", "https://192.168.1.2:2380", "h2", "a copy, and all addresses have changed"},
		{"default", "https://192.168.1.3:2380", "", "somebody else made this member"},
		{"h4", "https://etcd-4.example:2380", "h4", "a name, which the roster cannot tell"},
	} {
		listed := member.Listed{Name: c.name, PeerURLs: []string{c.url}}
		if got := ownerOf(settings.Settings{Host: "h4"}, listed, "h4", roster); got != c.want {
			t.Errorf("%s at %s: got %q, want %q: %s", c.name, c.url, got, c.want, c.why)
		}
	}
}

func TestMain(m *testing.M) {
	membertest.Main()
	m.Run()
}
