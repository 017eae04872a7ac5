package control

import (
	"context"
	"fmt"
	"time"
)

// waiting is how many records may wait for the disk. That is enough for some minutes.
const waiting = 64

// endTime is how long a loop that ends waits for its last records.
const endTime = 5 * time.Second

// writeQueue writes records in their order while the rounds go on, so a slow disk delays no
// decision. failed is called for a record that could not be written, or that found no room to
// wait.
type writeQueue struct {
	jobs   chan func() error
	done   chan struct{}
	failed func(error)
}

func newWriteQueue(failed func(error)) *writeQueue {
	b := &writeQueue{make(chan func() error, waiting), make(chan struct{}), failed}
	go func() {
		defer close(b.done)
		for job := range b.jobs {
			if err := job(); err != nil {
				failed(err)
			}
		}
	}()
	return b
}

func (b *writeQueue) put(job func() error) {
	select {
	case b.jobs <- job:
	default:
		b.failed(fmt.Errorf("control: a record is left out: %d are waiting for the disk", waiting))
	}
}

func (b *writeQueue) end() {
	close(b.jobs)
	select {
	case <-b.done:
	case <-time.After(endTime):
		b.failed(fmt.Errorf("control: ended without the last %d records: the disk did not take them within %v", len(b.jobs)+1, endTime))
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
