package container

import (
	"context"
	"fmt"
	"time"

	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// Unit is the host.Unit for K3s's server or agent in a container.
type Unit struct {
	client Client
	unit   host.Systemd
}

// Unit returns the unit that takes the place of this one of systemd's.
func (c Client) Unit(u host.Systemd) Unit { return Unit{c, u} }

// Start is host.Unit's.
func (u Unit) Start(ctx context.Context) error { return u.doIfSafe(ctx, host.JobStart) }

// StartAgain is host.Restarter's.
func (u Unit) StartAgain(ctx context.Context) error { return u.doIfSafe(ctx, host.JobRestart) }

// Stop is host.Unit's.
func (u Unit) Stop(ctx context.Context) error { return u.client.Do(ctx, host.JobStop, u.unit.Name) }

func (u Unit) doIfSafe(ctx context.Context, job host.Job) error {
	f, err := u.client.File(ctx, u.unit)
	if err != nil {
		return err
	}
	if f.Unsafe != nil && host.Fenced(u.client.data) == nil { // behind the fence, the entry point has to refuse
		return fmt.Errorf("%s: %w", u.unit.Name, f.Unsafe)
	}
	return u.client.Do(ctx, job, u.unit.Name)
}

// State is host.Unit's. It names starts, because a count would begin again with the container.
func (u Unit) State(ctx context.Context) (host.UnitState, error) {
	s, err := u.client.status(ctx, u.unit.Name)
	flags := k3sconfig.Settings{}
	flags.Add(s.Command)
	etcdOnly, _ := flags.On("disable-apiserver") // K3s does not start with an invalid value
	noKubelet, _ := flags.On("disable-agent")
	return host.UnitState{Running: s.PID != 0, Invocation: s.Invocation, EtcdOnly: etcdOnly, NoKubelet: noKubelet}, err
}

// K3sUnit returns K3s's command line and environment.
func (u Unit) K3sUnit(ctx context.Context) (k3sconfig.Unit, error) {
	f, err := u.client.File(ctx, host.Systemd{Name: u.unit.Name})
	return f.K3sUnit(u.unit.Name, ""), err
}

// Restarts is like host.Systemd's. An older entry point counts none.
func (u Unit) Restarts(ctx context.Context) (count int, active bool, err error) {
	s, err := u.client.status(ctx, u.unit.Name)
	return s.Restarts, s.PID != 0 || s.Restarts > 0, err
}

// Log returns the last errors that the unit has logged since a time.
func (u Unit) Log(ctx context.Context, since time.Time) (string, error) {
	return askK3s[string](ctx, u.client, fmt.Sprintf("/errors?since=%d&unit=%s", since.Unix(), u.unit.Name))
}
