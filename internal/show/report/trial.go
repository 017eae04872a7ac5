package report

import (
	"cmp"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/timeline"
)

// trial sums up what mode active would have done with the present voters. It begins anew when the voters
// change, because a move that would have helped earlier voters is no reason to switch.
type trial struct {
	last             *timeline.Moment // the newest one with a mode and voters
	changed          time.Time        // when the voters last changed, or zero
	recorded, judged time.Duration
	triedLimits      bool // that placement is known to have been set
	options          map[membership.Placement]*option
	plans            spans[Move] // those that lead to no destination
	leaders          leaders
	slow             slowServers
}

// option sums up the times in which one placement had better voters.
type option struct {
	betterTime Span
	wasBetter  bool // in the known time before
	ways       destinations
	// afterLeaderMove is what a write would cost after a leader move alone.
	before, after, afterLeaderMove writeCosts
	refusals                       spans[membership.Code]
	wasPursued                     bool // the placement was set in mode active, so its swaps were real
}

// writeCosts sums up what a write costs with one set of voters.
type writeCosts struct {
	write, degraded weights
	slowest         serverWrites
}

func (c *writeCosts) add(cost membership.WriteCost, lasted time.Duration) {
	c.write.add(cost.Write, lasted)
	c.degraded.add(cost.Degraded, lasted)
	c.slowest.add(cost.Slowest, lasted)
}

// setMedians replaces the figures of a cost with their medians.
func (c *writeCosts) setMedians(cost *membership.WriteCost) {
	cost.Write, cost.Degraded, cost.Slowest = c.write.at(0.5), c.degraded.at(0.5), c.slowest.median(cost.Slowest.Host)
}

// placements are those of options, the most eager first. The empty one is whichever was set under an older controller.
var placements = []membership.Placement{membership.PlaceBest, membership.PlaceByLimits, ""}

// placementSet is empty if the outlook does not tell.
func placementSet(o timeline.Outlook) membership.Placement {
	if o.WithBest != nil {
		return membership.PlaceByLimits
	}
	return o.Placement
}

// destinationUnder is where a placement would have led at that moment, or nil. Under "best" it is also nil
// if "limits" was set and led as far.
func destinationUnder(p membership.Placement, o timeline.Outlook) *membership.Destination {
	switch p {
	case placementSet(o):
		return o.Destination
	case membership.PlaceBest:
		return o.WithBest
	}
	return nil
}

func (t *trial) hold(m *timeline.Moment, from, to time.Time, after bool) {
	if len(m.Voters) == 0 || !slices.Contains(membership.Modes, m.Mode) { // etcd could not be read
		return
	}
	if t.last == nil || !slices.Equal(t.last.Voters, m.Voters) {
		fresh := trial{options: map[membership.Placement]*option{}}
		for _, p := range placements {
			fresh.options[p] = &option{}
		}
		if t.last != nil {
			fresh.changed = from
		}
		*t = fresh
	}
	t.last = m
	t.triedLimits = t.triedLimits || placementSet(m.Outlook) == membership.PlaceByLimits
	t.recorded += to.Sub(from)
	if isMeasured(m) && !lacksMarks(m) {
		t.judged += to.Sub(from)
	}
	for p, o := range t.options {
		o.hold(m, destinationUnder(p, m.Outlook), from, to, after)
	}
	var plans []Move
	if m.Outlook.Destination == nil {
		plans = moves(m)
	}
	t.plans.hold(plans, from, to, after)
	t.leaders.hold(m, from, to, after)
	t.slow.hold(m, from, to, after)
}

func (o *option) hold(m *timeline.Moment, d *membership.Destination, from, to time.Time, after bool) {
	// A swap that cleans up still names its destination, although those voters vote.
	if d != nil && slices.Equal(d.Voters, m.Voters) {
		d = nil
	}

	var refusals []membership.Code
	if d != nil {
		o.betterTime.hold(from, to, !o.wasBetter, after && o.wasBetter)
		if d.Before.Write > 0 && d.After.Write > 0 {
			o.before.add(d.Before, to.Sub(from))
			o.after.add(d.After, to.Sub(from))
			o.afterLeaderMove.add(cmp.Or(d.AfterLeaderMove, d.Before), to.Sub(from))
		}
		if d == m.Outlook.Destination { // the refusals are not about another placement
			o.wasPursued = m.Mode == membership.Active
			for _, r := range m.Refusals {
				refusals = append(refusals, r.Code)
			}
		}
	}
	o.wasBetter = d != nil
	o.ways.hold(m, d, from, to, after)
	o.refusals.hold(refusals, from, to, after)
}

// isMeasured reports whether every voter has a verdict.
func isMeasured(m *timeline.Moment) bool {
	return !slices.ContainsFunc(m.Voters, func(voter string) bool {
		return !slices.ContainsFunc(m.Hosts, func(h timeline.MomentHost) bool { return h.Host == voter && h.Status != fitness.StatusUnknown })
	})
}

// unmarked are the hosts that nobody has marked. It is empty without a standby, because then no mark lets a vote move.
func unmarked(m *timeline.Moment) (hosts []string) {
	for _, h := range m.Hosts {
		if h.Mark == (membership.Mark{}).Word() && len(m.Hosts) > len(m.Voters) {
			hosts = append(hosts, h.Host)
		}
	}
	return hosts
}

// lacksMarks reports whether a voter is unmarked, or all standbys are. Then a steady decision proves little.
func lacksMarks(m *timeline.Moment) bool {
	hosts := unmarked(m)
	return slices.ContainsFunc(hosts, func(h string) bool { return slices.Contains(m.Voters, h) }) || len(hosts) > 0 && len(hosts) == len(m.Hosts)-len(m.Voters)
}
