package agent

import (
	"math"

	"suffrage/fitness"
	"suffrage/internal/service/agent/reportcheck"
)

// ring holds the newest samples of one series, and the window for the metrics. The mutex of its
// store guards it.
type ring struct {
	store     *store
	signal    fitness.Signal
	peer      string
	samples   [fitness.SeriesSize]fitness.Sample
	next      int
	count     int
	window    fitness.Window
	bounds    []fitness.Bound
	err       string
	lost      uint64 // since the agent started
	lostInRow int    // up to the newest sample

	summarizer *fitness.Summarizer // nil if the signal is not recorded
}

// add adds a sample. It allocates nothing.
func (r *ring) add(s fitness.Sample) {
	if last := r.newest(); last != nil {
		s.At = max(s.At, last.At) // two goroutines may have read the clock in either order
	}
	r.samples[r.next] = s
	r.next = (r.next + 1) % len(r.samples)
	r.count = min(r.count+1, len(r.samples))
	r.lostInRow++
	switch s.State {
	case fitness.Lost:
		r.lost++
		r.window.Add(float64(fitness.Inf))
		return
	case fitness.Failed:
		r.window.Add(math.NaN())
	default:
		r.window.Add(s.Value)
	}
	r.lostInRow = 0
}

// newest is the newest sample, or nil if there is none.
func (r *ring) newest() *fitness.Sample {
	if r.count == 0 {
		return nil
	}
	return &r.samples[(r.next-1+len(r.samples))%len(r.samples)]
}

// addBound adds one read of etcd's histogram, and drops the oldest if there are too many.
func (r *ring) addBound(b fitness.Bound) {
	r.bounds = appendBounded(r.bounds, b, reportcheck.MaxBounds)
	if r.summarizer != nil {
		r.summarizer.AddBound(b)
	}
}

// series copies the samples above a sequence number, oldest first.
func (r *ring) series(after uint64) fitness.Series {
	n := 0 // newer samples are at the end, so count from there
	for n < r.count && r.at(r.count-1-n).Seq > after {
		n++
	}
	s := fitness.Series{Signal: r.signal, Peer: r.peer, Error: r.err, Samples: make([]fitness.Sample, 0, n)}
	for i := r.count - n; i < r.count; i++ {
		s.Samples = append(s.Samples, *r.at(i))
	}
	s.Bounds = append(s.Bounds, r.bounds...)
	return s
}

// at is the i-th oldest sample.
func (r *ring) at(i int) *fitness.Sample {
	return &r.samples[(r.next-r.count+i+len(r.samples))%len(r.samples)]
}
