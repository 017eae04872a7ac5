package host

import (
	"context"
	"errors"
)

// ErrFenced is the error of a start while the host is fenced.
var ErrFenced = errors.New("host: this host's etcd server is fenced")

// Unit starts and stops this host's member and nothing else.
type Unit interface {
	// Start starts the member, unless it runs already. While the host is fenced it returns ErrFenced, whether the
	// member runs or not.
	Start(ctx context.Context) error
	// Stop stops the member, if it runs, and waits for its end. The member does not restart by itself.
	Stop(ctx context.Context) error
	// State returns the state of the member's process. After an error that is unknown.
	State(ctx context.Context) (UnitState, error)
}

// UnitState is what the manager that starts the member, such as systemd, knows of it.
type UnitState struct {
	// Running: the member's process is there.
	Running bool
	// Starts counts the starts since the manager began, if it counts them.
	Starts int
	// Invocation identifies the newest start, if the manager has such IDs. It is empty before the first start, and
	// after a refused one.
	Invocation string
	// EtcdOnly says that the command line of K3s's unit has --disable-apiserver.
	EtcdOnly bool
	// NoKubelet: the command line of K3s's unit has --disable-agent.
	NoKubelet bool
}
