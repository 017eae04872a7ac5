package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// This file tells the owner about faster voters that the choice of a destination had to leave out. They may lack a
// mark, be blocked, or have records that are too short. No refusal says so while no voter is unfit.

// missedGain is a route to clearly faster voters, and what is in its way.
type missedGain struct {
	*route
	unmarked []string
	lacks    []Refusal // the first of each host, apart from its mark
}

func (g missedGain) countObstacles() int { return len(g.unmarked) + len(g.lacks) }

// noteMissedGain adds notes about voters that would be clearly faster than those to which the decision leads.
func (a *assessment) noteMissedGain(d *Decision) {
	if !a.mayHaveDestination() || d.Plan != nil && d.Plan.Goal == nil {
		return
	}
	reachable := a.writeCost(a.voters, a.voters)
	if to := cmp.Or(d.WithBest, d.Destination); to != nil {
		reachable = to.After
	}
	if g := a.findMissedGain(reachable.mean()); g != nil {
		a.describeMissedGain(d, *g)
	} else if d.Kind == Steady && d.WithBest == nil && isMuchFaster(2*localTrip, reachable.mean()) {
		d.addCautions(a.unmeasuredStandbyNotes()...)
	}
}

// findMissedGain returns the fastest voters that the pins, the witnesses, the zones and the marks "ineligible" allow.
// Of equally fast ones it takes those with the fewest obstacles. It returns nil unless they clearly beat a cost.
func (a *assessment) findMissedGain(than fitness.Figure) *missedGain {
	beats := func(p price) bool {
		p.before, p.after, p.margin, p.windows = than, p.cost.mean(), 0, fitness.RecordSize
		return p.after > 0 && p.isClearGain()
	}
	lowestPossible := a.lowestPossibleCost()
	if !beats(price{cost: WriteCost{Write: lowestPossible, Degraded: lowestPossible}}) { // this spares most fleets the search
		return nil
	}
	s := a.newEmptySearch(PlaceBest)
	s.leavers = only(a.voters, func(v string) bool { return !a.hosts[v].Mark.IsPinned() && !a.isWitness(v) })
	s.pool = s.shortlist(a.possibleCandidates(), func(in, out string) bool { return true })
	var routes []*route
	lowest := fitness.Inf
	for n := 1; n <= min(len(s.leavers), len(s.pool)); n++ {
		for _, outs := range subsets(s.leavers, n) {
			for _, ins := range subsets(s.pool, n) {
				if r := s.outlineRoute(outs, ins); beats(r.price) && s.keepsZoneTolerance(r) {
					routes, lowest = append(routes, r), min(lowest, r.cost.mean())
				}
			}
		}
	}
	if routes == nil {
		return nil
	}
	fastest := only(routes, func(r *route) bool { return r.cost.mean()-lowest <= max(noise, lowest/5) })
	return new(slices.MinFunc(each(fastest, s.findObstacles), func(x, y missedGain) int { return x.countObstacles() - y.countObstacles() }))
}

// possibleCandidates returns the hosts without a member that are eligible or have no mark, sorted.
func (a *assessment) possibleCandidates() []string {
	return only(a.names, func(h string) bool { return a.mayBecomeEligible(h) && !a.listed[h] })
}

// lowestPossibleCost returns the expected cost if all voters had the fleet's fastest disk and fastest link.
func (a *assessment) lowestPossibleCost() fitness.Figure {
	fsync, trip := fitness.Inf, fitness.Inf
	for i := range a.in.Readings {
		switch r := &a.in.Readings[i]; r.Signal {
		case fitness.WALFsync:
			fsync = min(fsync, expectedTime(r))
		case fitness.RTT:
			trip = min(trip, expectedTime(r))
		}
	}
	fastest := fitness.Delays{Fsync: func(string) fitness.Figure { return fsync }, Trip: func(_, _ string) fitness.Figure { return trip }}
	return fastest.MeanWrite(a.voters, a.voters[0], 0)
}

// findObstacles returns what would keep the hosts of a route from swapping if their records were long enough.
func (s *search) findObstacles(r *route) missedGain {
	g, proven := missedGain{route: r}, *r
	proven.isGain = true
	for _, host := range slices.Sorted(slices.Values(slices.Concat(r.outs, r.ins))) {
		if !s.hosts[host].Mark.IsManaged() {
			g.unmarked = append(g.unmarked, host)
		}
		if s.isVoter(host) {
			if stays := s.checkMayLoseVote(host); stays != nil && stays.Code != UnmanagedVoter {
				g.lacks = append(g.lacks, *stays)
			}
		} else if lack := s.checkNeedsExceptFitness(host, vacancy{out: r.outs[0]}); lack != nil {
			g.lacks = append(g.lacks, cannotGetVote(host, *lack))
		} else if swaps, lack := s.findWorthwhileSwaps(&proven, host); swaps == nil {
			g.lacks = append(g.lacks, cannotGetVote(host, *lack))
		}
	}
	if g.lacks == nil {
		g.lacks = s.findHarmAtEnd(r)
	}
	return g
}

// describeMissedGain adds a gain and its obstacles to a decision. It leaves out those that a refusal names.
func (a *assessment) describeMissedGain(d *Decision, g missedGain) {
	manyUnfit := lists.Find(d.Refusals, func(r Refusal) bool { return r.Code == ManyUnfit })
	to := a.newDestination(a.voters, g.voters, nil)
	gain, wait := to.Gain(), a.timeUntilProven(g.route)
	// While a voter's trouble is new, short records exaggerate it.
	if gain == "" || !g.isGain && (wait == 0 || d.Kind != Steady && manyUnfit == nil) {
		return
	}
	faster, withMarks := advice.Textf("%s would be faster voters: %s", strings.Join(g.voters, " "), gain), "with marks"
	if a.in.Policy.Placement != PlaceBest && slices.ContainsFunc(g.outs, func(v string) bool { return len(a.troubles[v]) == 0 }) {
		faster, withMarks = advice.Textf("with --placement best, %s", faster), withMarks+" and --placement best"
	}
	marks := advice.Run("suffrage host eligible %s", g.unmarked)
	if lacksOnlyMarks := g.lacks == nil && g.unmarked != nil; lacksOnlyMarks && to.Gathered != nil && !d.hasNote(VotesGather) {
		d.addCautions(to.warnGathering(withMarks + ", "))
	}
	d.OutOfReach = to
	switch {
	case g.lacks != nil:
		d.addCautions(wholeCaution(GainBlocked, faster))
		for _, lack := range g.lacks {
			if !d.hasRefusal(lack) {
				d.addCautions(Caution{Code: GainBlocked, Topic: lack.Topic, Subject: lack.Subject, Summary: lack.Summary,
					Next: lack.NextStep(), Text: advice.Textf("%s → %s", lack.Detail, lack.NextStep())})
			}
		}
		if g.unmarked != nil {
			d.addCautions(wholeCaution(MarksMissing, advice.Textf("that gain also needs marks → %s", marks)))
		}
	case g.unmarked != nil && manyUnfit != nil: // its own advice is to repair the network
		manyUnfit.SetNext(advice.Textf("%s, %s: %s", withMarks, gain, marks))
	case g.unmarked != nil:
		d.addCautions(wholeCaution(MarksMissing, advice.Textf("%s, %s: %s", withMarks, gain, marks)))
	case !g.isGain:
		d.addCautions(wholeCaution(RecordsShort, faster))
	}
	if !g.isGain {
		summary := "the records are too short to rely on that gain; they need about " + text.EstimateInWords(wait) + " more"
		d.addCautions(newCaution(RecordsShort, "", summary, ""))
	}
}

// timeUntilProven returns how much longer the records must be until a route counts as a gain. It returns 0 if waiting
// does not help: older agents keep no record.
func (a *assessment) timeUntilProven(r *route) time.Duration {
	needed := fitness.FewWindows
	if !r.isClearGain() {
		recorded := func(h string) bool { return a.recordLength(h) > 0 }
		if needed = fitness.DayWindows; !every(slices.Concat(r.voters, r.outs), recorded) {
			return 0
		}
	}
	return time.Duration(max(0, needed-r.windows)) * a.in.Policy.Window()
}

// unmeasuredStandbyNotes say which standbys have not filled their first window, so that nobody knows what they would gain.
func (a *assessment) unmeasuredStandbyNotes() []Caution {
	fewest := fitness.WindowSize
	unmeasured := only(a.possibleCandidates(), func(h string) bool {
		r := a.reading(h, fitness.WALFsync)
		if r.Count == 0 || r.Count >= fitness.WindowSize || r.Record != nil || r.HasBrokenProbe() || !a.hosts[h].Reachable {
			return false
		}
		fewest = min(fewest, r.Count)
		return true
	})
	if len(unmeasured) == 0 {
		return nil
	}
	who := text.Count(len(unmeasured), "standby")
	if len(unmeasured) <= fitness.MaxVoters {
		who = text.JoinNames(unmeasured)
	}
	summary := fmt.Sprintf("the records are too short to tell whether %s would make writes faster; they need about %s more",
		who, a.in.Policy.formatSampleTime(fitness.FewWindows*fitness.WindowSize-fewest))
	return []Caution{newCaution(RecordsShort, "", summary, "")}
}
