package recovery

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestReadyMeansThatK3sStaysUp(t *testing.T) {
	const never = time.Hour
	for _, tt := range []struct {
		name string
		// K3s exits after each life, and runs again 5 s later. Its Secrets can be read after a while in each life.
		lives    []time.Duration
		readable time.Duration
		// trouble is empty if it gets ready.
		trouble string
		ends    time.Duration
	}{
		{"a sound start", nil, 10 * time.Second, "", 55 * time.Second},
		{"one exit", []time.Duration{30 * time.Second}, 10 * time.Second, "", 90 * time.Second},
		{"a wrong network", []time.Duration{40 * time.Second, 40 * time.Second, 40 * time.Second}, 0,
			"K3s has exited 3 times. K3s says: its error", 130 * time.Second},
		{"no key for the Secrets", nil, never, "no Secret. K3s says: its error", apiTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			w := &k3sWatch{unit: "k3s.service", quoted: began, readError: func(context.Context) string { return "its error" }}
			w.readProcess = func(context.Context) time.Time {
				start := began
				for _, life := range tt.lives {
					if time.Since(start) >= life {
						start = start.Add(life + 5*time.Second)
					}
				}
				if time.Now().Before(start) {
					return time.Time{}
				}
				return start
			}
			var progress []string
			trouble := w.awaitSteady(t.Context(), func(line string) { progress = append(progress, line) }, func(ctx context.Context) error {
				if time.Since(w.readProcess(ctx)) < tt.readable {
					return errors.New("no Secret")
				}
				return nil
			})

			if !strings.HasPrefix(trouble, tt.trouble) || (trouble == "") != (tt.trouble == "") || (time.Since(began)-tt.ends).Abs() > time.Second {
				t.Errorf("%s: after %s: %q", tt.name, time.Since(began), trouble)
			}
			if quotes := strings.Contains(strings.Join(progress, ""), "its error"); quotes != (tt.name != "a sound start") || len(progress) > 5 {
				t.Errorf("%s: it prints %q", tt.name, progress)
			}
		})
	}
}
