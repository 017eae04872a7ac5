package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestMkdirPublic(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Mkdir("private", 0o700), os.Symlink("private", "link"), os.WriteFile("file", nil, 0o600)); err != nil {
		t.Fatal(err)
	}

	for _, dir := range []string{"private/a/b/", "private/a/b", "private", "link", "link/c", "."} {
		if err := MkdirPublic(dir); err != nil {
			t.Error(err)
		}
	}
	for dir, want := range map[string]fs.FileMode{"private": 0o700, "private/a": 0o755, "private/a/b": 0o755, "private/c": 0o755} {
		info, err := os.Stat(dir)
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Mode().Perm(); got != want {
			t.Errorf("%s has the mode %04o, want %04o", dir, got, want)
		}
	}

	for _, dir := range []string{"file", filepath.Join("file", "a")} {
		if err := MkdirPublic(dir); !errors.Is(err, syscall.ENOTDIR) {
			t.Errorf("%s: %v, want that a file is in the way", dir, err)
		}
	}
}
