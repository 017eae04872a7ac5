package host

import (
	"context"
	"fmt"
	"slices"
	"strings"

	godbus "github.com/godbus/dbus/v5"

	"suffrage/internal/base/advice"
	"suffrage/membership/rollout"
)

const logindManager = "org.freedesktop.login1.Manager"

// Reboot has systemd-logind reboot this host. It returns once logind has begun. It refuses while
// another program blocks a shutdown, as a package manager does in the middle of an upgrade.
//
// It does not wait for that program. The guards allowed the reboot for this moment, and a
// minute later another voter may be down.
func Reboot(ctx context.Context) error { return rebootOverBus(ctx, systemBus) }

// rebootOverBus asks the logind on this bus for a reboot, unless a program blocks it or the order's deadline has
// passed.
func rebootOverBus(ctx context.Context, address string) error {
	bus, err := dialBus(ctx, address)
	if err != nil {
		return fmt.Errorf("host: reboot: system bus: %w", err)
	}
	defer bus.Close()
	logind := bus.Object("org.freedesktop.login1", "/org/freedesktop/login1")
	if err := checkInhibitors(ctx, logind); err != nil {
		return fmt.Errorf("host: reboot: %w", err)
	}
	if err := checkDeadline(ctx, Refused); err != nil {
		return err
	}
	if err := logind.CallWithContext(ctx, logindManager+".Reboot", 0, false).Err; err != nil {
		return advice.Errorf("host: reboot: logind: %w (if the permission is missing, run there: %s)", err, rollout.AllowRebootsCommand.There())
	}
	return nil
}

// inhibitor is one of logind's locks (org.freedesktop.login1(5): a(ssssuu)).
type inhibitor struct {
	What, Who, Why, Mode string
	UID, PID             uint32
}

// checkInhibitors names a program that blocks a shutdown. With K3s the agent is root, and before
// systemd 257 logind lets root pass such locks. Even RebootWithFlags ignores those of the caller's own
// user, and a package manager is root too. The property BlockInhibited would not name the program.
func checkInhibitors(ctx context.Context, logind godbus.BusObject) error {
	var all []inhibitor
	if err := logind.CallWithContext(ctx, logindManager+".ListInhibitors", 0).Store(&all); err != nil {
		return fmt.Errorf("logind: list inhibitors: %w", err)
	}
	for _, i := range all {
		if i.Mode != "delay" && slices.Contains(strings.Split(i.What, ":"), "shutdown") {
			return fmt.Errorf("%.40q (PID %d) blocks it: %.60q; try again when it has finished: systemd-inhibit --list", i.Who, i.PID, i.Why)
		}
	}
	return nil
}
