package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func makeDatastore(t *testing.T, dir string) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(dir+"/member", 0o700), os.WriteFile(dir+"/name", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	return dir
}

func wantEntries(t *testing.T, dir string, want ...string) {
	t.Helper()
	if got, _ := fs.Glob(os.DirFS(dir), "*"); !slices.Equal(got, want) {
		t.Errorf("%s has %q, want %q", dir, got, want)
	}
}

func TestMoveAsideCanBeRepeated(t *testing.T) {
	dir := makeDatastore(t, t.TempDir()+"/etcd")
	to := dir + "." + AsideMark("removed", time.Date(2026, 1, 2, 16, 4, 5, 0, time.FixedZone("", 3600)))
	if err := errors.Join(MoveAside(dir, to), MoveAside(dir, to)); err != nil {
		t.Fatal(err)
	}
	wantEntries(t, filepath.Dir(dir), "etcd.removed-20260102T150405Z")
	wantEntries(t, to, "member", "name")
}

func TestMoveAsideRefusesABadDestination(t *testing.T) {
	dir, taken := makeDatastore(t, t.TempDir()), makeDatastore(t, t.TempDir())
	for _, m := range []Mover{{}, {Entries: []string{"name"}}} {
		if err := m.MoveAside(dir, taken); !errors.Is(err, fs.ErrExist) {
			t.Errorf("moving the entries %q onto other data: %v", m.Entries, err)
		}
	}
	if err := MoveAside(dir, taken+"/missing/etcd"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("moving into a missing directory: %v", err)
	}
	wantEntries(t, dir, "member", "name")
}

func TestMoveAsideResumesAfterACrash(t *testing.T) {
	dir := makeDatastore(t, t.TempDir())
	entries := []string{"tombstone", "name", "member"}
	crash := func(name string) {
		if name == "member" {
			panic("crash")
		}
	}
	func() {
		defer func() { _ = recover() }()
		t.Error("no crash:", Mover{Entries: entries, BeforeEntry: crash}.MoveAside(dir, dir+"/old"))
	}()
	wantEntries(t, dir, "member", "old")
	if err := (Mover{Entries: entries}).MoveAside(dir, dir+"/old"); err != nil {
		t.Fatal(err)
	}
	wantEntries(t, dir, "old")
	wantEntries(t, dir+"/old", "member", "name")
}
