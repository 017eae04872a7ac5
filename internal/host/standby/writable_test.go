package standby

import (
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

// A host with a read-only /etc gets one refusal, and stays as it is.
func TestReadOnlyEtc(t *testing.T) {
	r := k3sRig(t)
	r.Must(r.CheckWritable())
	runtime.LockOSThread() // the thread and its mounts end with the test
	if unix.Unshare(unix.CLONE_NEWNS) != nil || unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "") != nil {
		t.Skip("SKIPPED: no mount namespace")
	}
	etc := r.underRoot("/etc")
	r.Must(unix.Mount(etc, etc, "", unix.MS_BIND, ""))
	defer func() { r.Must(unix.Unmount(etc, 0)) }()
	r.Must(unix.Mount("", etc, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))

	before := r.Tree()
	_, prepared := r.Prepare(t.Context(), false)
	for _, err := range []error{r.CheckWritable(), prepared} {
		if err == nil || !strings.HasPrefix(err.Error(), "nothing was changed: /etc/") || !strings.Contains(err.Error(), "on h4 is on a read-only filesystem") {
			t.Errorf("got %v", err)
		}
	}
	if diff := cmp.Diff(before, r.Tree()); diff != "" {
		t.Errorf("it changed:\n%s", diff)
	}
}
