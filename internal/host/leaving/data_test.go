package leaving

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestMoveAsideInABindMount(t *testing.T) {
	runtime.LockOSThread() // the thread ends with the test, and so does its namespace
	if unix.Unshare(unix.CLONE_NEWNS) != nil || unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "") != nil {
		t.Skip("SKIPPED: no mount namespace")
	}
	dir := t.TempDir()
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "fence.json"), nil, 0o600), unix.Mount(dir, dir, "", unix.MS_BIND, "")); err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount(dir, 0) //nolint:errcheck // the mount ends with the test
	if err := moveAside(dir, filepath.Join(dir, "../removed"), []string{"fence.json"}, true); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "removed/fence.json")); err != nil {
		t.Error(err)
	}
}
