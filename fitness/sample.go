package fitness

import (
	"math"
	"time"
)

const (
	// WindowSize is the number of samples in a window. With fewer, the p99 would simply be the
	// worst sample.
	WindowSize = 100
	// Whole is how many evaluations in a row "for a whole window" means. There is one
	// evaluation for each sample. The package comment says why it is twice the window.
	Whole = 2 * WindowSize
	// SeriesSize is the number of samples that a series keeps. 299 samples give 200
	// evaluations, so a reader that has just started sees what one that never stopped sees. The
	// rest makes up for samples that do not count. Without it, a few late samples would keep a
	// busy host from ever being judged whole.
	SeriesSize = 4 * WindowSize
	// BoundEvery is the number of samples between two reads of etcd's histogram. etcd's metrics are long,
	// and one read describes a whole window.
	BoundEvery = WindowSize / 10
)

// State tells a measured sample from one that has no number.
type State string

const (
	// Measured samples have a number. It is the zero value.
	Measured State = ""
	// Lost is a ping without an answer. It counts as a sample that is worse than every number.
	Lost State = "lost"
	// Failed is a probe that could not measure. It takes a place in the window, and the band is
	// unknown until it has left the window.
	Failed State = "failed"
)

// Sample is one measurement. Its JSON names are short because a report has thousands of
// samples.
type Sample struct {
	// Seq grows by one for each sample that the agent takes, over all series. It gives the
	// order, since clocks can be set back. When the agent restarts, its numbers and its series
	// begin again.
	Seq uint64 `json:"n"`
	// At is when the measurement ended, in microseconds since 1970. In an agent's report that
	// is by the agent's clock, in the controller by the controller's.
	At int64 `json:"t"`
	// Value is in the signal's unit. For a lost ping it is how long the agent waited, for a
	// failed sample it means nothing. Only the offset of a clock may be negative. Any other
	// negative value counts as failed.
	Value float64 `json:"v"`
	// Late is how many seconds late the agent's own ticker fired. An agent that is overloaded
	// itself does not judge others. The ticker must not wait for the probe, or a slow disk
	// would excuse itself.
	Late  float64 `json:"l,omitempty"`
	State State   `json:"s,omitempty"`
}

// Time is At as a time in UTC.
func (s Sample) Time() time.Time { return time.UnixMicro(s.At).UTC() }

// windowValue returns the value that a sample adds to a window: +Inf for a lost ping, the absolute value
// for a clock's offset, and NaN for a failure. A state that this version does not know is a failure too.
func (s *Spec) windowValue(m Sample) float64 {
	switch {
	case m.State == Lost && s.Pair:
		return math.Inf(1)
	case m.State != Measured, m.Value < 0 && !s.Signed:
		return math.NaN()
	case s.Signed:
		return math.Abs(m.Value)
	}
	return m.Value
}

// isTooLate reports whether the agent took the sample so late that it does not count: by more than the
// stricter of the two limits. This applies only to signals that measure a duration.
func (s *Spec) isTooLate(m Sample, l Limit) bool {
	return s.measuresDuration() && m.Late > float64(min(l.Voter, l.Candidate))
}

// timeToMeasure returns how long it took to measure the sample, at most an hour. It returns 0 for a failed
// sample, and for a signal that measures no duration.
func (s *Spec) timeToMeasure(m Sample) time.Duration {
	if !s.measuresDuration() || m.State == Failed || !(m.Value > 0) {
		return 0
	}
	return time.Duration(min(m.Value, 3600) * float64(time.Second))
}

// Bound is what etcd's own histogram says of a p99: Lo < p99 <= Hi, from N observations.
type Bound struct {
	// At is when it was read, in microseconds since 1970.
	At int64  `json:"t"`
	Lo Figure `json:"lo"`
	Hi Figure `json:"hi"`
	N  uint64 `json:"count"`
}

// Series is all that one agent has measured of one signal.
type Series struct {
	Signal Signal `json:"signal"`
	// Peer is the other host if the signal belongs to a pair.
	Peer string `json:"peer,omitempty"`
	// Samples are in order, the oldest first, at most SeriesSize. All are from one instance of
	// the agent.
	Samples []Sample `json:"samples"`
	// Bounds are in order, the oldest first. Only the disk signals of a voter have any.
	Bounds []Bound `json:"bounds,omitempty"`
	// Summaries are those of past windows, the oldest first, at most RecordSize. Older agents have
	// none.
	Summaries []Summary `json:"summaries,omitempty"`
	// Error is the probe's last error, while it still fails.
	Error string `json:"error,omitempty"`
}
