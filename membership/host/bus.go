package host

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	godbus "github.com/godbus/dbus/v5"

	"suffrage/internal/base/advice"
)

// connection is a connection to systemd for one unit.
type connection struct {
	*dbus.Conn
	name string
	raw  *godbus.Conn
}

// connect connects to systemd for this unit. The connection ends with the context at the latest.
func (u Systemd) connect(ctx context.Context) (*connection, error) {
	raw, err := dialBus(ctx, cmp.Or(u.Bus, systemBus))
	if err != nil {
		return nil, fmt.Errorf("system bus: %w", err)
	}
	// The library asks for one connection for calls, and one for signals. One does for both, because a signal that
	// waits never blocks an answer (signalChannelData.deliver in godbus).
	conn, err := dbus.NewConnection(func() (*godbus.Conn, error) { return raw, nil })
	return &connection{conn, u.Name, raw}, err
}

// dialBus connects to a D-Bus and authenticates. The connection ends with the context at the latest.
func dialBus(ctx context.Context, bus string) (*godbus.Conn, error) {
	raw, err := godbus.Dial(bus, godbus.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	// Only EXTERNAL: the kernel says who asks.
	if err := raw.Auth([]godbus.Auth{godbus.AuthExternal(strconv.Itoa(os.Geteuid()))}); err != nil {
		raw.Close()
		return nil, err
	}
	if err := raw.Hello(); err != nil {
		raw.Close()
		return nil, err
	}
	return raw, nil
}

// unitObject returns the unit's D-Bus object.
func (c *connection) unitObject() godbus.BusObject {
	return c.raw.Object("org.freedesktop.systemd1", godbus.ObjectPath("/org/freedesktop/systemd1/unit/"+dbus.PathBusEscape(c.name)))
}

// runJob queues a job of systemd in place of the unit's other jobs, and waits for its result. It returns "done"
// early when enough reports true. enough may be nil.
func (c *connection) runJob(ctx context.Context, queue queueFunc, enough func() bool) (result string, err error) {
	ended := make(chan string, 1)
	if _, err := queue(ctx, c.name, "replace", ended); err != nil {
		return "", err
	}
	for {
		select {
		case result := <-ended:
			return result, nil
		case <-ctx.Done():
			return "", context.Cause(ctx)
		case <-time.After(250 * time.Millisecond):
			if enough != nil && enough() {
				return "done", nil
			}
		}
	}
}

// properties are what systemd has loaded of a unit, and its state.
type properties struct {
	loaded     string
	stale      bool
	active     string
	pid        uint32
	invocation string
	assertions []assertion
	conditions []execCommand
	preStarts  []execCommand
	starts     []execCommand
	variables  UnitFile // only its environment
}

// execCommand is a line such as ExecStart= or ExecCondition=, as D-Bus has it (org.freedesktop.systemd1(5):
// a(sasbttttuii)).
type execCommand struct {
	Path                          string
	Args                          []string
	IgnoreFailure                 bool
	Began, BeganMono, Ended, EMon uint64
	PID                           uint32
	Code, Status                  int32
}

// assertion is a line such as AssertPathExists=, as D-Bus has it (org.freedesktop.systemd1(5): a(sbbsi)).
type assertion struct {
	Kind            string
	Trigger, Negate bool
	Param           string
	State           int32
}

// The D-Bus interfaces of a service (org.freedesktop.systemd1(5)).
const (
	unitInterface    = "org.freedesktop.systemd1.Unit"
	serviceInterface = "org.freedesktop.systemd1.Service"
)

// get stores each named property in its variable. GetAll would cost more: a unit has a hundred properties, and
// systemd reads files for some of them.
func (c *connection) get(ctx context.Context, iface string, into map[string]any) error {
	for name, to := range into {
		var v godbus.Variant
		err := c.unitObject().CallWithContext(ctx, "org.freedesktop.DBus.Properties.Get", 0, iface, name).Store(&v)
		if err == nil {
			err = godbus.Store([]any{v.Value()}, to)
		}
		if err != nil {
			return fmt.Errorf("property %s: %w", name, err)
		}
	}
	return nil
}

// readState reads whether the unit runs, which an agent asks in every round. systemd loads the unit for that if
// necessary. A missing unit is an error.
func (c *connection) readState(ctx context.Context) (p properties, err error) {
	var id []byte // read first, so that a new start never gets the state of the one before it
	if err := c.get(ctx, unitInterface, map[string]any{"InvocationID": &id}); err != nil {
		return p, err
	}
	if err := c.get(ctx, unitInterface, map[string]any{"LoadState": &p.loaded, "ActiveState": &p.active}); err != nil {
		return p, err
	}
	switch p.loaded {
	case "loaded", "masked":
	case "not-found":
		return p, advice.Errorf("there is no such unit: install it (%s; with K3s, install K3s first), or correct the setting that names it",
			advice.Sudo("suffrage standby prepare"))
	default:
		return p, advice.Errorf("systemd could not load it (%s): %s", p.loaded, advice.Run("systemctl status %s", c.name))
	}
	var newest uint32
	err = c.get(ctx, serviceInterface, map[string]any{"MainPID": &p.pid, "ExecMainPID": &newest})
	// systemd also gives an ID to a start that ExecCondition= refuses. Only a start with a process counts.
	if newest != 0 {
		p.invocation = hex.EncodeToString(id)
	}
	return p, err
}

// readProperties reads the unit's state, its start conditions and its command line.
func (c *connection) readProperties(ctx context.Context) (p properties, err error) {
	if p, err = c.readState(ctx); err != nil {
		return p, err
	}
	if err := c.get(ctx, unitInterface, map[string]any{"NeedDaemonReload": &p.stale, "Asserts": &p.assertions}); err != nil {
		return p, err
	}
	if err := c.get(ctx, serviceInterface, map[string]any{"ExecCondition": &p.conditions, "ExecStartPre": &p.preStarts}); err != nil {
		return p, err
	}
	err = c.readCommandLine(ctx, &p)
	return p, err
}

// readCommandLine adds the unit's ExecStart= to p, and the variables that may be part of it.
func (c *connection) readCommandLine(ctx context.Context, p *properties) error {
	if err := c.get(ctx, serviceInterface, map[string]any{"ExecStart": &p.starts}); err != nil {
		return err
	}
	var own []string
	var named []struct {
		Path     string
		Optional bool
	}
	err := c.get(ctx, serviceInterface, map[string]any{"Environment": &own, "EnvironmentFiles": &named})
	if _, unknown := errors.AsType[godbus.Error](err); unknown {
		return nil
	}
	p.variables = UnitFile{Environment: own, EnvironmentFiles: []string{}}
	for _, f := range named {
		p.variables.EnvironmentFiles = append(p.variables.EnvironmentFiles, f.Path)
		if !f.Optional {
			p.variables.RequiredFiles = append(p.variables.RequiredFiles, f.Path)
		}
	}
	return err
}

// isRunning reports whether the unit has a process. A unit that waits for its restart has none.
func (p properties) isRunning() bool {
	return p.pid != 0 || p.active == "active" || p.active == "reloading" || p.active == "deactivating"
}

// adviseOnBusError returns advice to append to an error of D-Bus, or nil.
func adviseOnBusError(err error) advice.Text {
	if errors.Is(err, fs.ErrNotExist) {
		return advice.From(": there is no system bus: is this a host with systemd, and is dbus installed?")
	}
	d, ok := errors.AsType[godbus.Error](err)
	if !ok {
		return nil
	}
	switch d.Name {
	case "org.freedesktop.DBus.Error.AccessDenied", "org.freedesktop.DBus.Error.InteractiveAuthorizationRequired":
		return advice.Textf(": user %d may not act on this unit: install polkitd, 0.106 or newer, then: %s (docs/2-install/requirements.md)",
			os.Geteuid(), advice.Sudo("suffrage standby prepare"))
	case "org.freedesktop.DBus.Error.ServiceUnknown", "org.freedesktop.DBus.Error.NameHasNoOwner":
		return advice.From(": systemd is not on this bus")
	}
	return nil
}
