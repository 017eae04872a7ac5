package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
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
