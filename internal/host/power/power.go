// Package power tells a service that its host is about to shut down or sleep.
//
// It holds delay locks of systemd-logind. polkit gives these to every user by default, and logind
// waits for them for InhibitDelayMaxSec, 5 seconds by default.
package power

import (
	"context"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/godbus/dbus/v5"
)

// Event is the name of a lock of logind.
type Event string

const (
	Shutdown Event = "shutdown"
	Sleep    Event = "sleep" // suspend and hibernation
)

const (
	logind      = "org.freedesktop.login1"
	manager     = logind + ".Manager"
	managerPath = "/org/freedesktop/login1"
	// pollEvery is the time between two checks for a shutdown that logind does not announce.
	pollEvery = time.Second
	// defaultDelay is logind's default for InhibitDelayMaxSec.
	defaultDelay = 5 * time.Second
	// maxDelay keeps a handover that cannot succeed from using up a delay of minutes, as the kubelet may set it.
	maxDelay = 15 * time.Second
)

var signalOf = map[Event]string{Shutdown: "PrepareForShutdown", Sleep: "PrepareForSleep"}

// Watcher watches for one kind of event.
type Watcher struct {
	Event Event
	// Why is the reason that systemd-inhibit --list shows.
	Why string
	Log *slog.Logger

	pending atomic.Bool
}

// Pending is true from the announcement until the host resumes or the event is cancelled.
func (w *Watcher) Pending() bool { return w.pending.Load() }

// Run calls handOver before each event, with the time that it may take. It delays the event until handOver returns.
// It ends with ctx or with the system bus. Pending keeps its value then, because a shutdown also stops the bus.
func (w *Watcher) Run(ctx context.Context, handOver func(within time.Duration)) {
	bus, err := dbus.ConnectSystemBus(dbus.WithContext(ctx))
	signals := make(chan *dbus.Signal, 16)
	if err == nil {
		defer bus.Close()
		bus.Signal(signals)
		err = bus.AddMatchSignal(dbus.WithMatchSender(logind), dbus.WithMatchInterface(manager), dbus.WithMatchMember(signalOf[w.Event]))
	}
	if err != nil {
		w.Log.Debug("cannot watch systemd-logind", "event", w.Event, "err", err)
		return
	}
	for {
		delay := readDelay(bus) // now, because every moment counts after the announcement
		release := w.inhibit(bus)
		if w.await(bus, signals, true) {
			w.pending.Store(true) // first, so that no other host hands anything to this one
			handOver(delay)
		}
		release()
		if !w.await(bus, signals, false) {
			return
		}
		w.pending.Store(false)
	}
}

// readDelay returns how long logind waits for a delay lock, but at most maxDelay.
func readDelay(bus *dbus.Conn) time.Duration {
	var microseconds uint64
	if err := bus.Object(logind, managerPath).StoreProperty(manager+".InhibitDelayMaxUSec", &microseconds); err != nil {
		return defaultDelay
	}
	return time.Duration(min(microseconds, uint64(maxDelay.Microseconds()))) * time.Microsecond
}

// inhibit takes a delay lock. Without one the handover may still be fast enough.
func (w *Watcher) inhibit(bus *dbus.Conn) (release func()) {
	var fd dbus.UnixFD
	err := bus.Object(logind, managerPath).Call(manager+".Inhibit", 0, string(w.Event), "suffrage", w.Why, "delay").Store(&fd)
	if err != nil {
		w.Log.Warn("systemd-logind will not wait for a handover; check that logind and polkit run", "event", w.Event, "err", err)
		return func() {}
	}
	lock := os.NewFile(uintptr(fd), "delay lock")
	return func() { _ = lock.Close() }
}

// await waits until the event begins or is over. It returns false when the connection ends.
func (w *Watcher) await(bus *dbus.Conn, signals <-chan *dbus.Signal, begins bool) bool {
	var poll <-chan time.Time
	if begins && w.Event == Shutdown {
		poll = time.Tick(pollEvery)
	}
	for {
		select {
		case <-poll: // Ctrl-Alt-Del, for example, goes directly to systemd
			state, err := bus.Object("org.freedesktop.systemd1", "/org/freedesktop/systemd1").GetProperty("org.freedesktop.systemd1.Manager.SystemState")
			if err == nil && state.Value() == "stopping" {
				return true
			}
		case s, open := <-signals:
			if !open {
				return false
			}
			if s.Name == manager+"."+signalOf[w.Event] && len(s.Body) == 1 && s.Body[0] == begins && isLogind(bus, s.Sender) {
				return true
			}
		}
	}
}

// isLogind checks the sender, because the bus applies no match rule to a directly addressed signal.
func isLogind(bus *dbus.Conn, sender string) bool {
	var owner string
	return bus.BusObject().Call("org.freedesktop.DBus.GetNameOwner", 0, logind).Store(&owner) == nil && owner == sender
}
