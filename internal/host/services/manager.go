// Package services controls this host's services through one interface. Behind it is systemd, or in a container
// the supervisor.
package services

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"suffrage/internal/base/durable"
	"suffrage/internal/host/container"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// Manager runs a host's services.
type Manager interface {
	// File returns a unit's configuration and state. A missing unit is no error.
	File(ctx context.Context, u host.Systemd) (host.UnitFile, error)
	// ActiveServices names all services that run or are starting.
	ActiveServices(ctx context.Context) ([]string, error)
	// Reload reads the unit files again.
	Reload(ctx context.Context) error
	// Enable makes a unit start at every boot, or not.
	Enable(ctx context.Context, unit string, on bool) error
	// Do runs a job.
	Do(ctx context.Context, job Job) error
}

// Job is a job for one unit. Only Units makes one, so no other code can stop a server without a permit.
type Job struct {
	verb host.Job
	unit string
}

// Parts returns what is to be done, and to which unit.
func (j Job) Parts() (verb host.Job, unit string) { return j.verb, j.unit }

// LocalManager returns this host's manager. Tests replace it with machinetest.UseManager.
var LocalManager = func() Manager {
	if container.Inside() {
		return supervisor{container.Here}
	}
	return systemd{}
}

// systemd is the Manager on this machine's system bus.
type systemd struct{}

func (systemd) File(ctx context.Context, u host.Systemd) (host.UnitFile, error) { return u.File(ctx) }

func (systemd) ActiveServices(ctx context.Context) ([]string, error) {
	return host.Systemd{}.ActiveServices(ctx)
}

func (systemd) Reload(ctx context.Context) error { return host.Systemd{Name: "all units"}.Reload(ctx) }

func (systemd) Enable(ctx context.Context, unit string, on bool) error {
	if err := (host.Systemd{Name: unit}).Enable(ctx, on); err != nil {
		return err
	}
	return syncLinks()
}

// syncLinks makes the links that start units at a boot outlast a power cut. systemd does not sync them.
func syncLinks() error {
	const linksDir = "/etc/systemd/system"
	dirs, err := filepath.Glob(linksDir + "/*.wants")
	return errors.Join(err, durable.SyncExisting(append(dirs, linksDir)...))
}

func (systemd) Do(ctx context.Context, job Job) error {
	return host.Systemd{Name: job.unit}.Do(ctx, job.verb)
}

// supervisor is the Manager in a container.
type supervisor struct{ container.Client }

func (s supervisor) Do(ctx context.Context, job Job) error {
	return s.Client.Do(ctx, job.verb, job.unit)
}

// hasSystemd reports whether systemd has booted this machine (sd_booted(3)).
func hasSystemd() bool {
	_, err := os.Lstat("/run/systemd/system")
	return err == nil
}

// ReadK3sUnit reads a unit of K3s, whose method Settings tells what K3s would start with. After an error, and for a
// name that is no service, the unit has no command line and no variables. Then only K3s's files count.
func ReadK3sUnit(ctx context.Context, m Manager, name string) (k3sconfig.Unit, error) {
	u := k3sconfig.Unit{Name: name, EnvironmentFiles: []string{}}
	if !host.SystemdUnit.MatchString(name) {
		return u, nil
	}
	file, err := m.File(ctx, host.Systemd{Name: name})
	if err != nil {
		return u, err
	}
	return file.K3sUnit(name, ""), nil
}
