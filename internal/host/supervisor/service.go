package supervisor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"suffrage/membership/host"
)

// Service keeps one program running, as systemd does with Restart=always. Set its fields before Run.
type Service struct {
	// Restart is the time between an exit or a failed start, and the next start.
	Restart time.Duration
	// Allowed returns the reason why the program must not start now. It may be nil.
	Allowed func() error
	// BeforeStart can fail a start, which is then tried again. It may be nil.
	BeforeStart func(context.Context) error
	// BeforeStop may be nil.
	BeforeStop func(context.Context)

	name     string
	log      *slog.Logger
	spawn    func(context.Context) (*Child, error)
	requests chan request
	closed   chan struct{} // Run has returned

	// mu is held while a child is spawned, so that Status never calls a running program stopped.
	mu     sync.Mutex
	newest Status
	// restarts is Status.Restarts.
	restarts atomic.Int64

	// Only Run uses these.
	exited <-chan struct{}  // nil once the exit of the newest child is noted
	retry  <-chan time.Time // nil unless a start is due
}

type request struct {
	job  func(running context.Context) error
	done chan error
}

// ErrClosed is the error of a job after the end of Run. The program has stopped then.
var ErrClosed = errors.New("the supervisor is shutting down")

// Status describes the newest start of a service.
type Status struct {
	// PID and Started are zero after the exit.
	PID        int       `json:"pid"`
	Invocation string    `json:"invocation"`
	Started    time.Time `json:"started,omitzero"`
	// Starts counts the starts since Run began.
	Starts int `json:"-"`
	// Restarts counts the exits and the failed starts since the last stop. Another start follows each.
	Restarts int `json:"restarts,omitempty"`

	child *Child
}

// NewService returns a service that starts its program with spawn. Jobs wait until Run is called.
func NewService(name string, log *slog.Logger, spawn func(context.Context) (*Child, error)) *Service {
	return &Service{Restart: 2 * time.Second, name: name, log: log, spawn: spawn, requests: make(chan request), closed: make(chan struct{})}
}

// Name returns the service's name.
func (s *Service) Name() string { return s.name }

// Status does not wait for a job. The function that spawns the program must not call it.
func (s *Service) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.newest
	status.Restarts = int(s.restarts.Load())
	if status.child != nil && !status.child.isRunning() {
		status.PID, status.Started = 0, time.Time{}
	}
	return status
}

// Do starts, stops or restarts the program. Once the job has begun, it goes on even if the context ends.
func (s *Service) Do(ctx context.Context, job host.Job) error {
	return s.send(ctx, func(running context.Context) error { return s.runJob(running, job) })
}

// WhileStopped runs a job in the place of the program. Starts wait until it has ended. The job's context ends
// with ctx, or with that of Run.
func (s *Service) WhileStopped(ctx context.Context, job func(context.Context) error) error {
	return s.send(ctx, func(running context.Context) error {
		if s.exited != nil || s.retry != nil {
			return fmt.Errorf("%s runs: stop it first", s.name)
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(running, cancel)()
		return job(ctx)
	})
}

// send has Run do a job, so that jobs never overlap.
func (s *Service) send(ctx context.Context, job func(running context.Context) error) error {
	q := request{job, make(chan error, 1)}
	select {
	case s.requests <- q:
		return <-q.done
	case <-s.closed:
		return ErrClosed
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Run does jobs until the context ends, and then stops the program.
func (s *Service) Run(ctx context.Context, startNow bool) {
	defer close(s.closed)
	defer s.stop(ctx)
	if startNow {
		s.retry = time.After(0)
	}
	logged := "" // a start may fail for days, and its reason would fill the log
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-s.exited:
			s.noteExit(slog.LevelWarn)
			s.restarts.Add(1)
			s.retry, logged = time.After(s.Restart), ""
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

func (s *Service) runJob(ctx context.Context, job host.Job) error {
	switch job {
	case host.JobStart:
		return s.start(ctx)
	case host.JobStop:
		s.stop(ctx)
		return nil
	case host.JobRestart:
		if err := s.checkAllowed(); err != nil { // it would stay stopped
			return err
		}
		s.stop(ctx)
		return s.start(ctx)
	}
	return fmt.Errorf("%.40q is unknown: a service can start, stop and restart", job)
}

func (s *Service) checkAllowed() error {
	if s.Allowed == nil {
		return nil
	}
	return s.Allowed()
}

// start tries again later after a failure, but not after a refusal.
func (s *Service) start(ctx context.Context) error {
	s.retry = nil
	if err := s.checkAllowed(); err != nil || s.Status().PID != 0 {
		return err
	}
	s.noteExit(slog.LevelWarn)
	var err error
	if s.BeforeStart != nil {
		err = s.BeforeStart(ctx)
	}
	if refused := s.checkAllowed(); refused != nil { // BeforeStart can take seconds
		return refused
	}
	if err == nil {
		err = s.spawnChild(ctx)
	}
	if err != nil {
		s.restarts.Add(1)
		s.retry = time.After(s.Restart)
	}
	return err
}

func (s *Service) spawnChild(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	child, err := s.spawn(ctx)
	if err != nil {
		return err
	}
	s.newest = Status{PID: child.PID, Invocation: rand.Text(), Started: time.Now(), Starts: s.newest.Starts + 1, child: child}
	s.exited = child.Ended()
	s.log.Info("started", "unit", s.name)
	return nil
}

func (s *Service) stop(ctx context.Context) {
	if status := s.Status(); status.PID != 0 {
		if s.BeforeStop != nil {
			s.BeforeStop(context.WithoutCancel(ctx))
		}
		status.child.Stop()
	}
	s.noteExit(slog.LevelInfo)
	s.retry = nil
	s.restarts.Store(0)
}

// noteExit logs once that the newest child has ended. That is a warning unless it was stopped.
func (s *Service) noteExit(level slog.Level) {
	if s.exited != nil {
		s.log.Log(context.Background(), level, "exited", "unit", s.name, "status", s.Status().child.Wait().String())
		s.exited = nil
	}
}
