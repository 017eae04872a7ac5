package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"suffrage/internal/base/advice"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/member"
	"suffrage/internal/owner/install"
	"suffrage/membership/host"
)

// recorded writes a host's record of a cluster, as a reset that got this far left it.
func (f *ordered) recorded(name string, c host.Cluster) {
	f.t.Helper()
	data, err := json.Marshal(c)
	if err == nil {
		err = os.WriteFile(filepath.Join(f.settings[name].Data, "cluster.json"), data, 0o600)
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

// TestResetThatWasBegunElsewhere: h1 comes back while h2 makes a new cluster in place of
// its one. Until that is made the old cluster is not lost: its member waits, and starts
// once the reset is given up.
func TestResetThatWasBegunElsewhere(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real etcd")
	}
	ignore := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, ignore) })
	f := newOrdered(t, []string{"h1", "h2"}, []string{"h1"})
	f.eventually("h1 creates its cluster", func() bool {
		_, _, code := f.suffrage("h1", "cluster", "create", "--confirm", "create h1; no etcd on h3,h4,h5")
		return code == exitOK
	})
	old, err := member.IdentityOf(f.settings["h1"].Member.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	says := func(texts ...string) {
		t.Helper()
		f.eventually("h1 says why it waits", func() bool {
			b, _ := os.ReadFile(f.process("h1", "member").Log)
			return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(string(b), text) })
		})
	}
	reset := host.Cluster{ID: "c9", By: host.ByReset, At: time.Now(), Replaces: []string{old.Cluster}}
	f.recorded("h2", reset)
	f.begin("h1")
	says("begun on h2", "not complete", old.Cluster)
	f.agents["h2"].Stop() // the reset may be complete now
	says("h2 does not answer. A reset was begun there")
	if _, _, err := f.put("h1", "beside a new cluster"); err == nil {
		t.Error("the old cluster took a write while nobody knew whether the new one did")
	}
	if err := os.Remove(filepath.Join(f.settings["h2"].Data, "cluster.json")); err != nil {
		t.Fatal(err)
	}
	f.startAgent("h2")
	if id, _ := f.writes("h1", "kept"); id != old.Cluster {
		t.Errorf("the reset was given up, and h1 serves cluster %s, want %s", id, old.Cluster)
	}
	f.stop("h1")
	reset.Made = true
	f.recorded("h2", reset)
	if said, code := f.byHand("h1", time.Minute); code != exitFenced || !strings.Contains(said, "cluster-replaced") {
		t.Errorf("the reset is complete: exit %d, want %d:\n%s", code, exitFenced, said)
	}
}

// TestFoundingFailed: whoever stopped a reset is told that the old cluster waits for it,
// and where it says how to have that one back.
func TestFoundingFailed(t *testing.T) {
	f := founding.Founder{Host: "h3", Data: t.TempDir()}
	failed := func() string {
		return explainFoundingError(newClusterResetCmd(), f, install.FoundingError{Err: errors.New("disk full"), Plan: founding.Plan{By: host.ByReset}}).Error()
	}
	if said := failed(); strings.Contains(said, "keep the old cluster") {
		t.Errorf("nothing was begun: %s", said)
	}
	if err := os.WriteFile(filepath.Join(f.Data, "cluster.json"), []byte(`{"id":"c9","by":"reset","made":false}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"disk full", "run the same suffrage cluster reset command again", "keep the old cluster", "docs/5-trouble/recovery.md"} {
		if said := failed(); !strings.Contains(said, want) {
			t.Errorf("it does not say %q: %s", want, said)
		}
	}
}

// TestFoundingAsRoot: root can read another user's key, and what it made the member and
// the agent of that user could not read.
func TestFoundingAsRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	f := newOrdered(t, []string{"h1"}, []string{"h1"})
	s := f.settings["h1"]
	const nobody = 65534
	owned := func(uid int, paths ...string) {
		t.Helper()
		for _, p := range paths {
			if err := os.Chown(p, uid, uid); err != nil {
				t.Fatal(err)
			}
		}
	}
	owned(nobody, s.Data, s.KeyFile())
	f.refused("data is another user's", "h1", exitFailed, "sudo -u nobody suffrage cluster create", "cluster", "create", "--confirm", "create h1; no etcd on h2,h3,h4,h5")
	f.refused("data is another user's", "h1", exitFailed, "sudo -u nobody suffrage cluster reset", "cluster", "reset", "--from", "latest")

	// Where there is no data yet, the key is that of the user whose it will be.
	s.Data = filepath.Join(t.TempDir(), "data")
	if err := install.CheckUser(s, advice.Run("suffrage cluster create")); err == nil || !strings.Contains(err.Error(), "sudo -u nobody suffrage cluster create") {
		t.Errorf("there is no data, and the key is another user's: %v", err)
	}
	owned(0, f.settings["h1"].Data, s.KeyFile())
	if err := install.CheckUser(s, advice.Run("suffrage cluster create")); err != nil {
		t.Errorf("there is no data, and the key is root's: %v", err)
	}
	f.eventually("root makes a cluster where all is root's", func() bool {
		_, _, code := f.suffrage("h1", "cluster", "create", "--confirm", "create h1; no etcd on h2,h3,h4,h5")
		return code == exitOK
	})
}
