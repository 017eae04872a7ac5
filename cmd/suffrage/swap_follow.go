package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// followEvery is the time between two looks at the operation that is followed.
const followEvery = 500 * time.Millisecond

// followed is a request on its way, and what was said of it.
type followed struct {
	f     *fleet.Client
	c     *cobra.Command
	asked membership.Request
	// ended are the operations from before the request.
	ended []membership.Operation
	id    string // of the operation, once it has begun
	lease lease.Record
	said  string
}

// followRequest tells on stderr how a request fares, until its operation has ended.
func followRequest(c *cobra.Command, f *fleet.Client, q membership.Request, ended []membership.Operation) (membership.Operation, error) {
	w := &followed{f: f, c: c, asked: q, ended: ended}
	w.tell("requested; the leading controller starts it in its next round")
	for {
		op, err := w.look(c.Context())
		if c.Context().Err() != nil {
			return op, w.left()
		}
		if err != nil || op.ID != "" && !op.Open() {
			return op, err
		}
		select {
		case <-c.Context().Done():
			return op, w.left()
		case <-time.After(followEvery):
		}
	}
}

// look is one look: the operation where there is one, an error where there will
// be none.
func (w *followed) look(ctx context.Context) (membership.Operation, error) {
	ctx, cancel := context.WithTimeout(ctx, w.f.CallTimeout())
	defer cancel()
	if w.id == "" {
		gone, err := w.find(ctx)
		if err != nil {
			w.tell("etcd cannot be read now: " + w.f.Explain(err).Error())
			return membership.Operation{}, nil
		}
		if w.id == "" && gone {
			return membership.Operation{}, w.refused()
		}
		if w.id == "" {
			return membership.Operation{}, w.wait(ctx)
		}
		w.tell("operation " + w.id + " has begun")
	}
	op, err := etcd.FindOperation(ctx, w.f.KV, w.f.Lease, w.id)
	if err != nil { // while its leader moves etcd does not answer for a moment
		w.tell("etcd cannot be read now: " + w.f.Explain(err).Error())
		return membership.Operation{}, nil
	}
	w.tell(view.OperationStep(op))
	return op, nil
}

// slow is how long a request waits without a word: some rounds.
const slow = 10 * time.Second

// wait says what a request may wait for, and takes it back when it has been
// there for too long: what it became, or that it was refused, is seen next.
func (w *followed) wait(ctx context.Context) error {
	switch waited := time.Since(w.asked.At); {
	case waited > membership.RequestTime:
		if err := etcd.ClearRequest(ctx, w.f.KV, nil, w.asked); err != nil {
			return w.f.Explain(err)
		}
		w.tell("no controller started it, so the request was cancelled")
	case waited > slow && w.lease.Holder.Host != "":
		w.tell(fmt.Sprintf("waiting for the Lease: %s has it (%s); if that host is down, another controller takes it after %v", w.lease.Holder.Host, w.lease.Purpose, w.lease.Duration))
	case waited > slow:
		w.tell("not started yet; to see whether a controller leads, run: suffrage status")
	}
	return nil
}

// find looks for the operation that the request became. The request is read
// first: it goes after the operation has begun.
func (w *followed) find(ctx context.Context) (gone bool, err error) {
	there, err := etcd.LoadRequest(ctx, w.f.KV)
	if err != nil {
		return false, err
	}
	open, record, err := w.f.Lease.Open(ctx)
	if err != nil {
		return false, err
	}
	w.lease = record
	if open != nil && w.ours(*open) {
		w.id = open.ID
		return false, nil
	}
	if there != nil && there.Same(w.asked) {
		return false, nil
	}
	ended, err := etcd.Operations(ctx, w.f.KV, fleet.RecentOperations)
	if i := slices.IndexFunc(ended, w.ours); i >= 0 {
		w.id = ended[i].ID
	}
	return true, err
}

// ours: clocks of two hosts are not compared, so it is the one that was not
// there before.
func (w *followed) ours(op membership.Operation) bool {
	return op.Out == cmp.Or(w.asked.Out, w.asked.Dead) && op.In == w.asked.In && op.Regrade == w.asked.Regrade && op.To == w.asked.To && op.Change() == w.asked.Change() && op.By == w.asked.By &&
		!slices.ContainsFunc(w.ended, func(o membership.Operation) bool { return o.ID == op.ID })
}

// refused says why the controller let go of the request: what is in its way now.
func (w *followed) refused() error {
	l, err := w.f.Inspect(w.c.Context())
	if err != nil {
		return err
	}
	if l.Inputs.Open == nil {
		l.Inputs.Request = &w.asked
		l.Decision = membership.Decide(l.Inputs)
		view.PrintRefusals(w.c.ErrOrStderr(), l.Decision.Refusals, l.Decision.At)
	} else {
		w.tell("operation " + l.Inputs.Open.ID + " is open, and there is one at a time")
	}
	return fmt.Errorf("%s was refused, and nothing was changed; the log of the leading controller has the reason", asked(w.asked))
}

// left is what there is to say when nobody follows it any more.
func (w *followed) left() error {
	if w.id == "" {
		return fmt.Errorf("this report ended; the controller still carries out the request: suffrage operations list")
	}
	return fmt.Errorf("this report ended; the controller continues the operation: suffrage operations show %s", w.id)
}

// tell says what was not just said.
func (w *followed) tell(text string) {
	if text != "" && text != w.said {
		fmt.Fprintf(w.c.ErrOrStderr(), "%s  %s\n", time.Now().Format("15:04:05"), text)
		w.said = text
	}
}
