package settings

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func TestLimitHistory(t *testing.T) {
	h, start := newSharingHost(t, ""), time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	save := func(s Settings, after time.Duration) {
		t.Helper()
		if err := s.SaveLimitHistory(start.Add(after)); err != nil {
			t.Fatal(err)
		}
	}
	want := func(why string, after time.Duration, want string) {
		t.Helper()
		history := h.starts().LimitHistory(start.Add(after))
		var got []string
		for _, f := range history.Former {
			got = append(got, fmt.Sprintf("%s until %s", f.Limits.WALFsync, f.Until.Sub(start)))
		}
		if got := strings.Join(append(got, history.Present.WALFsync.String()), ", "); got != want {
			t.Errorf("%s: %s, want %s", why, got, want)
		}
	}

	save(h.copies("controller.limits.wal_fsync 50ms"), 0)
	want("a new host", time.Minute, "50ms")

	lowered := h.copies("controller.limits.wal_fsync 20ms")
	want("a change that is not saved yet", 2*time.Minute, "50ms until 2m0s, 20ms")
	save(lowered, 3*time.Minute)
	save(lowered, 4*time.Minute)
	want("a saved change", time.Hour, "50ms until 3m0s, 20ms")
	want("the clock was set back", time.Minute, "50ms until 1m0s, 20ms")

	save(h.copies("controller.limits.wal_fsync 50ms"), 5*time.Minute)
	save(h.copies("controller.limits.wal_fsync 30ms"), 6*time.Minute)
	want("a limit that has counted twice", time.Hour, "20ms until 5m0s, 50ms until 6m0s, 30ms")
	want("no record reaches back that far", 49*time.Hour, "30ms")

	if err := os.WriteFile(lowered.limitsFile(), []byte(`{"pres`), 0o644); err != nil {
		t.Fatal(err)
	}
	want("a damaged file", time.Hour, "30ms")
}
