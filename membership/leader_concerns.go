package membership

import (
	"cmp"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// pickLeader returns the best of some possible leaders. Among those that are about equally fast, one with a serious
// concern comes last. Other concerns outweigh only noise.
func (a *assessment) pickLeader(options []WriteTime) WriteTime {
	options = a.sortLeaders(options)

	best := options[0]
	if sound := lists.Find(options, func(w WriteTime) bool { return !a.hasSeriousConcern(w.Leader) }); sound != nil {
		if !ClearlyFaster(sound.Most, best.Most) {
			best = *sound
		}
	}

	flawless := lists.Find(options, func(w WriteTime) bool { return len(a.concernsAbout(w.Leader)) == 0 })
	if flawless != nil && !isSlower(flawless.Most, best.Most) {
		return *flawless
	}
	return best
}

// sortLeaders returns some possible leaders, the fastest first. The median write often ties, because it leaves out the slowest
// clients. So among those that are as fast as the fastest one, the mean decides. Noise decides only after that, and then the
// records do.
func (a *assessment) sortLeaders(options []WriteTime) []WriteTime {
	mean := func(w WriteTime) fitness.Figure { return a.recentMeanWrite(w.Leader) }
	median := withoutNoise(options, func(w WriteTime) fitness.Figure { return w.Most })
	fastest := slices.Min(each(options, median))
	clearMean := withoutNoise(only(options, func(w WriteTime) bool { return median(w) == fastest }), mean)
	return slices.SortedFunc(slices.Values(options), func(x, y WriteTime) int {
		return cmp.Or(cmp.Compare(median(x), median(y)), cmp.Compare(clearMean(x), clearMean(y)),
			cmp.Compare(x.Most, y.Most), cmp.Compare(mean(x), mean(y)),
			cmp.Compare(a.usualWriteTime(x.Leader), a.usualWriteTime(y.Leader)),
			cmp.Compare(x.Leader, y.Leader))
	})
}

// withoutNoise returns a function like time, but with one result for all that differ from the shortest of these only by noise.
func withoutNoise(options []WriteTime, time func(WriteTime) fitness.Figure) func(WriteTime) fitness.Figure {
	shortest := slices.Min(each(options, time))
	return func(w WriteTime) fitness.Figure {
		if took := time(w); isSlower(took, shortest) {
			return took
		}
		return shortest
	}
}

// recentMeanWrite returns the mean time of a write while a voter leads, by the newest samples. It is infinite if a part is
// unknown.
func (a *assessment) recentMeanWrite(leader string) fitness.Figure {
	if !a.in.View.HasAgents() {
		return tripsOnly(a.longestTrip).MeanWrite(a.voters, leader, 0)
	}
	return a.longestRecentDelays().MeanWrite(a.voters, leader, 0)
}

// checkKeepsRunning refuses an automatic leader move to a voter whose etcd keeps standing still. The agents' pings do
// not show that, so its write time is too good.
func (a *assessment) checkKeepsRunning(voter string) *Refusal {
	pauses := a.hosts[voter].findPauses()
	if pauses == nil {
		return nil
	}
	return new(hold(NoCandidate, voter, voter+" cannot lead, because "+pauses.String(),
		advice.Textf("find the cause: %s", advice.Run("suffrage explain %s", voter))))
}
