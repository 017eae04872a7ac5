package observe

import (
	"testing"
	"time"

	"suffrage/fitness"
)

func TestRunEndsWithinItsTimeAndFillsItsWindows(t *testing.T) {
	for firstLook, want := range map[time.Duration]time.Duration{
		20 * time.Millisecond: 50 * time.Second,
		4 * time.Second:       43 * time.Second, // a member is silent
		time.Minute:           30 * time.Second,
	} {
		o := Options{For: timeToMeasure(time.Minute, firstLook)}
		if samples := int(o.For / o.sampleInterval()); o.For != want || samples < fitness.WindowSize {
			t.Errorf("after a look of %v it takes %d samples in %v, want a window in %v", firstLook, samples, o.For, want)
		}
	}
}
