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

func TestRestoreEndsIfK3sExitsBeforeItsEtcdRuns(t *testing.T) {
	for _, tt := range []struct {
		name string
		// K3s lives for a while, every 10 s.
		life, vote, ends time.Duration
	}{
		{"a slow start", time.Hour, 20 * time.Minute, 20 * time.Minute},
		{"it exits", 5 * time.Second, time.Hour, 25 * time.Second},
		{"it exits at once", 0, time.Hour, apiTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			w := &k3sWatch{unit: "k3s.service", lastSeen: began, readError: func(context.Context) string { return "its error" }}
			w.readProcess = func(context.Context) time.Time {
				start := began.Add(time.Since(began).Truncate(max(tt.life, 10*time.Second)))
				if time.Since(start) >= tt.life {
					return time.Time{}
				}
				return start
			}
			err := w.awaitVote(t.Context(), nil, (*k3sWatch).keepsExiting, func(context.Context) bool { return time.Since(began) >= tt.vote })
			if (err == nil) != (tt.vote == tt.ends) || (time.Since(began)-tt.ends).Abs() > time.Second {
				t.Errorf("%s: after %s: %v", tt.name, time.Since(began), err)
			}
			if err != nil {
				wantWords(t, err.Error(), "K3s says: its error")
			}
		})
	}
}
