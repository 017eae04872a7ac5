package fitness

import (
	"math"
	"slices"
	"time"
)

const (
	// ReadEvery is the number of periods between two quorum reads of a voter. Each read makes the leader exchange a message with
	// every follower, so one in each period would add about a tenth to an idle fleet's traffic.
	ReadEvery = 5
	// keptReads span a whole window. They have four parts of readsPerPart.
	keptReads    = Whole / ReadEvery
	readsPerPart = keptReads / 4
	// ignoredReads is how many of the slowest reads stay out of the mean. An election or a defragmentation delays that many.
	ignoredReads = keptReads / 10
)

// QuorumReads say how long linearizable reads through a voter took in the last whole window. Such a read needs the leader and a
// quorum, like a write, but no disk. So a write takes at least as long.
type QuorumReads struct {
	// Mean leaves out the slowest tenth of the reads. It is in seconds.
	Mean Figure `json:"mean"`
	// Lasting is the time that some read reached in each quarter of the window. One burst does not raise it.
	Lasting Figure `json:"lasting"`
	// HasLed is true if this voter was the leader for the newer half of the window.
	HasLed bool `json:"has_led,omitempty"`
}

// Exceed reports whether the reads were slower than a limit throughout the window.
func (q QuorumReads) Exceed(limit Figure) bool { return min(q.Mean, q.Lasting) > limit }

// ReadLog keeps the newest quorum reads of one voter. The zero value is empty.
type ReadLog struct {
	seconds []float64 // the oldest first
	led     int       // reads in a row, up to the newest, at which the voter was the leader
}

// Add adds a read. It returns nil until the reads span a whole window.
func (l *ReadLog) Add(took time.Duration, leads bool) *QuorumReads {
	if l.led++; !leads {
		l.led = 0
	}
	l.seconds = append(l.seconds, took.Seconds())
	if len(l.seconds) < keptReads {
		return nil
	}
	l.seconds = slices.Delete(l.seconds, 0, len(l.seconds)-keptReads)

	mean, lasting := 0.0, math.Inf(1)
	for _, s := range slices.Sorted(slices.Values(l.seconds))[:keptReads-ignoredReads] {
		mean += s / (keptReads - ignoredReads)
	}
	for part := range slices.Chunk(l.seconds, readsPerPart) {
		lasting = min(lasting, slices.Max(part))
	}
	return &QuorumReads{Mean: roundToMillionths(mean), Lasting: roundToMillionths(lasting), HasLed: l.led >= keptReads/2}
}
