package demo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"suffrage/internal/host/supervisor"
	"suffrage/membership/host"
)

// UnitSocket is where a host's agent starts and stops its member.
const UnitSocket = "unit.sock"

// Unit keeps the member of one host as systemd does elsewhere: it is a
// host.Unit, and nothing but this one member can be started through it.
type Unit struct{ *supervisor.Service }

// NewUnit makes the unit of the host with this data directory, where its fence is. launch starts the member.
func NewUnit(data string, launch func(context.Context) (*Child, error)) *Unit {
	service := supervisor.NewService("member", slog.New(slog.DiscardHandler), func(ctx context.Context) (*supervisor.Child, error) {
		c, err := launch(ctx)
		if err != nil {
			return nil, err
		}
		return c.Child, nil
	})
	service.Allowed = func() error { return host.Fenced(data) }
	return &Unit{service}
}

// Run answers on the listener until ctx ends, and then stops the member.
func (u *Unit) Run(ctx context.Context, l net.Listener) error {
	served := make(chan error, 1)
	go func() { served <- host.ServeUnit(ctx, l, u) }()
	u.Service.Run(ctx, false)
	return <-served
}

// Start is host.Unit's.
func (u *Unit) Start(ctx context.Context) error { return u.Do(ctx, host.JobStart) }

// Stop is host.Unit's. It also works during a clean-up, when the context or Run has ended.
func (u *Unit) Stop(ctx context.Context) error {
	if err := u.Do(context.WithoutCancel(ctx), host.JobStop); !errors.Is(err, supervisor.ErrClosed) {
		return err
	}
	return nil
}

// State is host.Unit's.
func (u *Unit) State(context.Context) (host.UnitState, error) {
	s := u.Status()
	return host.UnitState{Running: s.PID != 0, Starts: s.Starts}, nil
}

// listenUnit binds a host's socket.
func (h Host) listenUnit() (net.Listener, error) {
	path := h.Path(UnitSocket)
	if most := 107; len(path) > most {
		return nil, fmt.Errorf("demo: the path of a unix socket has at most %d bytes, %s has %d: name a shorter directory", most, path, len(path))
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("demo: host %s: %w", h.Name, err)
	}
	return l, nil
}
