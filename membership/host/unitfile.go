package host

import (
	"context"
	"strings"
	"time"

	"suffrage/internal/k3s/k3sconfig"
)

// UnitFile is a unit's configuration and state, as systemd has loaded it.
type UnitFile struct {
	// Loaded is systemd's LoadState: loaded, masked, not-found, or an error.
	Loaded string
	// Fragment is the file that counts, and DropIns those that change it.
	Fragment string
	DropIns  []string
	// Stale: the files are newer than what systemd has loaded of them.
	Stale bool
	// Enabled is systemd's UnitFileState, such as enabled or disabled. It is empty if there is no such unit.
	Enabled string
	// Running says that the unit has a process, and PID is its ID.
	Running bool
	PID     uint32
	// Started is when that process started; zero if systemd does not say.
	Started time.Time
	// Refused is when an assertion refused the unit's latest start; zero if none did.
	Refused time.Time
	// Program is what it starts, as written. k3sconfig.Unit.Command expands its variables.
	Program []string
	// Environment are its own variables, as NAME=VALUE, and EnvironmentFiles the files that
	// have more; nil where systemd does not say.
	Environment, EnvironmentFiles []string
	// RequiredFiles are the EnvironmentFiles without which it does not start.
	RequiredFiles []string
	// Conditions are the lines that can prevent its start: ExecCondition=, Condition...= and Assert...=.
	Conditions []string
	// Properties is nil unless Systemd.AllProperties has asked for them.
	Properties Properties
	// Unsafe is why an agent would not start the unit: it is masked or stale, it ignores the fence, or it has a
	// *k3sconfig.CommandLineError. It is nil for a unit that is not loaded.
	Unsafe error
}

// K3sUnit returns the unit as one of K3s's. root stands for the host's /, and may be empty.
func (f UnitFile) K3sUnit(name, root string) k3sconfig.Unit {
	return k3sconfig.Unit{
		Name: name, Root: root, Program: f.Program,
		Environment: f.Environment, EnvironmentFiles: f.EnvironmentFiles, RequiredFiles: f.RequiredFiles,
		Loaded: f.Loaded, Enabled: f.Enabled, DropIns: f.DropIns, Running: f.Running, PID: f.PID, Started: f.Started,
	}
}

// K3sUnit reads one of K3s's units from systemd.
func (u Systemd) K3sUnit(ctx context.Context) (k3sconfig.Unit, error) {
	f, err := u.File(ctx)
	return f.K3sUnit(u.Name, ""), err
}

// File returns the unit's configuration and state from systemd, and changes nothing. A missing unit is no error.
func (u Systemd) File(ctx context.Context) (f UnitFile, err error) {
	err = u.withConnection(ctx, "look at", func(c *connection) error {
		var active string
		err := c.get(ctx, unitInterface, map[string]any{
			"LoadState": &f.Loaded, "ActiveState": &active, "FragmentPath": &f.Fragment, "DropInPaths": &f.DropIns, "UnitFileState": &f.Enabled,
		})
		if err != nil {
			return err
		}
		if f.Loaded != "loaded" && f.Loaded != "masked" {
			return nil
		}
		if u.AllProperties {
			if f.Properties, err = c.readAllProperties(ctx); err != nil {
				return err
			}
		}
		if !strings.HasSuffix(u.Name, ".service") { // a socket or a target has no process
			f.Running = active == "active"
			return nil
		}
		p, err := c.readProperties(ctx)
		if err != nil {
			return err
		}
		f.Stale, f.Running, f.PID, f.Unsafe = p.stale, p.isRunning(), p.pid, u.checkSafeToStart(p)
		if len(p.starts) > 0 {
			f.Program = p.starts[0].Args
		}
		if v, err := c.GetServicePropertyContext(ctx, c.name, "ExecMainStartTimestamp"); err == nil && f.PID != 0 {
			if at, _ := v.Value.Value().(uint64); at != 0 {
				f.Started = time.UnixMicro(int64(at))
			}
		}
		f.Refused = c.readRefusal(ctx)
		f.Environment, f.EnvironmentFiles, f.RequiredFiles = p.variables.Environment, p.variables.EnvironmentFiles, p.variables.RequiredFiles
		f.Conditions, err = c.readConditionLines(ctx, p)
		return err
	})
	return f, err
}

// readRefusal returns when an assertion refused the latest start. It is zero if none did, or if systemd does not say.
func (c *connection) readRefusal(ctx context.Context) time.Time {
	var passed bool
	var at uint64
	err := c.get(ctx, unitInterface, map[string]any{"AssertResult": &passed, "AssertTimestamp": &at})
	if err != nil || passed || at == 0 {
		return time.Time{}
	}
	return time.UnixMicro(int64(at))
}

// ActiveServices names all services that run or are starting. It does not use Name.
func (u Systemd) ActiveServices(ctx context.Context) (names []string, err error) {
	u.Name = "services"
	err = u.withConnection(ctx, "list", func(c *connection) error {
		units, err := c.ListUnitsByPatternsContext(ctx, []string{"active", "activating", "reloading"}, []string{"*.service"})
		for _, unit := range units {
			names = append(names, unit.Name)
		}
		return err
	})
	return names, err
}

// Reload makes systemd read all unit files again. Only root's commands use it and Enable: no order does.
func (u Systemd) Reload(ctx context.Context) error {
	return u.withConnection(ctx, "reload the files of", func(c *connection) error { return c.ReloadContext(ctx) })
}

// Enable enables or disables the unit, and reloads systemd.
func (u Systemd) Enable(ctx context.Context, on bool) error {
	return u.withConnection(ctx, "enable or disable", func(c *connection) error {
		var err error
		if on {
			_, _, err = c.EnableUnitFilesContext(ctx, []string{u.Name}, false, false)
		} else {
			_, err = c.DisableUnitFilesContext(ctx, []string{u.Name}, false)
		}
		if err != nil {
			return err
		}
		return c.ReloadContext(ctx)
	})
}
