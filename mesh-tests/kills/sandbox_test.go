package kills

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/identity"
	"suffrage/internal/daemon"
	"suffrage/internal/owner/machine"
)

const (
	// sandboxVariable is set in the namespaces of a test.
	sandboxVariable = "SUFFRAGE_KILLS_SANDBOX"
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

// ranInSandbox runs the test again in namespaces of its own, and returns true. In there it returns false.
func ranInSandbox(t *testing.T) bool {
	if os.Getenv(sandboxVariable) != "" && os.Getpid() == 1 {
		furnishSandbox(t)
		return false
	}
	if testing.Short() {
		t.Skip("starts etcd")
	}
	t.Parallel()

	cmd := exec.CommandContext(t.Context(), testProgram, "-test.v", "-test.timeout=8m", "-test.run=^"+t.Name()+"$")
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{sandboxVariable + "=1", "TMPDIR=/run"}, t.Output(), t.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWPID}
	if err := cmd.Start(); errors.Is(err, fs.ErrPermission) {
		t.Skip("SKIPPED: no mount namespace")
	} else {
		must(t, err)
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	return true
}

// furnishSandbox hides the machine's files and its system bus, and gives the loopback interface the hosts' addresses.
func furnishSandbox(t *testing.T) {
	must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
	must(t, unix.Mount("proc", "/proc", "proc", 0, ""))
	for _, dir := range []string{"/etc", "/run", "/usr/local", "/var/lib"} {
		must(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "mode=755"))
	}
	writeFile(t, "/etc/passwd", "root:x:0:0::/:/bin/sh\nsuffrage:x:0:0::/:/bin/sh\n")
	writeFile(t, "/etc/group", "root:x:0:\nsuffrage:x:0:\n")
	must(t, os.MkdirAll("/etc/polkit-1/rules.d", 0o755), os.MkdirAll("/etc/systemd/system", 0o755))

	socket, err1 := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	loopback, err2 := unix.NewIfreq("lo")
	must(t, err1, err2)
	defer unix.Close(socket)
	loopback.SetUint16(unix.IFF_UP)
	must(t, unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, loopback))
	for n := 1; n <= 3; n++ {
		alias, err := unix.NewIfreq(fmt.Sprint("lo:", n))
		must(t, err)
		must(t, alias.SetInet4Addr(netip.MustParseAddr(addressOf(n)).AsSlice()), unix.IoctlIfreq(socket, unix.SIOCSIFADDR, alias))
	}
}

func addressOf(n int) string { return fmt.Sprint("192.0.2.", n) }
