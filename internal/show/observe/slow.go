package observe

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"suffrage/fitness"
)

const (
	// minSamples is the fewest samples whose median counts.
	minSamples = 5
	// slowTrip is the median round trip from which a link counts as slow. etcd's guidance only
	// prevents elections: with K3s it allows 500 ms, and every write would take that long.
	slowTrip fitness.Figure = 0.020
)

// cause is why a voter is slow.
type cause int

const (
	slowDisk cause = iota
	// slowReads: its disk cannot be seen from here, and its reads take much longer than its link explains.
	slowReads
	slowLink
	// farFromAll: it runs on this host, and all links from here are slow. Either end may be to blame.
	farFromAll
)

// finding is one reason to call a voter slow.
type finding struct {
	voter voter
	cause cause
	// delay ranks the findings. It is what the slower requests take.
	delay fitness.Figure
	// evidence is whole sentences, with the figures.
	evidence string
}

// findSlow returns all findings, the worst first. links are the voters whose links were measured.
func findSlow(voters, links []voter, limit fitness.Figure) []finding {
	var out, far []finding
	for _, v := range voters {
		if f, slow := judgeDisk(v); slow {
			out = append(out, f)
		} else if f, slow := judgeReads(v); slow {
			out = append(out, f)
		}
	}
	for _, v := range links {
		if f, slow := judgeLink(v, limit); slow {
			far = append(far, f)
		}
	}
	if len(far) > 0 && len(far) == len(links) {
		nearest := slices.MinFunc(far, func(a, b finding) int { return cmp.Compare(a.delay, b.delay) })
		nearest.voter, nearest.cause = voters[slices.IndexFunc(voters, isHere)], farFromAll
		far = []finding{nearest}
	}
	out = append(out, far...)
	slices.SortStableFunc(out, func(a, b finding) int { return cmp.Compare(b.delay, a.delay) })
	return out
}

// judgeDisk judges by etcd's own histograms. A very slow disk gives too few samples for a p99. Then the median decides.
func judgeDisk(v voter) (finding, bool) {
	for i, d := range []Disk{v.WALFsync, v.BackendCommit} {
		what := []string{"fsyncs", "commits"}[i]
		switch {
		case d.Says == Fails:
			evidence := fmt.Sprintf("The p99 of %s's %s is over %s, at least %s.", v.name, what, formatTime(d.Lo), timesGuidance(d.Lo, d.Limit))
			if d.median < d.Limit {
				evidence += " Most of them are much faster, so check that with --for 10m."
			}
			return finding{v, slowDisk, d.Lo, evidence}, true
		case d.Says == TooFew && d.Count >= minSamples && d.median >= d.Limit:
			return finding{v, slowDisk, d.median, fmt.Sprintf("Most of %s's %d %s took over %s, at least %s.",
				v.name, d.Count, what, formatTime(d.median), timesGuidance(d.median, d.Limit))}, true
		}
	}
	return finding{}, false
}

// judgeReads looks for a slow disk from afar: etcd holds reads back while it commits. A link that
// jitters delays health checks too, so the reads must take twice as long, and a slow commit more.
func judgeReads(v voter) (finding, bool) {
	reads, link := v.RoundTrip, v.link
	if v.WALFsync.Says != NoMetrics || min(reads.Count, link.Count) < 2*minSamples || reads.p90 == fitness.Inf ||
		reads.p90 < 2*link.p90+v.BackendCommit.Limit {
		return finding{}, false
	}
	return finding{v, slowReads, reads.p90, fmt.Sprintf("One read in ten from %s takes %s or more, and its link explains only %s.",
		v.name, formatTime(reads.p90), formatTime(link.p90))}, true
}

func judgeLink(v voter, limit fitness.Figure) (finding, bool) {
	median := *v.link.P50
	tail := *cmp.Or(v.link.P99, &median)
	evidence := fmt.Sprintf("A round trip to %s takes %s", v.name, formatTime(median))
	switch {
	case tail == fitness.Inf:
		evidence = fmt.Sprintf("%d of %d requests to %s got no answer in time.", v.link.Lost, v.link.Count, v.name)
	case median > limit:
		evidence += fmt.Sprintf(", %s.", timesGuidance(median, limit))
	case tail > limit:
		evidence += fmt.Sprintf(". The p99 is %s, %s.", formatTime(tail), timesGuidance(tail, limit))
	case median >= slowTrip:
		evidence += fmt.Sprintf(". etcd's guidance allows %s, but that only prevents elections.", formatTime(limit))
	default:
		return finding{}, false
	}
	return finding{v, slowLink, tail, evidence}, true
}

// timesGuidance says by how much a figure misses its limit. It rounds down.
func timesGuidance(figure, limit fitness.Figure) string {
	times := math.Floor(float64(figure/limit)*10+1e-9) / 10
	if times >= 10 {
		times = math.Floor(times)
	}
	if times <= 1 {
		return "just over etcd's guidance of " + formatTime(limit)
	}
	return fmt.Sprintf("%g times etcd's guidance of %s", times, formatTime(limit))
}

// formatTime leaves out a fraction that is zero, as that of a limit or of a bucket's edge.
func formatTime(f fitness.Figure) string {
	return strings.NewReplacer(".00 ", " ", ".0 ", " ").Replace(f.Text("s"))
}
