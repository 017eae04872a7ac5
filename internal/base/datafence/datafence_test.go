package datafence

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// newDatastore returns etcd's directory of a removed member.
func newDatastore(t *testing.T, isLink bool) string {
	dir := filepath.Join(t.TempDir(), "etcd")
	if isLink {
		must(t, os.Symlink(t.TempDir(), dir))
	}
	must(t, os.MkdirAll(dir+"/member/wal", 0o700), os.WriteFile(dir+"/tombstone", nil, 0o600), os.WriteFile(dir+"/name", nil, 0o600))
	return dir
}

// wouldFound looks as K3s does.
func wouldFound(dir string) bool {
	_, err := os.Stat(dir + "/member/wal")
	return errors.Is(err, fs.ErrNotExist)
}

func TestReplaceCrashesAtEveryStep(t *testing.T) {
	for _, kind := range []string{"a folder", "a link", "no exchange"} {
		for crashAt, crashed := 0, true; crashed; crashAt++ {
			dir, steps := newDatastore(t, kind == "a link"), 0
			r := Replacer{Before: func(step string) {
				if steps++; steps == crashAt+1 {
					panic(step)
				}
			}}
			if kind == "no exchange" {
				r.exchange = func(_, _ string) error { return unix.EINVAL }
			}
			func() {
				defer func() { _, crashed = recover().(string) }()
				must(t, r.Replace(dir, "removed-1"))
			}()
			if wouldFound(dir) && kind != "no exchange" {
				t.Errorf("%s: after %d steps K3s would found a cluster", kind, crashAt)
			}
			r.Before = func(string) {}
			must(t, r.Replace(dir, "removed-2"))
			pattern := dir + ".removed-*/*"
			if kind == "a link" {
				pattern = dir + "/removed-*/*"
			}
			aside, _ := filepath.Glob(pattern)
			if !IsSet(dir) || wouldFound(dir) || len(aside) != 3 || IsSet(filepath.Dir(aside[0])) || wouldFound(filepath.Dir(aside[0])) {
				t.Errorf("%s, %d steps: fenced is %t, and aside are %v", kind, crashAt, IsSet(dir), aside)
			}
		}
	}
}

func TestDatastoreIsNeverFencedOrLifted(t *testing.T) {
	dir := newDatastore(t, false)
	if err := Set(dir); err == nil {
		t.Error("Set accepts a datastore")
	}
	must(t, Lift(dir))
	if left, _ := os.ReadDir(dir); len(left) != 3 || IsSet(dir) || wouldFound(dir) {
		t.Errorf("%v are left", left)
	}
}

// K3s writes a member's name before it finds the fence.
func TestLiftLeavesNothing(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "db", "etcd")
	must(t, Set(dir), os.WriteFile(dir+"/name", nil, 0o600), Lift(dir), Lift(dir))
	if _, err := os.Lstat(dir); err == nil {
		t.Error("etcd's directory is still there")
	}
}
