package host

import (
	"context"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/k3s/k3sconfig"
)

// SystemdUnit matches the names that are valid in Systemd.Name.
var SystemdUnit = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9:_.@-]{0,240}\.service$`)

// systemBus is where every system bus listens (D-Bus specification, "Well-known
// message bus instances").
const systemBus = "unix:path=/run/dbus/system_bus_socket"

// Systemd is the Unit that systemd runs. It names this one unit to systemd and no
// other, and asks for its start, its stop and its properties; there is no shell.
//
// The unit has to refuse its own start while the fence is up, by two lines:
//
//	[Unit]
//	AssertPathExists=!DATA/fence.json
//	[Service]
//	ExecCondition=test ! -e DATA/fence.json
//
// The assertion makes a refused start an error. systemd reports a failed condition as a success
// (systemd.unit(5)). But since systemd 254, Restart= ignores assertions, because a unit that waits for its
// restart counts as activating (unit_start in src/core/unit.c). ExecCondition= runs at every start, and
// ends the restarts if it fails. It also ends them if systemd cannot run it, as without the unit's log file.
// That must not happen to the owner's K3s, so the drop-ins in deploy/systemd/k3s have two lines in its place.
//
// Only the unit as systemd has loaded it counts, never a file. systemd checks both lines only at a start,
// so the fence of a running member cannot be tried. The loaded lines are the proof then, and Retire tries
// a start once the member has stopped.
type Systemd struct {
	// Name is the unit: suffrage-member.service.
	Name string
	// Data is the host's data directory, where the fence is.
	Data string
	// Bus is the address of another system bus than this machine's.
	Bus string
	// K3s says that the unit is K3s's server. Start then waits only for its process, because K3s is ready much
	// later.
	K3s bool
	// DataDir and Config are k3s.data_dir and k3s.config_dir. If they are set, K3s's command line must not name
	// others.
	DataDir, Config string
	// Behind says that the unit is K3s's agent, which starts only while the host is fenced.
	Behind bool
	// AllProperties lets File read UnitFile.Properties, which takes some milliseconds.
	AllProperties bool
}

// Check says why the unit could not be run: there is no systemd, no such unit, no
// permission, or it ignores the fence. It changes nothing.
func (u Systemd) Check(ctx context.Context) error {
	return u.withConnection(ctx, "look at", func(c *connection) error {
		p, err := c.readProperties(ctx)
		if err != nil {
			return err
		}
		if err := u.checkObeysFence(p); err != nil {
			return err
		}
		// A flag in a variable refuses only starts. An upgrade of Suffrage must not cost such a host its agent.
		hasWrittenFault := slices.ContainsFunc(p.starts, func(s execCommand) bool { return u.Takes(s.Args) != nil })
		if err := u.checkCommandLines(p); err != nil && hasWrittenFault {
			return err
		}
		// A reference ends with the connection and asks for the right to act on
		// the unit.
		return c.unitObject().CallWithContext(ctx, unitInterface+".Ref", 0).Err
	})
}

// Start starts the unit, unless it runs already. It refuses a unit that ignores the fence. On a fenced host it
// still tries to start the server, and returns ErrFenced when systemd refuses that.
func (u Systemd) Start(ctx context.Context) error {
	return u.withConnection(ctx, "start", func(c *connection) error {
		p, err := c.readProperties(ctx)
		if err != nil {
			return err
		}
		// A member whose unit ignores the fence could not be fenced later.
		if err := u.checkObeysFence(p); err != nil {
			return err
		}
		fenced := Fenced(u.Data)
		if u.Behind {
			fenced = nil
		}
		if p.isRunning() {
			return fenced // a running unit has no start to try
		}
		if fenced == nil { // a faulty command line must not prevent the proof of a fence
			if err := u.checkCommandLines(p); err != nil {
				return err
			}
		} else if p.active == "activating" { // a start would wait for its restart, which no assertion refuses
			if err := c.finishJob(ctx, c.StopUnitContext, nil); err != nil {
				return err
			}
		}
		enough := func() bool { return false }
		if u.K3s || u.Behind {
			enough = func() bool { p, err := c.readState(ctx); return err == nil && p.pid != 0 }
		}
		switch result, err := c.runJob(ctx, c.StartUnitContext, enough); {
		case err != nil:
			return err
		case result == "done":
			return nil
		case result == "assert" && fenced != nil:
			return fenced
		default:
			return advice.Errorf("it ended with %q: see %s", result, advice.Run("journalctl -u %s", u.Name))
		}
	})
}

// Stop stops the unit and waits for its end. It fails if the unit does not exist.
func (u Systemd) Stop(ctx context.Context) error {
	return u.withConnection(ctx, "stop", func(c *connection) error {
		// A unit that does not exist has not ended: nobody knows what runs.
		if _, err := c.readState(ctx); err != nil {
			return err
		}
		return c.finishJob(ctx, c.StopUnitContext, nil)
	})
}

// StartAgain restarts the unit in one job of systemd, and waits for the new process. It stops nothing if the
// host is fenced or the unit is unsafe.
func (u Systemd) StartAgain(ctx context.Context) error {
	return u.withConnection(ctx, "restart", func(c *connection) error {
		was, err := c.readProperties(ctx)
		if err != nil {
			return err
		}
		// A start that the fence refuses would leave it stopped.
		if err := errors.Join(u.checkSafeToStart(was), Fenced(u.Data)); err != nil {
			return err
		}
		enough := func() bool {
			p, err := c.readState(ctx)
			return err == nil && p.pid != 0 && p.invocation != was.invocation
		}
		return c.finishJob(ctx, c.RestartUnitContext, enough)
	})
}

// State asks systemd whether the unit runs. Starts stays 0, because systemd does not count requested starts.
func (u Systemd) State(ctx context.Context) (s UnitState, err error) {
	err = u.withConnection(ctx, "state of", func(c *connection) error {
		p, err := c.readState(ctx)
		if err == nil && u.K3s {
			err = c.readCommandLine(ctx, &p)
		}
		s = UnitState{Running: p.isRunning(), Invocation: p.invocation, EtcdOnly: u.hasSwitch(p, k3sconfig.DisableAPI),
			NoKubelet: u.hasSwitch(p, k3sconfig.DisableAgent)}
		return err
	})
	return s, err
}

// Restarts returns how often Restart= has started the unit. A requested start may reset that count. A unit is also
// active while it waits for its restart.
func (u Systemd) Restarts(ctx context.Context) (count int, active bool, err error) {
	var state string
	var restarts uint32
	err = u.withConnection(ctx, "count the restarts of", func(c *connection) error {
		return errors.Join(c.get(ctx, unitInterface, map[string]any{"ActiveState": &state}),
			c.get(ctx, serviceInterface, map[string]any{"NRestarts": &restarts}))
	})
	return int(restarts), state != "inactive" && state != "failed", err
}

// expandCommand returns one ExecStart= of the unit with its variables replaced.
func (u Systemd) expandCommand(p properties, s execCommand) ([]string, error) {
	p.variables.Program = s.Args
	return p.variables.K3sUnit(u.Name, "").Command()
}

// hasSwitch reports whether the command line turns on a switch of K3s. If its variables cannot be
// read, only the written flags count: the state of a voter must stay known.
func (u Systemd) hasSwitch(p properties, flag string) bool {
	return u.K3s && slices.ContainsFunc(p.starts, func(e execCommand) bool {
		args, err := u.expandCommand(p, e)
		if err != nil {
			args = e.Args
		}
		s := k3sconfig.Settings{}
		s.Add(args)
		on, err := s.On(flag)
		return err == nil && on
	})
}

// checkSafeToStart returns an error if the unit ignores the fence, or its command line overrides Suffrage's
// settings.
func (u Systemd) checkSafeToStart(p properties) error {
	if err := u.checkObeysFence(p); err != nil {
		return err
	}
	return u.checkCommandLines(p)
}

// checkCommandLines returns an error if an ExecStart= of K3s's server has a flag that would defeat Suffrage's
// drop-ins.
func (u Systemd) checkCommandLines(p properties) error {
	if !u.K3s {
		return nil
	}
	for _, s := range p.starts {
		args, err := u.expandCommand(p, s)
		if err == nil {
			err = u.Takes(args)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkObeysFence returns an error unless systemd has loaded both lines that tie the unit to the fence. A masked
// unit fails too, and so does one whose files have changed.
func (u Systemd) checkObeysFence(p properties) error {
	fence := filepath.Join(u.Data, fenceFile)
	not, why, example := "!", "it ignores the fence", "deploy/systemd/suffrage-member.service"
	if u.Behind {
		not, why = "", "it could start beside the server"
	}
	if u.Behind || u.K3s {
		example = "deploy/systemd/k3s"
	}
	switch {
	case p.loaded == "masked":
		return advice.Errorf("it is masked, so nothing can start it: %s", advice.Sudo("systemctl unmask %s", u.Name))
	case p.stale:
		return advice.Errorf("its files have changed since systemd loaded them: %s", advice.Sudo("systemctl daemon-reload"))
	case !p.hasPathAssertion(fence, u.Behind):
		return advice.Errorf("%s: it needs the line AssertPathExists=%s%s in its section [Unit], as in %s, and then: %s",
			why, not, fence, example, advice.Sudo("systemctl daemon-reload"))
	case !p.hasPathCondition(fence, u.Behind) && (u.Behind || u.K3s):
		return advice.Errorf("%s when Restart= starts it: it needs the lines ExecCondition= and ExecStartPre= that test %s, as in %s. "+
			"A drop-in that clears one of those keys needs a name that sorts before suffrage. Then run: %s",
			why, fence, example, advice.Sudo("systemctl daemon-reload"))
	case !p.hasPathCondition(fence, u.Behind):
		return advice.Errorf("%s when Restart= starts it: it needs the line ExecCondition=%s in its section [Service], as in %s, and then: %s",
			why, strings.Join(pathTestCommand(fence, u.Behind), " "), example, advice.Sudo("systemctl daemon-reload"))
	}
	return nil
}

// withConnection calls f with a new connection to systemd. It adds the unit's name and advice to an error.
func (u Systemd) withConnection(ctx context.Context, do string, f func(*connection) error) error {
	return u.withConnectionFor(ctx, unitTimeout, do, f)
}

// withConnectionFor is withConnection with another timeout.
func (u Systemd) withConnectionFor(ctx context.Context, timeout time.Duration, do string, f func(*connection) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, err := u.connect(ctx)
	if err == nil {
		err = f(c)
		c.Close()
	}
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		err = errors.Join(context.Cause(ctx), err)
	}
	return advice.Errorf("host: %s %s: %w%s", do, u.Name, err, adviseOnBusError(err))
}

// Takes checks a command line of K3s. It returns its first *k3sconfig.CommandLineError, or nil.
func (u Systemd) Takes(args []string) error {
	if all := k3sconfig.FindCommandLineErrors(args, u.Config, u.DataDir); len(all) > 0 {
		return all[0]
	}
	return nil
}
