package report

import (
	"testing"
	"time"

	"suffrage/fitness"
)

// TestQuantile: figures are rounded up to five percent, and never above the largest.
func TestQuantile(t *testing.T) {
	var w weights
	w.add(0.010, 19*time.Minute)
	w.add(0.021, time.Minute)
	if m := w.at(0.5); m < 0.010 || m > 0.0105 {
		t.Errorf("the median is %v", m)
	}
	if m := w.at(1); m != 0.021 {
		t.Errorf("the largest is %v, want 0.021", m)
	}
	w.add(fitness.Inf, time.Hour)
	if m := w.at(0.9); m != fitness.Inf {
		t.Errorf("lost for an hour of 80 minutes, and it says %v", m)
	}
}
