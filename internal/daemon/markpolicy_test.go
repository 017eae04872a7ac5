package daemon

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
)

func TestMarkPolicyIsInstalledOnceK3sAnswers(t *testing.T) {
	for failures, warnings := range map[int]int{0: 0, 5: 0, 100: 1} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			attempts := 0
			installMarkPolicy(t.Context(), func(context.Context) error {
				if attempts++; attempts <= failures {
					return errors.New("connection refused")
				}
				return nil
			}, slog.New(slog.NewTextHandler(&log, nil)))
			if attempts != failures+1 || strings.Count(log.String(), "WARN") != warnings {
				t.Errorf("after %d failures: %d attempts, and the log has %q", failures, attempts, log.String())
			}
		})
	}
}
