package hold

import (
	"context"
	"errors"
	"slices"
	"time"

	"suffrage/internal/rules/address"
)

// errPending means that it is time for the next try. The earlier requests stay under way.
var errPending = errors.New("etcd has not answered yet")

// request is one call to the Store, and later its answer.
type request struct {
	step     address.Step
	revision int64         // of the record that the step was decided on
	sent     time.Duration // by the boot clock
	cancel   context.CancelFunc

	seen       address.Seen
	done, down bool
	err        error
}

// requests are the calls that are under way, oldest first. All have the same step and revision.
//
// A slow etcd and a frozen member look the same for the first second. So a step sends its request again
// and again, and the earlier ones stay under way. That is safe: a write succeeds only on its revision,
// and a renewal counts from when the answered request was sent.
type requests struct {
	open    []*request
	answers chan *request
	newest  time.Time // when the last one was sent
}

// ask returns the next answer for a step, or errPending after at most one round.
func (h *Holder) ask(ctx context.Context, step address.Step, record address.Record) (*request, error) {
	q := &h.requests
	q.keepOnly(step, h.state.Seen().Revision)
	if len(q.open) == 0 || q.untilNextTry() == 0 {
		h.start(ctx, step, record)
	}
	for next := time.After(q.untilNextTry()); ; {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-next:
			return nil, errPending
		case r := <-q.answers:
			if q.take(r) {
				return r, r.err
			}
		}
	}
}

// start sends a request. It ends when its answer could renew nothing any more.
func (h *Holder) start(ctx context.Context, step address.Step, record address.Record) {
	q := &h.requests
	r := &request{step: step, revision: h.state.Seen().Revision, sent: h.o.Clock()}
	wanted, cancel := context.WithCancel(ctx)
	r.cancel = cancel
	q.open, q.newest = append(q.open, r), time.Now()
	go func() {
		call, cancel := context.WithTimeout(wanted, h.state.Keep()-late)
		defer cancel()
		switch {
		case onlyReads(step):
			r.seen, r.down, r.err = h.o.Store.Read(call)
		case step == address.Delete:
			r.seen, r.done, r.down, r.err = h.o.Store.Delete(call, r.revision)
		default:
			r.seen, r.done, r.down, r.err = h.o.Store.Write(call, record, r.revision)
		}
		select {
		case q.answers <- r:
		case <-wanted.Done():
		}
	}()
}

// take removes an answered request, and reports whether its answer counts.
func (q *requests) take(r *request) bool {
	i := slices.Index(q.open, r)
	if i < 0 {
		return false // it was dropped
	}
	// An earlier copy of a write may be the one that succeeded, and only its answer can renew.
	overtaken := i > 0 && !onlyReads(r.step) && !r.done
	if r.err == nil && !overtaken {
		q.drop(i + 1)
		return true
	}
	r.cancel()
	q.open = slices.Delete(q.open, i, i+1)
	if errors.Is(r.err, address.ErrFull) { // the others would be refused too
		q.drop(len(q.open))
	}
	return r.err != nil
}

// drop gives up the oldest n requests. A write among them may still arrive.
func (q *requests) drop(n int) {
	for _, r := range q.open[:n] {
		r.cancel()
	}
	q.open = slices.Delete(q.open, 0, n)
}

// keepOnly gives up the requests of another step or revision.
func (q *requests) keepOnly(step address.Step, revision int64) {
	if len(q.open) > 0 && (q.open[0].step != step || q.open[0].revision != revision) {
		q.drop(len(q.open))
	}
}

// untilNextTry is the time until the step sends its request again. An unanswered read is repeated
// sooner, because it adds nothing to etcd's log.
func (q *requests) untilNextTry() time.Duration {
	every := round
	if len(q.open) > 0 && onlyReads(q.open[0].step) {
		every = look
	}
	return max(0, every-time.Since(q.newest))
}

func onlyReads(step address.Step) bool { return step == address.Look || step == address.Confirm }

// pause is the time until the next step. While requests are under way, that step waits for them instead.
func (q *requests) pause(usual time.Duration) time.Duration {
	if len(q.open) > 0 {
		return min(usual, soon)
	}
	return usual
}
