package restarts

import (
	"testing"
	"time"
)

func TestAStartIsNoOlderThanTheBoot(t *testing.T) {
	now := time.Date(2027, 1, 3, 8, 0, 0, 0, time.UTC)
	for began, want := range map[time.Time]time.Duration{
		now.Add(-20 * time.Minute): 20 * time.Minute,
		time.Unix(12, 0):           time.Hour,
		now.Add(time.Hour):         time.Second,
	} {
		if got := measureStart(began, now, time.Hour); got != want {
			t.Errorf("%s: got %s, want %s", began, got, want)
		}
	}
}
