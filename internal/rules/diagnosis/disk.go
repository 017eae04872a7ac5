package diagnosis

import (
	"suffrage/fitness"
	"suffrage/internal/rules/cause"
)

// stallOverLimit is how many times the limit a stall takes at least. It matters only if the owner has raised the limit.
const stallOverLimit = 5

// stalls returns the long writes of etcd, and the probe's write if that has not ended.
func (v voter) stalls(signal fitness.Signal) (times cause.Times) {
	limit := duration(v.reading(signal, "").Limit.Voter)
	for _, s := range v.symptoms.Stalls {
		if s.Signal == signal && s.Over.Std() >= stallOverLimit*limit {
			times.Add(s.Over.Std(), s.Count)
		}
	}

	if took := v.failingTime(string(signal)); took >= probeHang {
		times.Add(took, 1)
	}
	return times
}

// slowWindow returns nil unless the reading is over its limit.
func (v voter) slowWindow(signal fitness.Signal) *cause.Window {
	r := v.reading(signal, "")
	if r.Band != fitness.Over {
		return nil
	}
	return &cause.Window{Median: cause.MillisOf(duration(r.P50)), P99: cause.MillisOf(duration(r.Figure)), IsFromEtcd: r.Probe != nil}
}
