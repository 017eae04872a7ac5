package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/snapshots"
)

// A member with damaged data does not start beside a sound majority, and a sound one
// starts beside a damaged one.
func TestStartWithDamagedData(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real etcd")
	}
	ignore := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, ignore) })
	all := []string{"h1", "h2", "h3"}
	f := newOrdered(t, all, all)
	for _, name := range all {
		f.eventually(name+" creates its part", func() bool {
			_, _, code := f.suffrage(name, "cluster", "create", "--confirm", "create h1,h2,h3; no etcd on h4,h5")
			return code == exitOK
		})
	}
	f.begin(all...)
	_, revision := f.writes("h3", "/right")
	dir := f.settings["h3"].Member.DataDir
	f.eventually("h3 has the write in its database", func() bool {
		f.stop("h3")
		c, err := snapshots.ReadStopped(f.ctx, filepath.Join(dir, "member", "snap", "db"), 0)
		if err == nil && c.Revision >= revision {
			return true
		}
		f.begin("h3")
		f.writes("h3", "/more")
		return false
	})

	membertest.Damage(t, dir, "/right", "/wrong")
	if said, code := f.byHand("h3", time.Minute); code != exitFenced || !strings.Contains(said, "data-differs") || !strings.Contains(said, "suffrage remove-dead h3") {
		t.Errorf("a start with damaged data: exit %d\n%s", code, said)
	}

	f.stop("h1")
	f.stop("h2")
	f.begin(all...) // too few answer, so each of them starts
	f.writes("h3", "/more")
	f.stop("h1")
	f.begin("h1")
	f.writes("h1", "/more")

	// Each command tells that the snapshot of the damaged voter is suspect.
	want := func(words string, args ...string) {
		t.Helper()
		stdout, stderr, code := f.suffrage("h3", append([]string{"snapshot"}, args...)...)
		if code != exitOK || !strings.Contains(strings.Join(strings.Fields(stdout+stderr), " "), words) {
			t.Errorf("%v: exit %d, want %q\n%s%s", args, code, words, stdout, stderr)
		}
	}
	const reason = "It is not proven, because its voter's data differed"
	want(reason, "save")
	files, err := snapshots.List(filepath.Join(f.settings["h3"].Data, "snapshots"))
	if err != nil || len(files) != 1 {
		t.Fatalf("h3 has the snapshots %v: %v", files, err)
	}
	want("SUSPECT "+files[0].Name()+" suspect: "+files[0].Name()+" "+reason, "list")
	want(`"doubt": "data-differ"`, "list", "-o", "json")
	want(reason, "verify", files[0].Name())
	want(reason, "restore", files[0].Name(), "--to", filepath.Join(t.TempDir(), "etcd"))
}
