package control

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/membership"
)

// drainPause is how long a round waits for the drain, and the pause before a failed drain is retried.
const drainPause = 5 * time.Second

// DrainFailure is an error of Workloads.Drain that can say what kept the pods, without the host and the timeout.
// An operation names those itself.
type DrainFailure interface {
	error
	Obstacle() string
}

// drainObstacle returns what made a drain fail.
func drainObstacle(err error) string {
	if failure, ok := errors.AsType[DrainFailure](err); ok {
		return failure.Obstacle()
	}
	return err.Error()
}

// waitingLabel is for a terminal. An operation's note leaves it out.
const waitingLabel = "Waiting: "

// WaitingLine returns the line of progress with which Workloads.Drain says what it waits for.
func WaitingLine(what string) string { return waitingLabel + what }

// drainRun is a drain that continues between the rounds. It has no timeout of its own: the decision ends
// it.
type drainRun struct {
	cancel  context.CancelFunc
	done    chan struct{}
	drained bool                   // valid once done is closed
	waiting atomic.Pointer[string] // what it waits for
}

// startDrain drains a host in the background. It retries until the drain succeeds or is cancelled.
func startDrain(ctx context.Context, w Workloads, host, mark string) *drainRun {
	ctx, cancel := context.WithCancel(ctx)
	r := &drainRun{cancel: cancel, done: make(chan struct{})}
	setWaiting := func(line string) { r.waiting.Store(new(strings.TrimPrefix(line, waitingLabel))) }
	setWaiting("Kubernetes has not answered yet")
	go func() {
		defer close(r.done)
		for {
			err := w.Drain(ctx, host, mark, setWaiting)
			if err == nil {
				r.drained = true
				return
			}
			setWaiting(drainObstacle(err))
			if !poll.Sleep(ctx, drainPause) {
				return
			}
		}
	}()
	return r
}

// continueDrain starts the drain of an operation, or waits for the one that runs. Until the pods have left, the
// error says what keeps them. The drain ends with ctx, so it runs only while the Lease is held.
func (o *Operator) continueDrain(ctx context.Context, op membership.Operation, host string) error {
	if o.draining == nil {
		o.draining = startDrain(ctx, o.Workloads, host, op.Cordon())
	}
	r := o.draining
	select {
	case <-r.done:
		o.stopDrain()
		if r.drained {
			o.Drained = op.ID
			return nil
		}
	case <-time.After(drainPause):
	}
	return errors.New(*r.waiting.Load())
}

// stopDrain cancels the running drain and waits for its end, so that no cordon comes after an uncordon.
func (o *Operator) stopDrain() {
	if r := o.draining; r != nil {
		r.cancel()
		<-r.done
		o.draining = nil
	}
}

// uncordonAfterOperation lets pods come back to the host that an operation drained, if the outcome calls
// for that.
func (o *Operator) uncordonAfterOperation(ctx context.Context, in membership.Inputs, op membership.Operation, outcome membership.Outcome) error {
	host, mark := in.CordonToLift(op, outcome)
	if host == "" || o.Workloads == nil {
		return nil
	}
	if err := o.Journal.Check(ctx); err != nil {
		return err
	}
	return o.Workloads.Uncordon(ctx, host, mark)
}
