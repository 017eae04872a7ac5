package membership

import (
	"slices"
	"time"

	"suffrage/fitness"
)

// A voter that keeps crashing loses its vote before one that is only slow. Each crash leaves the fleet without a voter to
// spare, and no other server can restart meanwhile.

// countUnfitCrashes returns a voter's crashes of the last day, if they make it unfit. Otherwise it returns 0.
func (a *assessment) countUnfitCrashes(voter string) int {
	if !isOverFor(a.reading(voter, fitness.Stability), fitness.Whole) {
		return 0
	}
	n := count(a.crashesOf(voter), func(at time.Time) bool { return a.in.Now.Sub(at) < a.scaledDay() })
	if n < 2 { // it is unfit by sleeps or reboots
		return 0
	}
	return n
}

// withWorstCrasherFirst returns the routes that begin with the voter that crashes most, or with one whose etcd may stop
// for good. It returns all routes if none begins with a crashing voter.
func (a *assessment) withWorstCrasherFirst(routes []*route) []*route {
	crashes := map[string]int{}
	for _, v := range a.voters {
		crashes[v] = a.countUnfitCrashes(v)
	}
	most := slices.Max(each(routes, func(r *route) int { return crashes[r.swaps[0].Out] }))
	return only(routes, func(r *route) bool { return crashes[r.swaps[0].Out] == most || a.mayFail(r.swaps[0].Out) })
}
