package power

import (
	"bufio"
	"errors"
	"io"
	"log/slog"
	"math"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"
)

// fakeSystem plays logind and systemd on a real bus that belongs to the test.
type fakeSystem struct {
	*dbus.Conn
	daemon   *os.Process
	locks    chan lock
	stopping atomic.Bool
	// delay is logind's InhibitDelayMaxUSec. With 0 logind does not tell it.
	delay atomic.Uint64
}

// lock is a pipe, as in logind. It is released when nobody has the writing end open.
type lock struct {
	kind string
	r, w *os.File
}

func (f *fakeSystem) Inhibit(what, _, _, mode string) (dbus.UnixFD, *dbus.Error) {
	r, w, err := os.Pipe()
	if err != nil {
		return 0, dbus.MakeFailedError(err)
	}
	fd := dbus.UnixFD(w.Fd())
	f.locks <- lock{mode + " " + what, r, w}
	return fd, nil
}

func (f *fakeSystem) Get(_, property string) (dbus.Variant, *dbus.Error) {
	if property == "InhibitDelayMaxUSec" && f.delay.Load() != 0 {
		return dbus.MakeVariant(f.delay.Load()), nil
	}
	if property == "SystemState" && f.stopping.Load() {
		return dbus.MakeVariant("stopping"), nil
	}
	return dbus.MakeVariant("running"), nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newFakeSystem(t *testing.T) *fakeSystem {
	daemon := exec.CommandContext(t.Context(), "dbus-daemon", "--session", "--nofork", "--print-address")
	if daemon.Err != nil {
		t.Skip("SKIPPED: dbus-daemon is not installed")
	}
	daemon.Args = append(daemon.Args, "--address=unix:path="+t.TempDir()+"/bus")
	out, err := daemon.StdoutPipe()
	must(t, errors.Join(err, daemon.Start()))
	t.Cleanup(func() { _ = daemon.Wait() })
	address, err := bufio.NewReader(out).ReadString('\n')
	must(t, err)
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", strings.TrimSpace(address))
	f := &fakeSystem{daemon: daemon.Process, locks: make(chan lock, 4)}
	f.Conn, err = dbus.Connect(strings.TrimSpace(address), dbus.WithContext(t.Context()))
	must(t, err)
	must(t, f.Export(f, "/org/freedesktop/login1", manager))
	must(t, f.Export(f, "/org/freedesktop/systemd1", "org.freedesktop.DBus.Properties"))
	must(t, f.Export(f, "/org/freedesktop/login1", "org.freedesktop.DBus.Properties"))
	for _, name := range []string{logind, "org.freedesktop.systemd1"} {
		_, err := f.RequestName(name, 0)
		must(t, err)
	}
	return f
}

func (l lock) releasedWithin(d time.Duration) bool {
	_ = l.w.Close()
	_ = l.r.SetReadDeadline(time.Now().Add(d))
	_, err := l.r.Read(make([]byte, 1))
	return err == io.EOF
}

func TestHandOver(t *testing.T) {
	f := newFakeSystem(t)
	for event, signal := range map[Event]string{Sleep: ".PrepareForSleep", Shutdown: ".PrepareForShutdown"} {
		w := &Watcher{Event: event, Log: slog.New(slog.DiscardHandler)}
		step := make(chan bool)
		go w.Run(t.Context(), func(time.Duration) { step <- true; <-step })
		for round := range 2 {
			if round > 0 {
				must(t, f.Emit("/org/freedesktop/login1", manager+signal, false))
			}
			l := <-f.locks
			if l.kind != "delay "+string(event) || w.Pending() {
				t.Errorf("before %s: lock %q, pending %t", event, l.kind, w.Pending())
			}
			must(t, f.Emit("/org/freedesktop/login1", manager+signal, true))
			<-step
			if !w.Pending() || l.releasedWithin(50*time.Millisecond) {
				t.Errorf("%s is not pending and delayed during the handover", event)
			}
			step <- true
			if !l.releasedWithin(time.Minute) {
				t.Errorf("%s is still delayed after the handover", event)
			}
		}
	}
}

// logind announces nothing, and the bus stops before the service does.
func TestDirectShutdown(t *testing.T) {
	f := newFakeSystem(t)
	f.stopping.Store(true)
	w := &Watcher{Event: Shutdown, Log: slog.New(slog.DiscardHandler)}
	w.Run(t.Context(), func(time.Duration) { must(t, f.daemon.Kill()) })
	if !w.Pending() {
		t.Error("the shutdown is forgotten")
	}
}

func TestHandOverGetsTheTimeOfLogind(t *testing.T) {
	for microseconds, want := range map[uint64]time.Duration{0: defaultDelay, 8e6: 8 * time.Second, math.MaxUint64: maxDelay} {
		t.Run(want.String(), func(t *testing.T) {
			f := newFakeSystem(t)
			f.delay.Store(microseconds)
			w := &Watcher{Event: Sleep, Log: slog.New(slog.DiscardHandler)}
			given := make(chan time.Duration)
			go w.Run(t.Context(), func(within time.Duration) { given <- within })

			<-f.locks
			must(t, f.Emit("/org/freedesktop/login1", manager+".PrepareForSleep", true))
			if got := <-given; got != want {
				t.Errorf("the handover gets %v", got)
			}
		})
	}
}
