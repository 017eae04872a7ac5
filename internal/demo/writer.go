package demo

import (
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll"
)

const (
	// writePause lies between two writes of the demo's client.
	writePause = 100 * time.Millisecond
	// writeTry is how long one try may take; writePatience is when a write that
	// no try carried out counts as failed. A put that was forwarded to a leader
	// that is gone is lost and waits for nothing, so it is tried again.
	writeTry      = time.Second
	writePatience = 10 * time.Second
	// maxTimed is how many writes are timed: some twenty minutes of them.
	maxTimed = 100_000
)

// Writes is what a client saw that wrote all the time.
type Writes struct {
	Writes  int
	Failed  int
	Slowest time.Duration
	took    []took
}

// took is one write, and when it began.
type took struct {
	at     time.Time
	length time.Duration
}

// Median is that of the writes that began from one time up to another, 0 where there was none.
func (w Writes) Median(from, to time.Time) time.Duration {
	var all []time.Duration
	for _, t := range w.took {
		if !t.at.Before(from) && t.at.Before(to) {
			all = append(all, t.length)
		}
	}
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[len(all)/2]
}

// writer puts one key after the other for as long as it runs, each again until
// it is answered, as any client of etcd does.
type writer struct {
	client *clientv3.Client
	pause  time.Duration
	try    time.Duration
	seen   Writes
}

// Run writes until ctx ends.
func (w *writer) Run(ctx context.Context) Writes {
	for n := 0; ctx.Err() == nil; n++ {
		began := time.Now()
		key, value := fmt.Sprintf("/demo/%d", n%100), fmt.Sprint(n)
		for {
			try, cancel := context.WithTimeout(ctx, w.try)
			_, err := w.client.Put(try, key, value)
			cancel()
			if ctx.Err() != nil {
				return w.seen // stopped half way: neither done nor failed
			}
			if err == nil {
				w.seen.Writes++
				w.seen.Slowest = max(w.seen.Slowest, time.Since(began))
				if len(w.seen.took) < maxTimed {
					w.seen.took = append(w.seen.took, took{began, time.Since(began)})
				}
				break
			}
			if time.Since(began) > writePatience {
				w.seen.Failed++
				break
			}
		}
		poll.Sleep(ctx, w.pause)
	}
	return w.seen
}
