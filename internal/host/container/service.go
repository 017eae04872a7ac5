package container

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// restartDelay is the time between an exit and the next start.
	restartDelay = 2 * time.Second
	// stopTimeout is how long a process may take after SIGTERM. It is systemd's default.
	stopTimeout = 90 * time.Second
)

// What a service can be told to do.
const (
	start   = "start"
	stop    = "stop"
	restart = "restart"
)

// service keeps one program running. Only its run method changes it.
type service struct {
	name         string
	command, env []string
	output       *os.File
	log          *slog.Logger
	// allowed returns the reason why the program must not start now. It may be nil.
	allowed func() error
	// beforeStart can fail a start, which is then tried again. It may be nil.
	beforeStart func(context.Context) error
	// beforeStop may be nil.
	beforeStop func(context.Context)

	requests chan request
	process  atomic.Pointer[process] // the newest one
	exited   chan struct{}           // nil while no process runs
	retry    <-chan time.Time        // nil unless a start is due
}

type request struct {
	job  func(manager context.Context) error
	done chan error
}

// process is one start of a service.
type process struct {
	// PID is 0 after the exit.
	PID        int       `json:"pid"`
	Invocation string    `json:"invocation"`
	Started    time.Time `json:"started,omitzero"`

	handle *os.Process
}

func (s *service) newest() process {
	if p := s.process.Load(); p != nil {
		return *p
	}
	return process{}
}

// do returns when the verb is done. Once it has begun, it goes on even if the context ends.
func (s *service) do(ctx context.Context, verb string) error {
	return s.send(ctx, func(manager context.Context) error { return s.handle(manager, verb) })
}

// send has the run method do a job, so that jobs never overlap.
func (s *service) send(ctx context.Context, job func(manager context.Context) error) error {
	q := request{job, make(chan error, 1)}
	select {
	case s.requests <- q:
		return <-q.done
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// run serves requests until the context ends, and then stops the program.
func (s *service) run(ctx context.Context, startNow bool) {
	defer s.stop(ctx)
	if startNow {
		s.retry = time.After(0)
	}
	logged := "" // a start may fail for days, and its reason would fill Docker's log
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-s.exited:
			s.exited, s.retry, logged = nil, time.After(restartDelay), ""
		case <-s.retry:
			if err := s.start(ctx); err != nil && err.Error() != logged {
				logged = err.Error()
				s.log.Warn("not started", "unit", s.name, "err", err)
			}
		case q := <-s.requests:
			q.done <- q.job(ctx)
		}
	}
}

func (s *service) handle(ctx context.Context, verb string) error {
	switch verb {
	case start:
		return s.start(ctx)
	case stop:
		s.stop(ctx)
		return nil
	case restart:
		if err := s.checkAllowed(); err != nil { // it would stay stopped
			return err
		}
		s.stop(ctx)
		return s.start(ctx)
	}
	return fmt.Errorf("%.40q is unknown: a service can start, stop and restart", verb)
}

func (s *service) checkAllowed() error {
	if s.allowed == nil {
		return nil
	}
	return s.allowed()
}

// start tries again later after a failure, but not after a refusal.
func (s *service) start(ctx context.Context) error {
	s.retry = nil
	if err := s.checkAllowed(); err != nil || s.newest().PID != 0 {
		return err
	}
	var err error
	if s.beforeStart != nil {
		err = s.beforeStart(ctx)
	}
	if refused := s.checkAllowed(); refused != nil { // beforeStart can take seconds
		return refused
	}
	if err == nil {
		err = s.spawn(ctx)
	}
	if err != nil {
		s.retry = time.After(restartDelay)
	}
	return err
}

func (s *service) spawn(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	cmd := exec.Command(s.command[0], s.command[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = s.env, s.output, s.output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a terminal's Ctrl-C must not skip beforeStop
	if err := cmd.Start(); err != nil {
		return err
	}
	p, exited := &process{cmd.Process.Pid, rand.Text(), time.Now(), cmd.Process}, make(chan struct{})
	s.process.Store(p)
	s.exited = exited
	s.log.Info("started", "unit", s.name)
	go func() {
		_ = cmd.Wait() // ProcessState says the same
		s.log.Info("exited", "unit", s.name, "status", cmd.ProcessState.String())
		s.process.Store(&process{Invocation: p.Invocation})
		close(exited)
	}()
	return nil
}

// stop signals only the program itself. So pods keep running while K3s restarts.
func (s *service) stop(ctx context.Context) {
	if p := s.newest(); p.PID != 0 {
		if s.beforeStop != nil {
			s.beforeStop(context.WithoutCancel(ctx))
		}
		_ = p.handle.Signal(syscall.SIGTERM) // it may just have exited
		kill := time.AfterFunc(stopTimeout, func() { _ = p.handle.Kill() })
		<-s.exited
		kill.Stop()
	}
	s.exited, s.retry = nil, nil
}
