package main

import (
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"suffrage/internal/identity"
	"suffrage/internal/member"
	"suffrage/internal/settings"
)

// Somebody copied the disk of h1 to h4: with h1's datastore h4 would be h1.
func TestCopiedDatastore(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real etcd")
	}
	ignore := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, ignore) })
	f := newOrdered(t, []string{"h1", "h4"}, []string{"h1"})
	f.eventually("h1 creates its cluster", func() bool {
		_, _, code := f.suffrage("h1", "cluster", "create", "--confirm", "create h1; no etcd on h2,h3,h5")
		return code == exitOK
	})
	f.begin("h1")
	f.writes("h1", "first")
	f.stop("h1")
	datastore := filepath.Join(f.settings["h4"].Data, "etcd")
	if err := os.CopyFS(datastore, os.DirFS(filepath.Join(f.settings["h1"].Data, "etcd"))); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(datastore, 0o700); err != nil {
		t.Fatal(err)
	}
	f.begin("h1")
	f.writes("h1", "second")

	said, code := f.byHand("h4", time.Minute)
	if code != exitFenced || !strings.Contains(said, "identity-mismatch: this is host h4, and the datastore in "+datastore+" is the member of host h1") {
		t.Fatalf("a start on a copy: exit %d\n%s", code, said)
	}
	f.eventually("the controller refuses", func() bool {
		out, _, _ := f.suffrage("h1", "status")
		return strings.Contains(out, "identity-mismatch(h1,h4)")
	})
	if a, b := f.facts("h1"), f.facts("h4"); a.Member == "" || a.Member != b.Member {
		t.Errorf("the agents tell of the members %q and %q", a.Member, b.Member)
	}
	// What the message says to do helps.
	move := regexp.MustCompile(`sudo (mv \S+ \S+)\.`).FindStringSubmatch(said)
	if move == nil {
		t.Fatalf("no command in: %s", said)
	}
	if out, err := exec.Command("sh", "-c", move[1]).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", move[1], err, out)
	}
	f.eventually("the refusal is gone", func() bool {
		out, _, code := f.suffrage("h1", "status")
		return code == exitOK && !strings.Contains(out, "identity-mismatch")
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
