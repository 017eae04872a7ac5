package membership

import (
	"slices"

	"suffrage/fitness"
)

// findSharedSignals returns the signals of disk and memory whose limit a voter misses while all other hosts are
// about as bad. It adds the round trips if all links have slow spells.
func (a *assessment) findSharedSignals() (shared []fitness.Signal) {
	for _, s := range fitness.HostSignals {
		troubled := a.voterReadingsOverLimit(s)
		common := func(t *fitness.Reading) bool {
			return !a.isDangerous(t) && every(a.names, func(h string) bool { return a.sharesTrouble(h, t) || a.isNoAlternative(h, s) })
		}
		if len(troubled) > 0 && len(a.names) > 1 && every(troubled, common) {
			shared = append(shared, s)
		}
	}
	if a.doAllLinksSpike() {
		shared = append(shared, fitness.RTT)
	}
	return shared
}

// voterReadingsOverLimit returns the voters' readings of a host signal that are over the limit.
func (a *assessment) voterReadingsOverLimit(s fitness.Signal) []*fitness.Reading {
	readings := each(a.voters, func(v string) *fitness.Reading { return a.reading(v, s) })
	return only(readings, func(r *fitness.Reading) bool { return isOverFor(r, 0) })
}

// doAllLinksSpike reports whether a voter's link is over its limit, and that is usual for all links, as on
// Starlink. Links that are slow most of the time have a cause to repair, so guardCommonCause reports them.
func (a *assessment) doAllLinksSpike() bool {
	isLink := func(r fitness.Reading) bool { return r.Signal == fitness.RTT }
	troubled := func(v string) bool { return slices.ContainsFunc(a.troubles[v], isLink) }
	standsOut := func(r fitness.Reading) bool {
		rec := r.Record
		if !isLink(r) || a.isRuledOut(r.Host) || a.isRuledOut(r.Peer) {
			return false
		}
		return rec == nil || limitsMissed(&r, rec.Tail) == 0 || max(rec.Typical, r.P50) > r.Limit.Voter || isCutOff(&r)
	}
	return a.route == nil && slices.ContainsFunc(a.voters, troubled) && !slices.ContainsFunc(a.in.Readings, standsOut)
}

// isRuledOut reports whether a host has no member, and its owner has marked it ineligible.
func (a *assessment) isRuledOut(host string) bool {
	return a.hosts[host] != nil && !a.listed[host] && !a.mayBecomeEligible(host)
}

// isNoAlternative reports whether no vote would move to a host even if it meets a limit. That is a host that is ruled out.
// Under "best" it is also a host which lost its vote to the present voters. For memory, which is safe below the limit
// too, it is another voter, as long as there are standbys to compare with.
func (a *assessment) isNoAlternative(host string, s fitness.Signal) bool {
	if a.isRuledOut(host) {
		return true
	}
	if a.route != nil {
		return false
	}
	if a.isVoter(host) {
		return s == fitness.Memory && len(a.candidates()) > 0
	}
	replaced := func(op Operation) bool { return op.Out == host && op.Outcome == Completed && op.goal().Best }
	return a.in.Policy.Placement == PlaceBest && slices.ContainsFunc(a.history, replaced)
}

// sharesTrouble reports whether a host misses the limit of a voter's trouble too, in a tenth of its
// windows or more, and is not clearly better.
func (a *assessment) sharesTrouble(host string, trouble *fitness.Reading) bool {
	r := a.reading(host, trouble.Signal)
	rec := recordOf(r)
	switch {
	case rec.Windows == 0: // nobody knows; that matters if it may vote
		return !a.isVoter(host) && !a.hosts[host].Mark.IsEligible()
	case a.wouldCure(trouble, host, nil), trouble.Whole() && isSeveralTimesWorse(trouble, r):
		return false
	case !isOverFor(r, fitness.Whole) && a.findRepeatedSetback(Exchange{trouble.Host, host}, trouble.Signal) != nil:
		return false // only its record has the trouble, from a vote that it has lost
	case trouble.Signal == fitness.Memory:
		return a.memoryAsVoter(host) < r.Limit.Voter
	}
	missesToo := isOverFor(r, fitness.Whole) || rec.Over >= 2 && 10*rec.Over >= rec.Windows
	return missesToo && !isMuchFaster(expectedTime(r), expectedTime(trouble))
}

// hasOnlySharedTrouble reports whether a voter has trouble, and all hosts share all of it.
func (a *assessment) hasOnlySharedTrouble(voter string) bool {
	t := a.troubles[voter]
	return len(t) > 0 && every(t, func(r fitness.Reading) bool { return slices.Contains(a.shared, r.Signal) })
}
