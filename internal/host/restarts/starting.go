package restarts

import (
	"context"
	"errors"
	"fmt"
	"time"

	systemd "github.com/coreos/go-systemd/v22/dbus"
	"github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"
)

// ReadStart returns for how long a unit's process has run without becoming ready. That is 0 if it is ready, or has no process.
// Every user may ask systemd for that.
func ReadStart(ctx context.Context, unit string) (time.Duration, error) {
	bus, err := dbus.ConnectSystemBus(dbus.WithContext(ctx))
	if err != nil {
		return 0, fmt.Errorf("read the start of %s: %w", unit, err)
	}
	defer bus.Close() //nolint:errcheck // it has only answered questions

	const name = "org.freedesktop.systemd1"
	object := bus.Object(name, dbus.ObjectPath("/org/freedesktop/systemd1/unit/"+systemd.PathBusEscape(unit)))
	get := func(kind, property string, value any) error {
		return object.CallWithContext(ctx, "org.freedesktop.DBus.Properties.Get", 0, name+"."+kind, property).Store(value)
	}

	// A unit is also "activating" while it waits for its restart, so only the substate tells.
	var state string
	if err := get("Unit", "SubState", &state); err != nil || state != "start" {
		return 0, err
	}

	var micros uint64
	var uptime unix.Timespec
	err = errors.Join(get("Service", "ExecMainStartTimestamp", &micros), unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime))
	if err != nil {
		return 0, fmt.Errorf("read the start of %s: %w", unit, err)
	}
	return measureStart(time.UnixMicro(int64(micros)), time.Now(), time.Duration(uptime.Nano())), nil
}

// measureStart allows for a clock that was set since the start. The result is never 0.
func measureStart(began, now time.Time, uptime time.Duration) time.Duration {
	return max(min(now.Sub(began), uptime), time.Second)
}
