package membership

import (
	"cmp"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// BestAdvice is the command that sets the placement "best" and keeps the mode.
func BestAdvice(mode string) advice.Command {
	return advice.Run("suffrage mode %s --placement best", mode)
}

// findDestination stores the voters' troubles, the best route and the shared signals in the assessment.
func (a *assessment) findDestination() {
	a.troubles = map[string][]fitness.Reading{}
	for _, v := range a.voters {
		readings := a.withoutExcusedReadings(v, a.evidence(v, a.referencePeers(v)))
		bad := slices.Clone(only(readings, func(r fitness.Reading) bool { return isOverFor(&r, 0) }))
		slices.SortStableFunc(bad, func(x, y fitness.Reading) int {
			return cmp.Or(trueFirst(x.Whole(), y.Whole()), trueFirst(a.isDangerous(&x), a.isDangerous(&y)))
		})
		a.troubles[v] = bad
	}
	var g Goal
	if op := a.in.Open; op != nil {
		g = op.goal()
		g.Beside = append(g.Beside, op.In)
	} else if a.route = cmp.Or(a.chooseRoute(a.in.Policy.Placement), a.chooseRouteToLostZone(), a.chooseRouteToMoreMemory()); a.route != nil {
		g = Goal{Voters: a.route.voters, Beside: a.route.core}
	}
	a.shared = a.findSharedSignals()
	if g.Voters != nil && len(lists.Without(a.voters, g.Voters)) > 1 {
		a.core = only(g.Beside, func(h string) bool { return a.hosts[h] != nil })
	}
}
