package supervisor

import (
	"context"
	"errors"
	"log/slog"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/membership/host"
)

func TestEachReasonIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var log strings.Builder
		reasons := []string{"replaced", "replaced", "replaced", "full", "full"}
		s := NewService("k3s", slog.New(slog.NewTextHandler(&log, nil)), nil)
		s.BeforeStart = func(context.Context) error {
			err := errors.New(reasons[0])
			if reasons = reasons[1:]; len(reasons) == 0 {
				cancel()
			}
			return err
		}
		s.Run(ctx, true)
		if err := s.Do(t.Context(), host.JobStart); !errors.Is(err, ErrClosed) {
			t.Errorf("a start after the end: %v", err)
		}
		if got := log.String(); strings.Count(got, "err=replaced") != 1 || strings.Count(got, "err=full") != 1 {
			t.Errorf("five failed starts with two reasons logged:\n%s", got)
		}
	})
}

func TestAProgramIsNotStoppedWhileItIsSpawned(t *testing.T) {
	var s *Service
	seen := make(chan Status, 1)
	s = NewService("k3s", slog.New(slog.DiscardHandler), func(context.Context) (*Child, error) {
		go func() { seen <- s.Status() }()
		time.Sleep(50 * time.Millisecond) // time for a wrong answer; the right one does not depend on it
		return &Child{PID: 7}, nil
	})
	if err := s.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if status := <-seen; status.PID != 7 {
		t.Errorf("during the spawn: %+v", status)
	}
}

func TestRestartsAreCountedUntilAStop(t *testing.T) {
	starts := 0
	s := NewService("k3s", slog.New(slog.DiscardHandler), func(context.Context) (*Child, error) {
		starts++
		commands := [][]string{{"false"}, {"/no/such/program"}, {"false"}, {"sleep", "600"}}
		return Spawn(exec.Command(commands[starts-1][0], commands[starts-1][1:]...), StopPolicy{Timeout: time.Minute})
	})
	s.Restart = time.Millisecond
	go s.Run(t.Context(), true)
	polltest.Until(t, time.Minute, "the third process", func() bool { return s.Status().Starts == 3 })
	if got := s.Status().Restarts; got != 3 {
		t.Errorf("two exits and a failed start count as %d restarts", got)
	}
	if err := s.Do(t.Context(), host.JobStop); err != nil || s.Status().Restarts != 0 {
		t.Errorf("after a stop: %+v, %v", s.Status(), err)
	}
}
