package membership

import (
	"slices"

	"suffrage/internal/base/lists"
)

// fewestFinalists leaves a choice among the standbys for three new voters. Each finalist also pings the voters, and should send at
// most twice as much as a standby of five hosts.
const fewestFinalists = 5

// Finalists returns the standbys of a large fleet that should measure their round trips with each other, sorted. Any standby can
// replace one voter, but a destination with several new voters needs their pairs.
//
// The best candidates always belong to them. The other places stay with those that are paired already, because a new pair has no record.
func Finalists(in Inputs) []string {
	a := assess(in)
	ranked := each(a.rankStandbys(a.candidates(), a.voters, nil), func(s standing) string { return s.Host })
	best := ranked[:min(len(ranked), len(a.voters))]
	rest, paired := lists.Without(ranked, best), a.pairedStandbys()
	slices.SortStableFunc(rest, func(x, y string) int { return trueFirst(paired[x], paired[y]) })

	all := slices.Concat(best, rest)
	return slices.Sorted(slices.Values(all[:min(len(all), max(fewestFinalists, len(a.voters)))]))
}
