// Package stop is the only way to stop this host's server, which is K3s's server or Suffrage's etcd. A stop needs a
// Permit from the guards, a fence or a confirmed recovery.
package stop

import (
	"context"
	"errors"
	"fmt"

	"suffrage/membership/host"
)

// Permit allows a stop. The zero value allows none.
type Permit struct {
	run func(ctx context.Context, stop func(context.Context) error) error
}

// Server calls stop, which stops or restarts the server, if the permit allows that.
func Server(ctx context.Context, p Permit, stop func(context.Context) error) error {
	if p.run == nil {
		return notStopped(errors.New("there is no permit"))
	}
	return p.run(ctx, stop)
}

// Guarded permits a planned stop. The clients move away first, and then the guards are checked again.
func Guarded(p Plan) Permit { return Permit{p.run} }

// Ordered permits the restart of a server that has no clients to move. It holds until the deadline of the context's
// order, whose sender has just checked the guards.
func Ordered() Permit { return permitUnless(checkOrder) }

// Fenced permits a stop while the host with this data directory is fenced. It waits for nothing.
func Fenced(data string) Permit {
	return permitUnless(func(context.Context) error {
		if host.Fenced(data) == nil {
			return errors.New("this host is not fenced")
		}
		return nil
	})
}

// Confirmed permits a stop that the owner has asked for without the guards, as in a restore. It waits for nothing.
// TestOneWayForEachJob lists who may use it.
func Confirmed() Permit { return permitUnless(func(context.Context) error { return nil }) }

// permitUnless returns a permit that stops the server at once, unless check fails.
func permitUnless(check func(context.Context) error) Permit {
	return Permit{func(ctx context.Context, stop func(context.Context) error) error {
		if err := check(ctx); err != nil {
			return notStopped(err)
		}
		return stop(ctx)
	}}
}

func checkOrder(ctx context.Context) error {
	if left, _ := host.TimeLeft(ctx); left <= 0 {
		return ErrDeadline
	}
	return nil
}

var (
	// ErrNotStopped means that the permit did not allow the stop.
	ErrNotStopped = errors.New("the server was not stopped")
	// ErrDeadline is one cause of ErrNotStopped.
	ErrDeadline = errors.New("the order's deadline has passed; its sender decides again")
)

func notStopped(why error) error { return fmt.Errorf("%w: %w", ErrNotStopped, why) }
