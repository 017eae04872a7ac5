package kills

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"golang.org/x/sys/unix"

	"suffrage/internal/base/identity"
	"suffrage/internal/daemon"
	"suffrage/internal/host/disk"
	"suffrage/internal/owner/machine"
	"suffrage/mesh-tests/apart"
)

const (
	// testProgram is this program, also if a mount hides its file.
	testProgram = "/proc/self/exe"
	patience    = 3 * time.Minute
)

// TestMain is also each service, and K3s's restore. The name under which it is started decides.
func TestMain(m *testing.M) {
	ctx, log := context.Background(), slog.Default()
	var err error
	switch os.Args[0] {
	case memberUnit:
		err = daemon.RunMember(ctx, os.Args[1], log)
	case machine.AgentUnit:
		err = daemon.RunAgent(ctx, os.Args[1], log)
	case machine.ControllerUnit:
		err = daemon.RunController(ctx, os.Args[1], log)
	case machine.AuthorityUnit:
		err = daemon.RunAuthority(ctx, os.Args[1], os.Args[2], identity.DefaultValidity, log)
	case k3sProgram:
		err = resetK3s(ctx, os.Args[1:])
	default:
		os.Exit(m.Run())
	}
	if err != nil {
		log.Error("ended", "err", err)
		os.Exit(1)
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o600))
}

// ranOnEmptyMachine runs the test again in a sandbox, whose processes end with it. In there it returns false.
func ranOnEmptyMachine(t *testing.T) bool {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: no mount namespace")
	}
	if apart.RanInSandbox(t, unix.CLONE_NEWPID) {
		return true
	}
	furnishSandbox(t)
	return false
}

func init() {
	wal.SegmentSizeBytes = 1 << 20 // each start of etcd would fill 128 MB of memory
}

// furnishSandbox hides the machine's files and its system bus, and gives the loopback interface the hosts' addresses.
func furnishSandbox(t *testing.T) {
	race, gc := os.Getenv("GORACE"), os.Getenv("GOGC")
	os.Clearenv()
	t.Setenv("GORACE", race)
	t.Setenv("GOGC", gc)
	t.Setenv("TMPDIR", "/run")
	must(t, unix.Mount("proc", "/proc", "proc", 0, ""))
	for _, dir := range []string{"/etc", "/run", "/usr/local", "/var/lib"} {
		must(t, unix.Mount(disk.LabMount, dir, "tmpfs", 0, "mode=755"))
	}
	writeFile(t, "/etc/passwd", "root:x:0:0::/:/bin/sh\nsuffrage:x:0:0::/:/bin/sh\n")
	writeFile(t, "/etc/group", "root:x:0:\nsuffrage:x:0:\n")
	must(t, os.MkdirAll("/etc/polkit-1/rules.d", 0o755), os.MkdirAll("/etc/systemd/system", 0o755))

	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	must(t, err)
	defer unix.Close(socket)
	for n := 1; n <= 3; n++ {
		alias, err := unix.NewIfreq(fmt.Sprint("lo:", n))
		must(t, err)
		must(t, alias.SetInet4Addr(netip.MustParseAddr(addressOf(n)).AsSlice()), unix.IoctlIfreq(socket, unix.SIOCSIFADDR, alias))
	}
}

func addressOf(n int) string { return fmt.Sprint("192.0.2.", n) }
