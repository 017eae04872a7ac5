package scripted

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"

	"suffrage/membership"
	"suffrage/membership/control"
)

// holdSocket is beside the script. A test listens there while it wants to hold a controller.
func holdSocket() string { return filepath.Join(filepath.Dir(os.Getenv(Variable)), "hold.sock") }

// Hold stops the controller as soon as it has saved an operation for which when is true. A controller saves each step before
// it carries it out, so the test acts before that step. The controller keeps its Lease meanwhile, and goes on after release.
//
// Variable must name the fleet's script.
func Hold(when func(membership.Operation) bool) (reached <-chan struct{}, release func(), err error) {
	listener, err := net.Listen("unix", holdSocket())
	if err != nil {
		return nil, nil, err
	}
	held, released := make(chan struct{}), make(chan struct{})
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			var op membership.Operation
			if json.NewDecoder(conn).Decode(&op) == nil && when(op) {
				close(held)
				<-released
				conn.Close()
				return
			}
			conn.Close()
		}
	}()
	return held, sync.OnceFunc(func() {
		listener.Close()
		close(released)
	}), nil
}

// AllowHolds lets Hold stop a controller. Without Variable it changes nothing.
func AllowHolds(acting *control.Acting) {
	if os.Getenv(Variable) == "" {
		return
	}
	take := acting.Take
	acting.Take = func(ctx context.Context, purpose string, lead control.Lead) error {
		return take(ctx, purpose, func(ctx context.Context, o *control.Operator, open func() (*membership.Operation, error)) error {
			o.Journal = holdingJournal{o.Journal}
			return lead(ctx, o, open)
		})
	}
}

// holdingJournal shows each saved operation to the test, and waits until the test hangs up.
type holdingJournal struct{ control.Journal }

func (j holdingJournal) Save(ctx context.Context, op *membership.Operation) error {
	if err := j.Journal.Save(ctx, op); err != nil || op == nil {
		return err
	}
	conn, err := net.Dial("unix", holdSocket())
	if err != nil {
		return nil // no test wants to hold it
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if json.NewEncoder(conn).Encode(op) == nil {
		_, _ = io.Copy(io.Discard, conn) // however it ends, the controller goes on
	}
	return nil
}
