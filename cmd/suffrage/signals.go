package main

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// signalDebounce is how long a second signal does nothing: timeout(1) sends each signal twice.
const signalDebounce = 500 * time.Millisecond

// untilSignal gives a context that Ctrl-C, SIGTERM and a closed terminal end. Signals are caught
// once somebody waits for that. A command that only computes ends as programs do.
//
// After the first signal, another Ctrl-C or SIGTERM ends the program at once.
func untilSignal() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	return &signalled{ctx, sync.OnceFunc(func() {
		ends := []os.Signal{os.Interrupt, syscall.SIGTERM}
		if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it, and means that
			ends = append(ends, syscall.SIGHUP)
		}
		got := make(chan os.Signal, 1)
		signal.Notify(got, ends...)
		go func() {
			<-got
			cancel()
			time.Sleep(signalDebounce)
			signal.Reset(os.Interrupt, syscall.SIGTERM)
		}()
	})}
}

type signalled struct {
	context.Context
	catch func()
}

func (s *signalled) Done() <-chan struct{} {
	s.catch()
	return s.Context.Done()
}
