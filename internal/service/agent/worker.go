package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// runTimeout is the usual timeout for a probe's run. A disk probe cannot be stopped, so only
// worker.hangAfter applies to it.
const runTimeout = 5 * time.Second

// worker runs one probe in its own goroutine, one run at a time. So a disk that hangs does not
// stop the agent.
type worker struct {
	probe *probe
	run   func(ctx context.Context, late time.Duration) error
	// onHang is called at each tick while a run takes too long. It may be nil.
	onHang func(sofar, late time.Duration)
	// hangAfter is how long a run may take before the report calls the probe broken.
	hangAfter time.Duration
	// timeout ends the context of a run.
	timeout time.Duration

	requests chan time.Duration
	begun    atomic.Int64 // when the present run began, in nanoseconds since start; 0: there is none
	start    time.Time
}

func newWorker(p *probe, run func(context.Context, time.Duration) error) *worker {
	// start lies a second back, so that no run begins at 0.
	return &worker{
		probe: p, run: run, hangAfter: runTimeout, timeout: runTimeout,
		requests: make(chan time.Duration, 1), start: time.Now().Add(-time.Second),
	}
}

// trigger starts a run if none is going on. Otherwise it reports whether that run hangs, and how long it has
// taken. It never blocks. Only the schedule calls it.
func (w *worker) trigger(late time.Duration) (hangs bool, sofar time.Duration) {
	now := time.Since(w.start)
	if w.begun.CompareAndSwap(0, int64(now)) {
		w.requests <- late
		return false, 0
	}
	begun := time.Duration(w.begun.Load())
	if begun == 0 {
		return false, 0 // it ended just now
	}
	if sofar = now - begun; sofar < w.hangAfter {
		return false, sofar
	}
	if w.onHang != nil {
		w.onHang(sofar, late)
	}
	return true, sofar
}

// runOnRequest runs the probe when asked, until the context ends.
func (w *worker) runOnRequest(ctx context.Context, ended func(took time.Duration, err error)) {
	for {
		select {
		case <-ctx.Done():
			return
		case late := <-w.requests:
			runCtx, cancel := context.WithTimeout(ctx, w.timeout)
			begun := time.Now()
			err := w.run(runCtx, late)
			cancel()
			took := time.Since(begun)
			w.begun.Store(0)
			if ctx.Err() == nil {
				ended(took, err)
			}
		}
	}
}

// describeHang returns the error text for a probe's run that has not ended.
func describeHang(sofar time.Duration) string {
	return fmt.Sprintf("the probe has been hanging for %v: see the kernel's log for the disk or daemon that does not answer",
		sofar.Round(100*time.Millisecond))
}

// startWorkers starts every worker, and closes the channel when all have ended.
func (a *Agent) startWorkers(ctx context.Context) <-chan struct{} {
	var wg sync.WaitGroup
	for _, w := range a.allWorkers() {
		wg.Go(func() {
			w.runOnRequest(ctx, func(took time.Duration, err error) {
				if a.store.recordRun(w.probe, took, err) {
					a.logProbe(w.probe.Name, err)
				}
			})
		})
	}
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	return done
}

// allWorkers returns the workers of all probes.
func (a *Agent) allWorkers() []*worker {
	out := slices.Concat([]*worker{a.scrapeWorker, a.rosterWorker}, a.disks[:], a.roundWorkers, a.factWorkers)
	if a.serverWorker != nil {
		out = append(out, a.serverWorker)
	}
	return out
}

// triggerWorkers starts a run of each idle worker. It records and logs those whose last run hangs.
func (a *Agent) triggerWorkers(late time.Duration, workers ...*worker) {
	for _, w := range workers {
		if hung, sofar := w.trigger(late); hung {
			if text := describeHang(sofar); a.store.recordHang(w.probe, sofar, text) {
				a.logProbe(w.probe.Name, errors.New(text))
			}
		}
	}
}

// logProbe logs that a probe has started to fail, or works again.
func (a *Agent) logProbe(name string, err error) {
	if err != nil {
		a.log.Warn("probe fails", "probe", name, "err", err)
		return
	}
	a.log.Info("probe works again", "probe", name)
}
