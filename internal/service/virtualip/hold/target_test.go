package hold

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The address waits for a unit that stops slowly, but not for one that systemd never started.
func TestTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		target := NewTarget("some.target", slog.New(slog.NewTextHandler(&log, nil)))
		var refused error
		target.job = func(_ context.Context, start bool) error {
			if !start {
				time.Sleep(3 * time.Second)
			}
			return refused
		}
		go target.Run(t.Context())
		stops := func() time.Duration {
			t.Helper()
			began := time.Now()
			for !target.Follow(false) {
				time.Sleep(shortPause)
			}
			return time.Since(began)
		}
		if took := stops(); took != 0 {
			t.Errorf("at first it took %v", took)
		}
		target.Follow(true)
		time.Sleep(time.Second)
		if took := stops(); took < 3*time.Second || took > 3*time.Second+shortPause {
			t.Errorf("the address waited %v for a unit that stops in 3s", took)
		}
		refused = errors.New("access denied")
		for range 2 {
			target.Follow(true)
			time.Sleep(time.Minute)
			if took := stops(); took != 0 {
				t.Errorf("the address waited %v for a unit that was never started", took)
			}
		}
		if said := log.String(); strings.Count(said, "\n") != 1 || !strings.Contains(said, "sudo suffrage standby prepare") {
			t.Errorf("it says:\n%s", said)
		}
		refused = nil
		target.Follow(true)
		time.Sleep(2 * unitRetryPause)
		if !target.Follow(true) {
			t.Error("the unit does not start once systemd allows it")
		}
	})
}
