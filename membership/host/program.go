package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"suffrage/internal/base/advice"
	"suffrage/membership/rollout"
)

// programDir is where the owner puts programs for `suffrage rollout run`. It is not in /etc/suffrage,
// which belongs to the user that the agent runs as.
const programDir = "/etc/suffrage-run"

// Program is one of the owner's programs in /etc/suffrage-run. systemd runs it as root without arguments. It has
// a unit of its own, so that it goes on while the agent restarts.
type Program struct {
	Name string
	// Root is the directory above /etc; empty means "/". Bus is another system bus than the machine's.
	Root, Bus string
}

// explainUnrunnable says why the program cannot run, or returns "". Only root may be able to change what root
// runs.
func (p Program) explainUnrunnable() string {
	if !rollout.IsProgram(p.Name) {
		return fmt.Sprintf("%.60q is no name of a program", p.Name)
	}
	for _, path := range []string{programDir, filepath.Join(programDir, p.Name)} {
		f, err := os.Stat(filepath.Join("/", p.Root, path))
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Sprintf("there is no %s/%s: run there: %s",
				programDir, p.Name, advice.Sudo("install -D %s %s/%s", p.Name, programDir, p.Name).There())
		}
		if err != nil {
			return err.Error()
		}
		owner := f.Sys().(*syscall.Stat_t).Uid
		switch {
		case owner != 0 || f.Mode()&0o022 != 0:
			return fmt.Sprintf("others than root may write %s: run there: %s; %s",
				path, advice.Sudo("chown root:root %s", path), advice.Sudo("chmod go-w %s", path))
		case f.Mode()&0o111 == 0:
			return fmt.Sprintf("%s is not executable: run there: %s", path, advice.Sudo("chmod +x %s", path))
		}
	}
	return ""
}

// systemdUnit returns the unit that runs the program.
func (p Program) systemdUnit() Systemd {
	return Systemd{Name: "suffrage-run@" + p.Name + ".service", Bus: p.Bus}
}

// Run starts the program. It returns once the program runs.
func (p Program) Run(ctx context.Context) error {
	ran, err := p.Ran(ctx)
	switch {
	case err != nil:
		return err
	case ran.Lacks != "":
		return errors.New(ran.Lacks)
	case ran.Runs:
		return advice.Errorf("%s or a child of it still runs: see %s", p.Name, advice.Run("systemctl status %s", p.systemdUnit().Name))
	}
	if err := checkDeadline(ctx, Refused); err != nil {
		return err
	}
	u := p.systemdUnit()
	return u.withConnection(ctx, "start", func(c *connection) error {
		// A unit that has ended well counts as active, and a start would do nothing.
		return c.finishJob(ctx, c.RestartUnitContext, nil)
	})
}

// Ran tells how the newest run went, and whether the program could run now.
func (p Program) Ran(ctx context.Context) (r rollout.Ran, err error) {
	if r.Lacks = p.explainUnrunnable(); r.Lacks != "" {
		return r, nil
	}
	err = p.systemdUnit().withConnection(ctx, "look at", func(c *connection) error {
		is, err := c.readState(ctx)
		if err != nil {
			return err
		}
		r.Run, r.Runs = is.invocation, is.pid != 0
		if r.Runs || r.Run == "" && is.active != "failed" {
			return nil
		}
		var code, status int32
		if err := c.get(ctx, serviceInterface, map[string]any{"ExecMainCode": &code, "ExecMainStatus": &status}); err != nil {
			return fmt.Errorf("its exit status: %w", err)
		}
		if r.Failed = describeFailure(is.active, code, status); r.Failed == "" {
			return nil
		}
		// The children of a killed program may still change the host.
		var children []struct {
			Cgroup  string
			PID     uint32
			Command string
		}
		err = c.unitObject().CallWithContext(ctx, serviceInterface+".GetProcesses", 0).Store(&children)
		r.Runs = len(children) > 0
		return err
	})
	return r, err
}

// Values of ExecMainCode, which is si_code of waitid(2).
const (
	codeExited = 1
	codeKilled = 2
	codeDumped = 3
)

// describeFailure says how a program failed, or "" if it exited with status 0 by itself. The
// unit's state is not enough: systemd counts SIGHUP, SIGINT, SIGTERM and SIGPIPE as a success.
func describeFailure(activeState string, code, status int32) string {
	switch {
	case code == codeKilled || code == codeDumped:
		return fmt.Sprintf("killed by signal %d (%v)", status, syscall.Signal(status))
	case code != codeExited:
		return "it could not start"
	case status != 0:
		return fmt.Sprintf("exit status %d", status)
	case activeState != "active":
		return "its unit was stopped"
	}
	return ""
}
