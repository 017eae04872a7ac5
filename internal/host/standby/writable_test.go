package standby

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

// A host with a read-only /etc gets one refusal, and stays as it is.
func TestReadOnlyEtc(t *testing.T) {
	r := k3sRig(t)
	r.must(r.CheckWritable())
	runtime.LockOSThread() // the thread and its mounts end with the test
	if unix.Unshare(unix.CLONE_NEWNS) != nil || unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "") != nil {
		t.Skip("SKIPPED: no mount namespace")
	}
	etc := r.underRoot("/etc")
	r.must(unix.Mount(etc, etc, "", unix.MS_BIND, ""))
	defer func() { r.must(unix.Unmount(etc, 0)) }()
	r.must(unix.Mount("", etc, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))

	before := r.tree()
	_, prepared := r.Prepare(t.Context(), false)
	for _, err := range []error{r.CheckWritable(), prepared} {
		if err == nil || !strings.HasPrefix(err.Error(), "nothing was changed: /etc/") || !strings.Contains(err.Error(), "on h4 is on a read-only filesystem") {
			t.Errorf("got %v", err)
		}
	}
	if diff := cmp.Diff(before, r.tree()); diff != "" {
		t.Errorf("it changed:\n%s", diff)
	}
}

func TestMoveAsideInABindMount(t *testing.T) {
	runtime.LockOSThread() // the thread ends with the test, and so does its namespace
	if unix.Unshare(unix.CLONE_NEWNS) != nil || unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "") != nil {
		t.Skip("SKIPPED: no mount namespace")
	}
	dir := t.TempDir()
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "fence.json"), nil, 0o600), unix.Mount(dir, dir, "", unix.MS_BIND, "")); err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount(dir, 0)
	if err := moveAside(dir, filepath.Join(dir, "../removed"), []string{"fence.json"}, true); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "removed/fence.json")); err != nil {
		t.Error(err)
	}
}
