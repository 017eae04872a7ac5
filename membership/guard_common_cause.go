package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// guardCommonCause refuses if more voters are slow for one cause than may fail, and there is no better
// destination. Slow links may share a cause, and so may restarts within a minute. A disk or
// memory problem belongs to one host, and each swap solves one. With fewer than three voters none
// may fail, and guardCount refuses.
func guardCommonCause(a *assessment, _ change) []Refusal {
	tolerance := Tolerance(len(a.voters), len(a.voters))
	if len(a.voters) < 3 {
		return nil
	}
	if n := len(a.blame.Links); n > tolerance && a.route == nil && !slices.Contains(a.shared, fitness.RTT) {
		r := a.manyUnfitRefusal(a.blame.MaybeLinks, n, tolerance, fitness.RTT, Owner, a.in.repairSharedAdvice(a.blame.MaybeLinks[0]))
		if a.ruledOutByZones != nil {
			zones := "; " + strings.Join(a.ruledOutByZones, " ") + " would be faster, but would survive the loss of fewer zones"
			r.Summary, r.Detail = r.Summary+zones, r.Detail+zones
			r.SetNext(advice.Textf("add a host in another zone, or correct agent.zone; a host without one counts as a zone of its own; to see the zones: %s",
				advice.Run("suffrage status")))
		}
		return []Refusal{r}
	}
	if together := a.votersRestartedTogether(); len(together) > tolerance {
		return []Refusal{a.manyUnfitRefusal(together, len(together), tolerance, fitness.Stability, Hold,
			advice.From("find out what restarted them, or wait until they have run for "+a.in.Policy.Window().String()))}
	}
	return nil
}

// manyUnfitRefusal says that at least n of the hosts are to blame for one signal.
func (a *assessment) manyUnfitRefusal(hosts []string, n, tolerance int, s fitness.Signal, k RefusalKind, next advice.Text) Refusal {
	var described []string
	var all []fitness.Reading
	for _, h := range slices.SortedStableFunc(slices.Values(hosts), a.worstFirst) {
		bad := only(a.evidence(h, a.referencePeers(h)), func(r fitness.Reading) bool { return r.Signal == s && isOverFor(&r, 0) })
		described = append(described, fmt.Sprintf("%s (%s)", h, describeReadings(bad, 1)))
		all = append(all, bad...)
	}
	number := fmt.Sprintf("%d", n)
	if n < len(hosts) {
		number = "at least " + number
	}
	summary := fmt.Sprintf("%s of these voters are unfit, but only %d may fail, and no swap helps within the limits", number, tolerance)
	shared := a.commonFactsClause(hosts)
	r := newRefusal(k, ManyUnfit, strings.Join(hosts, ","), summary, next).withDetail(": " + strings.Join(described, ", ") + shared)
	r.Summary, r.Figures = r.Summary+shared, figuresOf(all)
	return r.withFigure("to_blame", int64(n), int64(tolerance), "1")
}

// maxRestartGap is the longest time between restarts that may share a cause.
const maxRestartGap = time.Minute

// votersRestartedTogether returns the largest group of voters that restarted within a minute, sorted.
func (a *assessment) votersRestartedTogether() (most []string) {
	restarts := only(a.voterReadingsOverLimit(fitness.Stability), func(r *fitness.Reading) bool { return r.DecidedBy != fitness.ByRecord })
	for _, first := range restarts {
		soonAfter := func(r *fitness.Reading) bool {
			return !r.Since.Before(first.Since) && r.Since.Sub(first.Since) <= maxRestartGap
		}
		if together := only(restarts, soonAfter); len(together) > len(most) {
			most = each(together, func(r *fitness.Reading) string { return r.Host })
		}
	}
	return most
}

// commonFactsClause continues a refusal with the zone or kind of link that all hosts share, or returns "".
func (a *assessment) commonFactsClause(hosts []string) string {
	facts := each(hosts, func(h string) fitness.Facts { return a.hosts[h].Facts })
	zone, link := facts[0].Zone, facts[0].Link.Class
	var share []string
	if zone != "" && every(facts, func(f fitness.Facts) bool { return f.Zone == zone }) {
		share = append(share, "zone "+zone)
	}
	if (link == fitness.Wifi || link == fitness.Cellular) && every(facts, func(f fitness.Facts) bool { return f.Link.Class == link }) {
		share = append(share, string(link)+" links")
	}
	relayed := func(p fitness.Path) bool { return p.Kind == "relayed" }
	if every(facts, func(f fitness.Facts) bool { return slices.ContainsFunc(f.Paths, relayed) }) {
		share = append(share, "relayed paths")
	}
	if len(share) == 0 {
		return ""
	}
	return "; they share " + strings.Join(share, ", ")
}
