package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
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
		return strings.Contains(strings.Join(strings.Fields(out), " "), "its datastore is on h1 and h4")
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
		out, _, code := f.suffrage("h1", "plan")
		return code == exitOK && !strings.Contains(out, "identity-mismatch")
	})
}
