package host

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// SystemdUnit is the form of a unit's name that a Systemd can have.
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
// An assertion says that a start was refused, where systemd calls one that a
// condition prevented a success (systemd.unit(5)). But since systemd 254 Restart=
// looks at no assertion: a unit that waits for its restart counts as activating
// (unit_start in src/core/unit.c). The second line is asked at every start, and
// where it says no Restart= gives up.
//
// What counts is the unit as systemd has loaded it, never a file. A weakness:
// systemd looks at both when a unit starts and not while it runs, so behind a
// running member there is no start to try. Then the lines that it has loaded are
// the proof, and retiring tries a start once the member has ended.
type Systemd struct {
	// Name is the unit: suffrage-member.service.
	Name string
	// Data is the host's data directory, where the fence is.
	Data string
	// Bus is the address of another system bus than this machine's.
	Bus string
	// K3s: the unit is k3s.service. Its start ends long after its process is there,
	// which is what Start waits for.
	K3s bool
	// DataDir and Config are what the settings say of K3s: its data directory, and
	// that of its drop-ins. Its command line must not say otherwise; empty, it may.
	DataDir, Config string
	// Behind: the unit is k3s-agent.service, which starts only while the fence is
	// up, where the server does not.
	Behind bool
}

// Check says why the unit could not be run: there is no systemd, no such unit, no
// permission, or it ignores the fence. It changes nothing.
func (u Systemd) Check(ctx context.Context) error {
	return u.with(ctx, "look at", func(c *connection) error {
		p, err := u.properties(ctx, c)
		if err != nil {
			return err
		}
		if err := u.honours(p); err != nil {
			return err
		}
		// A flag in a variable refuses only starts. An upgrade of Suffrage must not cost such a host its agent.
		if err := u.takes(p); err != nil && slices.ContainsFunc(p.starts, func(s execStart) bool { return u.Takes(s.Args) != nil }) {
			return err
		}
		// A reference ends with the connection and asks for the right to act on
		// the unit.
		return c.object().CallWithContext(ctx, "org.freedesktop.systemd1.Unit.Ref", 0).Err
	})
}

// Start is Unit's.
func (u Systemd) Start(ctx context.Context) error {
	return u.with(ctx, "start", func(c *connection) error {
		p, err := u.properties(ctx, c)
		if err != nil {
			return err
		}
		// Without it the member could not be fenced later either.
		if err := u.honours(p); err != nil {
			return err
		}
		fenced := Fenced(u.Data)
		if u.Behind {
			fenced = nil
		}
		if p.running() {
			return fenced // nothing is to be started, or to be tried
		}
		if fenced == nil { // else it is tried, and the command line is no reason why not
			if err := u.takes(p); err != nil {
				return err
			}
		} else if p.active == "activating" { // a start would wait for its restart, which no assertion refuses
			if err := u.stop(ctx, c); err != nil {
				return err
			}
		}
		enough := func() bool { return false }
		if u.K3s || u.Behind {
			enough = func() bool { p, err := c.properties(ctx); return err == nil && p.pid != 0 }
		}
		switch result, err := c.job(ctx, c.StartUnitContext, enough); {
		case err != nil:
			return err
		case result == "done":
			return nil
		case result == "assert" && fenced != nil:
			return fenced
		default:
			return fmt.Errorf("it ended with %q: see journalctl -u %s", result, u.Name)
		}
	})
}

// Stop is Unit's.
func (u Systemd) Stop(ctx context.Context) error {
	return u.with(ctx, "stop", func(c *connection) error {
		// A unit that does not exist has not ended: nobody knows what runs.
		if _, err := c.properties(ctx); err != nil {
			return err
		}
		return u.stop(ctx, c)
	})
}

func (u Systemd) stop(ctx context.Context, c *connection) error {
	result, err := c.job(ctx, c.StopUnitContext, nil)
	if err == nil && result != "done" {
		err = fmt.Errorf("it ended with %q: see journalctl -u %s", result, u.Name)
	}
	return err
}

// StartAgain is a Restarter's, for K3s's unit.
func (u Systemd) StartAgain(ctx context.Context) error {
	return u.with(ctx, "restart", func(c *connection) error {
		was, err := u.properties(ctx, c)
		if err != nil {
			return err
		}
		// A start that the fence refuses would leave it stopped.
		if err := errors.Join(u.safe(was), Fenced(u.Data)); err != nil {
			return err
		}
		enough := func() bool {
			p, err := c.properties(ctx)
			return err == nil && p.pid != 0 && p.invocation != was.invocation
		}
		result, err := c.job(ctx, c.RestartUnitContext, enough)
		if err == nil && result != "done" {
			err = fmt.Errorf("it ended with %q: see journalctl -u %s", result, u.Name)
		}
		return err
	})
}

// State is Unit's. Starts stays 0: systemd does not count those that were asked for.
func (u Systemd) State(ctx context.Context) (s UnitState, err error) {
	err = u.with(ctx, "state of", func(c *connection) error {
		p, err := u.properties(ctx, c)
		s = UnitState{Running: p.running(), Invocation: p.invocation, EtcdOnly: u.hasSwitch(p, disableAPI), NoKubelet: u.hasSwitch(p, disableAgent)}
		return err
	})
	return s, err
}

// properties reads the variables only for K3s, whose command line matters.
func (u Systemd) properties(ctx context.Context, c *connection) (properties, error) {
	if u.K3s {
		return c.withVariables(ctx)
	}
	return c.properties(ctx)
}

// command expands one ExecStart= of the unit.
func (u Systemd) command(p properties, s execStart) ([]string, error) {
	p.variables.Program = s.Args
	return K3sUnit{Name: u.Name, UnitFile: p.variables}.Command()
}

// hasSwitch reports whether the command line turns on a switch of K3s. If its variables cannot be
// read, only the written flags count: the state of a voter must stay known.
func (u Systemd) hasSwitch(p properties, flag string) bool {
	return u.K3s && slices.ContainsFunc(p.starts, func(e execStart) bool {
		args, err := u.command(p, e)
		if err != nil {
			args = e.Args
		}
		s := Settings{}
		s.Add(args)
		on, err := s.On(flag)
		return err == nil && on
	})
}

// safe gives nil for a unit that starts where it may and not where it must not.
func (u Systemd) safe(p properties) error {
	if err := u.honours(p); err != nil {
		return err
	}
	return u.takes(p)
}

// takes gives nil for a unit whose command line leaves the settings to files.
func (u Systemd) takes(p properties) error {
	if !u.K3s {
		return nil
	}
	for _, s := range p.starts {
		args, err := u.command(p, s)
		if err == nil {
			err = u.Takes(args)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// honours gives nil for a unit that refuses a start while the fence is up.
func (u Systemd) honours(p properties) error {
	fence := filepath.Join(u.Data, fenceFile)
	not, why, as := "!", "it ignores the fence", "deploy/systemd/suffrage-member.service"
	if u.Behind {
		not, why = "", "it could start beside the server"
	}
	if u.Behind || u.K3s {
		as = "deploy/systemd/k3s"
	}
	switch {
	case p.loaded == "masked":
		return fmt.Errorf("it is masked, so nothing can start it: systemctl unmask %s", u.Name)
	case p.stale:
		return fmt.Errorf("its files have changed since systemd loaded them: systemctl daemon-reload")
	case !p.asserts(fence, u.Behind):
		return fmt.Errorf("%s: it needs the line AssertPathExists=%s%s in its section [Unit], as in %s, and then: systemctl daemon-reload", why, not, fence, as)
	case !p.tests(fence, u.Behind):
		return fmt.Errorf("%s when Restart= starts it: it needs the line ExecCondition=%s in its section [Service], as in %s, and then: systemctl daemon-reload", why, strings.Join(test(fence, u.Behind), " "), as)
	}
	return nil
}

// with connects, and says of an error which unit it is about and what would help.
func (u Systemd) with(ctx context.Context, do string, f func(*connection) error) error {
	ctx, cancel := context.WithTimeout(ctx, unitTime)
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
	return fmt.Errorf("host: %s %s: %w%s", do, u.Name, err, help(err))
}
