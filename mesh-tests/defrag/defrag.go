// Package defrag fragments a database, and measures what clients see while it is defragmented.
package defrag

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/poll/polltest"
)

// Megabytes returns the size of the benchmark's database, or skips the test.
func Megabytes(t testing.TB) int {
	n, _ := strconv.Atoi(os.Getenv("SUFFRAGE_BENCH_DEFRAG"))
	if n <= 0 {
		t.Skip("measures for minutes; make bench-defrag runs it")
	}
	return n
}

// Fragment leaves a database with so many megabytes in use, and so many unused.
func Fragment(t testing.TB, kv clientv3.KV, inUse, unused int) {
	t.Helper()
	value := make([]byte, 250_000)
	for i := range 4 * (inUse + unused) {
		key := fmt.Sprintf("/filler/kept/%d", i)
		if i < 4*unused {
			key = fmt.Sprintf("/filler/gone/%d", i)
		}
		_, _ = rand.Read(value) // it never fails
		retry(t, "fill", func(ctx context.Context) error {
			_, err := kv.Put(ctx, key, string(value))
			return err
		})
	}
	Compact(t, kv)
}

// Compact deletes the filler that is not kept, and all history.
func Compact(t testing.TB, kv clientv3.KV) {
	t.Helper()
	retry(t, "compact", func(ctx context.Context) error {
		r, err := kv.Txn(ctx).Then(clientv3.OpDelete("/filler/gone/", clientv3.WithPrefix()), clientv3.OpPut("/filler/compacted", "")).Commit()
		if err == nil {
			_, err = kv.Compact(ctx, r.Header.Revision, clientv3.WithCompactPhysical())
		}
		return err
	})
}

// retry repeats a call that may fail on a busy machine.
func retry(t testing.TB, what string, call func(context.Context) error) {
	t.Helper()
	polltest.NoError(t, 3*time.Minute, what, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		return call(ctx)
	})
}

// Etcdctl runs `etcdctl defrag --cluster`. SUFFRAGE_ETCDCTL names the program.
func Etcdctl(t testing.TB, endpoint, ca, cert, key string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), os.Getenv("SUFFRAGE_ETCDCTL"), "defrag", "--cluster", "--command-timeout=15m",
		"--endpoints", endpoint, "--cacert", ca, "--cert", cert, "--key", key).CombinedOutput()
	if err != nil {
		t.Fatalf("etcdctl: %v: %s", err, out)
	}
}

// Writes is what clients saw.
type Writes struct {
	Took time.Duration
	// Gap is the longest time in which one of the clients had no success.
	Gap    time.Duration
	Tried  int
	Errors []error
}

// String is a table's row: time, gap and failures.
func (w Writes) String() string {
	return fmt.Sprintf("%v | %v | %d of %d", w.Took.Round(time.Second), w.Gap.Round(time.Millisecond), len(w.Errors), w.Tried)
}

// Watch has each client write every 20 ms while do runs. Each write is tried once, for 10 s.
func Watch(t testing.TB, clients []func(context.Context) error, do func()) (w Writes) {
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	var mu sync.Mutex
	began := time.Now()
	for _, write := range clients {
		all.Go(func() {
			for last := began; poll.Sleep(ctx, 20*time.Millisecond); {
				try, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				err := write(try)
				cancel()
				mu.Lock()
				w.Tried++
				if w.Gap = max(w.Gap, time.Since(last)); err == nil {
					last = time.Now()
				} else {
					w.Errors = append(w.Errors, err)
				}
				mu.Unlock()
			}
		})
	}
	defer func() { // also if do ends the test
		stop()
		all.Wait()
		w.Took = time.Since(began)
	}()
	do()
	return
}
