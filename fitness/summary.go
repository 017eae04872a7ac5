package fitness

import (
	"math"
	"slices"
)

// Summary is what remains of one window of samples. The windows of summaries do not overlap. Its
// JSON names are short because a report has thousands of summaries.
type Summary struct {
	// Seq and At are those of the window's last sample. Seq is 0 if an earlier run of the agent
	// took that sample.
	Seq uint64 `json:"n,omitempty"`
	At  int64  `json:"t"`
	// Mean is the mean of the samples. No time counts as more than a second, and a lost ping
	// counts as a second.
	Mean Figure `json:"m"`
	// Figure is what is compared with the limit: the p99, or the lowest memory.
	Figure Figure `json:"f"`
	// Onset is the number of samples before the first one that reached half of Figure. Only stalls have it.
	Onset int `json:"o,omitempty"`
}

// Recorded reports whether agents keep summaries of the signal. Restarts are recorded as absences.
func (s *Spec) Recorded() bool { return s.Gates && s.Signal != Stability }

// longestSample is the most seconds that one sample adds to a mean. A write does not wait longer
// for one voter: etcd elects another leader, or the other voters answer.
const longestSample = 1.0

// Summarizer makes a Summary of every 100 samples of one series.
type Summarizer struct {
	signal *Spec
	limit  Limit // only tells which samples came too late; agents do not know the owner's limits
	values []float64
	bound  Bound
}

// NewSummarizer returns a Summarizer for a recorded signal.
func NewSummarizer(s Signal) *Summarizer {
	return &Summarizer{signal: s.Spec(), limit: DefaultLimits().For(s, 0), values: make([]float64, 0, WindowSize)}
}

// AddBound adds what etcd's own histogram says. As in a Reading, it overrules the probe.
func (z *Summarizer) AddBound(b Bound) { z.bound = b }

// Add adds a sample, and returns a summary if the sample completes a window. Failed and late
// samples do not count. A window in which most pings were lost gives no summary: the peer was
// absent, which says nothing about the link.
func (z *Summarizer) Add(m Sample) (s Summary, complete bool) {
	v := z.signal.windowValue(m)
	if math.IsNaN(v) || z.signal.isTooLate(m, z.limit) {
		return s, false
	}
	z.values = append(z.values, v)
	if len(z.values) < WindowSize {
		return s, false
	}
	values, bound := z.values, z.bound
	z.values, z.bound = z.values[:0], Bound{}

	var sum, worst, second float64
	lost, times := 0, z.signal.measuresDuration()
	for _, v := range values {
		if v > second {
			worst, second = max(worst, v), min(worst, v)
		}
		if math.IsInf(v, 1) {
			lost++
		}
		if times && v > longestSample {
			v = longestSample
		}
		sum += v
	}
	// Agents store and send summaries as text, so they get no more digits than a probe has.
	s = Summary{Seq: m.Seq, At: m.At, Mean: roundToMillionths(sum / WindowSize), Figure: roundToMillionths(second)}
	if z.signal.Judged == Lowest {
		s.Figure = Figure(slices.Min(values))
	}
	if z.signal.Signal == Stall {
		s.Onset = slices.IndexFunc(values, func(v float64) bool { return v >= second/2 })
	}
	if bound.N >= WindowSize {
		s.Figure = min(max(s.Figure, bound.Lo), bound.Hi)
	}
	return s, lost <= WindowSize/2
}

// roundToMillionths rounds to six decimal places. For a time in seconds, that is microseconds.
func roundToMillionths(v float64) Figure { return Figure(math.Round(v*1e6) / 1e6) }
