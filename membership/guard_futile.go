package membership

import (
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// This file stops automatic swaps that do not help. For round trips, the fleet's worst one tells that. For disks and
// memory, a setback tells it, and only of standbys that look alike. The choice of a destination leaves those out, so that
// a better host still gets its vote.

// futileSwaps automatic swaps within futileTime that did not lower the worst p99 stop further ones,
// because something else is slow.
const (
	futileSwaps = 2
	futileTime  = 24 * time.Hour
)

// guardFutile refuses a swap that is like earlier ones which did not help.
func guardFutile(a *assessment, _ change) []Refusal {
	if q := a.in.Request; q != nil {
		if r := a.checkSetbacks(q.Out, []string{q.In}, nil); r != nil {
			return []Refusal{*r}
		}
	}
	return a.checkRoundTripsFell()
}

// checkRoundTripsFell counts only automatic swaps that should have lowered the worst round trip. A swap after which slow
// voters remain cannot.
func (a *assessment) checkRoundTripsFell() []Refusal {
	step := a.in.Policy.Limits.For(fitness.RTT, 0).Candidate / 10 // less is noise, as in the ranking
	n := count(a.in.Operations, func(op Operation) bool {
		counts := op.Outcome == Completed && op.By == ByController && a.in.Now.Sub(op.Ended) < futileTime &&
			slices.ContainsFunc(op.Figures, func(d Datum) bool { return d.Name == string(fitness.RTT) })
		if g := op.goal(); g.Gain || g.Partial {
			return false
		}
		return counts && op.WorstBefore != nil && op.WorstAfter != nil && *op.WorstAfter > *op.WorstBefore-step
	})
	if n < futileSwaps {
		return nil
	}
	return []Refusal{owner(Futile, "",
		fmt.Sprintf("%d swaps within a day did not lower the worst round trip, so something else is slow", n),
		advice.Textf("find out what is slow: %s%s",
			advice.Run("suffrage operations list"), a.in.swapClause("; to swap anyway", "OUT", "IN"))).
		withFigure("futile_swaps", int64(n), futileSwaps, "1")}
}

// findFutileRepair returns the setback by which a swap would end none of its voter's troubles, or nil.
func (a *assessment) findFutileRepair(x Exchange) (b *setback) {
	for _, t := range slices.Backward(a.troubles[x.Out]) {
		if b = a.findRepeatedSetback(x, t.Signal); b == nil {
			return nil
		}
	}
	return b
}

// checkSetbacks refuses to replace a voter if some of these standbys would repeat a setback. ready are the standbys that could
// take the vote, the best first.
func (a *assessment) checkSetbacks(out string, standbys []string, ready []standing) *Refusal {
	isFutile := func(in string) bool { return a.findFutileRepair(Exchange{out, in}) != nil }
	alike := only(standbys, isFutile)
	if len(alike) == 0 {
		return nil
	}

	b := a.findFutileRepair(Exchange{out, alike[0]})
	who := text.Count(len(alike), "standby")
	if len(alike) <= fitness.MaxVoters {
		who = text.JoinNames(alike)
	}
	detail := fmt.Sprintf("%s; as a standby %s looked as good as %s", b, b.op.In, who)

	in := "IN"
	if first := lists.Find(ready, func(s standing) bool { return isFutile(s.Host) }); first != nil {
		in = first.Host
	}
	r := owner(Futile, "", detail, advice.Textf("%s; or add a better host: %s%s",
		a.describeVoterRepair(out), advice.Sudo("suffrage host invite"), a.in.swapClause("; to swap anyway", out, in)))
	r.Figures = figuresOf(a.violations(out))
	return &r
}

// String says what happened to the new voter.
func (b setback) String() string {
	trouble := "disk became slow"
	if b.signal != fitness.WALFsync {
		trouble = subjectOf(b.signal) + " became short"
	}
	return fmt.Sprintf("the swap %s did not help, because %s's %s with the vote", Exchange{b.op.Out, b.op.In}, b.op.In, trouble)
}
