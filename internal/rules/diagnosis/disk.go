package diagnosis

import (
	"fmt"

	"suffrage/fitness"
	"suffrage/internal/rules/cause"
)

// stallFactor is how many times the limit a stall takes at least. It matters only if the owner has raised the limit.
const stallFactor = 5

// diskTimes has etcd's stalls, and a window with the reading's median and p99. The window counts only while it is over the limit, so
// that no finding contradicts the verdict.
func (v voter) diskTimes(signal fitness.Signal) (times cause.Times) {
	r := v.reading(signal, "")
	for _, s := range v.symptoms.Stalls {
		if s.Signal == signal && s.Over.Std() >= stallFactor*duration(r.Limit.Voter) {
			times.Add(s.Over.Std(), s.Count)
		}
	}
	if took := v.failingTime(string(signal)); took >= probeHang { // a write that never ends is in no histogram
		times.Add(took, 1)
	}
	if r.Band == fitness.Over && times == nil {
		times.Add(duration(r.Figure), 2)
	}
	if r.Band == fitness.Over {
		times.Add(duration(r.P50), fitness.WindowSize-2)
	} else if times != nil { // stalls are no slow disk, however many there are
		times.Add(0, fitness.WindowSize*fitness.WindowSize)
	}
	return times
}

// quoteHistogram replaces the figures of a slow disk if etcd's histogram has overruled the probe. The probe's median says nothing then.
func (v voter) quoteHistogram(found []cause.Finding) {
	for i, f := range found {
		for _, r := range v.readings {
			if f.Host == r.Host && f.Cause == cause.SlowDisk && r.Band == fitness.Over && r.Probe != nil {
				found[i].Evidence = fmt.Sprintf("etcd's own p99 of %s is over %s.", r.Signal, r.Figure.Text("s"))
			}
		}
	}
}
