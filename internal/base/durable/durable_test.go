package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestRenameNeverReplaces(t *testing.T) {
	dir := t.TempDir()
	a, b := filepath.Join(dir, "a"), filepath.Join(dir, "b")
	for _, name := range []string{a, b} {
		if err := os.WriteFile(name, []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := Rename(a, b); !errors.Is(err, fs.ErrExist) {
		t.Errorf("%v, want that the name is taken", err)
	}
	if err := Rename(a, filepath.Join(dir, "c")); err != nil {
		t.Error(err)
	}
	if err := SyncTree(dir); err != nil {
		t.Error(err)
	}
	if err := Sync(a); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%v, want that it is gone", err)
	}
}

func TestEachFilesystemIsSyncedOnce(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	paths := []string{"", filepath.Join(dir, "removed/by/leave"), file, dir, "/proc/version"}
	if got, want := onePerFilesystem(paths), []string{dir, "/proc"}; !slices.Equal(got, want) {
		t.Errorf("it syncs %q, want %q", got, want)
	}
	if err := SyncFilesystems(paths...); err != nil {
		t.Error(err)
	}
}
