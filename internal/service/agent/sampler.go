package agent

import (
	"iter"

	"suffrage/fitness"
)

// Sampler turns the results of the probes into samples. The agent never calls two of its methods at once.
type Sampler interface {
	// Start is the first call. It gets the samples' clock, in microseconds, and the pace that follows from
	// the settings. It returns the pace to use.
	Start(now func() int64, configured Pace) Pace
	// Observe takes one result of a probe. For a lost ping it returns how many were lost in a row.
	Observe(s Series, result fitness.Sample) (lostInRow int)
	// Flush adds the samples that are due. The agent calls it at each tick and before each report.
	Flush(all iter.Seq[Series])
	// FilterSymptoms returns the symptoms to report. It must not change s, which may be nil.
	FilterSymptoms(s *fitness.Symptoms) *fitness.Symptoms
}

// Series takes the samples of one signal and peer, and numbers them. A Sampler may keep it as the key of a map,
// but may call it only during Observe and Flush. A peer with a new address or key gets a new Series.
type Series interface {
	// Name returns the signal, and the peer if the signal has one.
	Name() (signal fitness.Signal, peer string)
	// Append adds a sample. It returns the length of the run of lost pings that the sample continues or ends.
	Append(fitness.Sample) (lostInRow int)
	// Backfill adds a sample that stays out of the record of past windows.
	Backfill(fitness.Sample)
}

// directSampler makes one sample of each result, at once.
type directSampler struct{}

func (directSampler) Start(_ func() int64, configured Pace) Pace           { return configured }
func (directSampler) Observe(s Series, result fitness.Sample) int          { return s.Append(result) }
func (directSampler) Flush(iter.Seq[Series])                               {}
func (directSampler) FilterSymptoms(s *fitness.Symptoms) *fitness.Symptoms { return s }

func (r *ring) Name() (fitness.Signal, string) { return r.signal, r.peer }

func (r *ring) Append(s fitness.Sample) int {
	before := r.lostInRow
	r.Backfill(s)
	r.store.record.summarize(r)
	return max(before, r.lostInRow)
}

func (r *ring) Backfill(s fitness.Sample) {
	r.store.seq++
	s.Seq = r.store.seq
	r.add(s)
}
