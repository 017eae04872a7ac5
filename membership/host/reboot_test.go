package host

import (
	"bufio"
	"errors"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	godbus "github.com/godbus/dbus/v5"
)

// oldLogind reboots in spite of all locks, as logind before 257 does for root.
type oldLogind struct {
	locks    []inhibitor
	listErr  *godbus.Error
	rebooted atomic.Bool
}

func (l *oldLogind) ListInhibitors() ([]inhibitor, *godbus.Error) { return l.locks, l.listErr }

func (l *oldLogind) Reboot(bool) *godbus.Error {
	l.rebooted.Store(true)
	return nil
}

// privateBus starts a bus for this test, and returns its address.
func privateBus(t *testing.T) string {
	daemon := exec.CommandContext(t.Context(), "dbus-daemon", "--session", "--nofork", "--print-address")
	if daemon.Err != nil {
		t.Skip("SKIPPED: dbus-daemon is not installed")
	}
	daemon.Args = append(daemon.Args, "--address=unix:path="+t.TempDir()+"/bus")
	out, err := daemon.StdoutPipe()
	if err := errors.Join(err, daemon.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = daemon.Wait() })
	address, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(address)
}

func TestRebootHonoursInhibitors(t *testing.T) {
	address := privateBus(t)
	bus, err := dialBus(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := bus.RequestName("org.freedesktop.login1", 0); err != nil {
		t.Fatal(err)
	}
	own := inhibitor{What: "shutdown", Who: "suffrage", Mode: "delay"}
	for _, tt := range []struct {
		why     string
		logind  *oldLogind
		refusal string
	}{
		{"no locks", &oldLogind{}, ""},
		{"locks that block no shutdown", &oldLogind{locks: []inhibitor{own, {What: "sleep:handle-power-key", Mode: "block"}}}, ""},
		{"a package manager", &oldLogind{locks: []inhibitor{own, {What: "shutdown", Who: "APT", Why: "installing", Mode: "block", PID: 812}}}, `"APT" (PID 812) blocks it: "installing"`},
		{"a weak lock of several kinds", &oldLogind{locks: []inhibitor{{What: "sleep:shutdown:idle", Who: "backup", Mode: "block-weak"}}}, `"backup"`},
		{"the locks are unknown", &oldLogind{listErr: godbus.MakeFailedError(errors.New("busy"))}, "list inhibitors: busy"},
	} {
		if err := bus.Export(tt.logind, "/org/freedesktop/login1", logindManager); err != nil {
			t.Fatal(err)
		}
		err := rebootOverBus(t.Context(), address)
		if want := tt.refusal == ""; tt.logind.rebooted.Load() != want || (err == nil) != want || err != nil && !strings.Contains(err.Error(), tt.refusal) {
			t.Errorf("%s: rebooted: %v, error: %v; want the refusal %q", tt.why, tt.logind.rebooted.Load(), err, tt.refusal)
		}
	}
}
