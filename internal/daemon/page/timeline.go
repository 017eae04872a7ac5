package page

import (
	"cmp"
	"time"

	"suffrage/internal/base/text"
	"suffrage/membership"
)

// Timeline is an operation's steps over its time, in percent of it.
type Timeline struct {
	Took  string
	Steps []Taken
}

// Taken is one step that was begun.
type Taken struct {
	membership.StepRecord
	Took string
	// Going: it has not ended, and neither has the operation.
	Going bool
	// Start and Width are in percent of the operation's time.
	Start, Width float64
}

// timelineOf measures steps by the operation's own times. Two controllers' clocks may
// have written the two ends of one.
func timelineOf(op membership.Operation, now time.Time) Timeline {
	end := cmp.Or(op.Ended, now)
	all := max(end.Sub(op.Begun), time.Millisecond)
	t := Timeline{Took: text.Elapsed(end.Sub(op.Begun).Seconds())}
	for _, s := range op.Steps {
		until := cmp.Or(s.Ended, end)
		share := func(d time.Duration) float64 { return round(100 * min(max(d.Seconds()/all.Seconds(), 0), 1)) }
		t.Steps = append(t.Steps, Taken{s, text.Elapsed(until.Sub(s.Begun).Seconds()), s.Ended.IsZero() && op.Open(),
			min(share(s.Begun.Sub(op.Begun)), 99), max(share(until.Sub(s.Begun)), 1)})
	}
	return t
}
