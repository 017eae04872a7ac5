package control

import (
	"context"
	"fmt"
	"time"
)

// queueCapacity is how many records may wait for the disk. That is enough for some minutes.
const queueCapacity = 64

// flushTimeout is how long a loop that ends waits for its last records.
const flushTimeout = 5 * time.Second

// writeQueue writes records in their order while the rounds go on, so a slow disk delays no
// decision. failed is called for a record that could not be written, or that found no room to
// wait.
type writeQueue struct {
	jobs   chan func() error
	done   chan struct{}
	failed func(error)
}

// newWriteQueue returns an empty queue, and starts the goroutine that works through it.
func newWriteQueue(failed func(error)) *writeQueue {
	q := &writeQueue{make(chan func() error, queueCapacity), make(chan struct{}), failed}
	go func() {
		defer close(q.done)
		for job := range q.jobs {
			if err := job(); err != nil {
				failed(err)
			}
		}
	}()
	return q
}

// enqueue adds a write and never blocks. If the queue is full, it drops the write and reports that.
func (q *writeQueue) enqueue(job func() error) {
	select {
	case q.jobs <- job:
	default:
		q.failed(fmt.Errorf("control: a record is left out: %d are waiting for the disk", queueCapacity))
	}
}

// flushAndClose closes the queue, and waits up to flushTimeout for the remaining writes.
func (q *writeQueue) flushAndClose() {
	close(q.jobs)
	select {
	case <-q.done:
	case <-time.After(flushTimeout):
		q.failed(fmt.Errorf("control: ended without the last %d records: the disk did not take them within %v", len(q.jobs)+1, flushTimeout))
	}
}

// saveNewest writes the newest value into the book, and tries again until it succeeds. While etcd
// has no leader nothing can be written, and the decision that says so may stay the same for
// days.
func saveNewest[T any](ctx context.Context, l *Loop, values <-chan T, save func(context.Context, T) error, warning string) {
	for {
		var p T
		select {
		case <-ctx.Done():
			return
		case p = <-values:
		}
		for {
			err := save(ctx, p)
			if err == nil || ctx.Err() != nil {
				break
			}
			l.Log.Warn(warning, "err", err)
			select {
			case <-ctx.Done():
				return
			case p = <-values:
			case <-time.After(l.Round):
			}
		}
	}
}

// replaceWaiting replaces the value that waits to be written. Only the loop calls it.
func replaceWaiting[T any](values chan T, p T) {
	select {
	case <-values:
	default:
	}
	values <- p
}
