package hold

import (
	"context"
	"errors"
	"slices"
	"time"

	"suffrage/internal/rules/address"
)

// errPending means that no answer has come, and that it is time for the next attempt. The earlier requests
// stay in flight.
var errPending = errors.New("etcd has not answered yet")

// request is one call to the Store, and later its answer.
type request struct {
	step     address.Step
	revision int64         // of the record that the step was decided on
	sentAt   time.Duration // by the boot clock
	cancel   context.CancelFunc

	seen                   address.Seen
	applied, inMaintenance bool
	err                    error
}

// pendingRequests are the calls to the Store that are in flight, oldest first. All have the same step and revision.
//
// A slow etcd and a frozen member look the same for the first second. So a step sends its request again
// and again, and the earlier ones stay in flight. That is safe: a write succeeds only on its revision,
// and a renewal counts from when the answered request was sent.
type pendingRequests struct {
	open       []*request
	answers    chan *request
	lastSentAt time.Time // when the last one was sent
}

// awaitAnswer sends the request of a step, unless a copy was sent just before. It returns the next answer
// that counts, or errPending when the next attempt is due. That takes at most renewInterval.
func (h *Holder) awaitAnswer(ctx context.Context, step address.Step, record address.Record) (*request, error) {
	q := &h.requests
	q.cancelOutdated(step, h.state.Seen().Revision)
	if len(q.open) == 0 || q.untilNextTry() == 0 {
		h.startRequest(ctx, step, record)
	}
	for next := time.After(q.untilNextTry()); ; {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-next:
			return nil, errPending
		case r := <-q.answers:
			if q.acceptAnswer(r) {
				return r, r.err
			}
		}
	}
}

// startRequest calls the Store for a step in a new goroutine, which sends the answer to requests.answers.
// The call times out when its answer would be too late to renew the address.
func (h *Holder) startRequest(ctx context.Context, step address.Step, record address.Record) {
	q := &h.requests
	r := &request{step: step, revision: h.state.Seen().Revision, sentAt: h.o.Clock()}
	wanted, cancel := context.WithCancel(ctx)
	r.cancel = cancel
	q.open = append(q.open, r)
	q.lastSentAt = time.Now()
	go func() {
		call, cancel := context.WithTimeout(wanted, h.state.Keep()-maxKernelDelay)
		defer cancel()
		switch {
		case isReadStep(step):
			r.seen, r.inMaintenance, r.err = h.o.Store.Read(call)
		case step == address.Delete:
			r.seen, r.applied, r.inMaintenance, r.err = h.o.Store.Delete(call, r.revision)
		default:
			r.seen, r.applied, r.inMaintenance, r.err = h.o.Store.Write(call, record, r.revision)
		}
		select {
		case q.answers <- r:
		case <-wanted.Done():
		}
	}()
}

// acceptAnswer removes an answered request from the pending ones, and reports whether its answer counts. An
// answer that counts and is no error also cancels all older requests. An answer does not count if its
// request was cancelled, or if it is a conflict that an older copy of the same write may have caused.
func (q *pendingRequests) acceptAnswer(r *request) bool {
	i := slices.Index(q.open, r)
	if i < 0 {
		return false // it was cancelled
	}
	// An earlier copy of a write may be the one that succeeded, and only its answer can renew.
	overtaken := i > 0 && !isReadStep(r.step) && !r.applied
	if r.err == nil && !overtaken {
		q.cancelOldest(i + 1)
		return true
	}
	r.cancel()
	q.open = slices.Delete(q.open, i, i+1)
	if errors.Is(r.err, address.ErrFull) { // the others would be refused too
		q.cancelOldest(len(q.open))
	}
	return r.err != nil
}

// cancelOldest cancels and forgets the oldest n requests. A write among them may still reach etcd.
func (q *pendingRequests) cancelOldest(n int) {
	for _, r := range q.open[:n] {
		r.cancel()
	}
	q.open = slices.Delete(q.open, 0, n)
}

// cancelOutdated cancels all pending requests if they are for another step or another revision of the
// record.
func (q *pendingRequests) cancelOutdated(step address.Step, revision int64) {
	if len(q.open) > 0 && (q.open[0].step != step || q.open[0].revision != revision) {
		q.cancelOldest(len(q.open))
	}
}

// untilNextTry returns the time until the step may send its request again. An unanswered read is repeated
// sooner, because it adds nothing to etcd's log.
func (q *pendingRequests) untilNextTry() time.Duration {
	every := renewInterval
	if len(q.open) > 0 && isReadStep(q.open[0].step) {
		every = readInterval
	}
	return max(0, every-time.Since(q.lastSentAt))
}

// isReadStep reports whether a step only reads the record.
func isReadStep(step address.Step) bool { return step == address.Look || step == address.Confirm }

// limitPause returns how long to pause before the next step. That is usual, or at most shortPause while
// requests are in flight, because the next step itself waits for them.
func (q *pendingRequests) limitPause(usual time.Duration) time.Duration {
	if len(q.open) > 0 {
		return min(usual, shortPause)
	}
	return usual
}
