package incidentlog

import (
	"cmp"
	"slices"
	"time"

	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/incident"
)

const (
	// returnTime is the longest calm within one incident.
	returnTime = 10 * time.Minute
	// exitReach is how far from a trouble an exit may be, and still belong to it.
	exitReach = 45 * time.Second
	// exitWait is how long an exit waits for its cause. The agent sees a lost quorum only after K3s has started again.
	exitWait = 2 * time.Minute
	// ongoingTime is how long after its last sign an incident is ongoing.
	ongoingTime = 10 * time.Second
)

// history merges what the agent sees into incidents. It uses no clock.
type history struct {
	since, dropped time.Time
	incidents      []Incident
	exits          []exit
}

// exit waits for a trouble that explains it. Without one, it becomes an incident of its own.
type exit struct {
	Incident
	// mayJoin are the causes that could explain it, the likeliest first.
	mayJoin []cause.Cause
}

// add begins an incident, or continues the one with the same cause.
func (h *history) add(seen Incident) {
	seen = seen.clean()
	i := slices.IndexFunc(h.incidents, func(old Incident) bool { return old.Cause == seen.Cause && old.isWithin(returnTime, seen) })
	if i >= 0 {
		h.incidents[i].absorb(seen)
		return
	}

	h.incidents = append(h.incidents, seen)
	if len(h.incidents) > maxIncidents {
		h.dropOne(seen.To)
	}
}

// settle gives the exits their causes, if they have waited long enough.
func (h *history) settle(now time.Time) {
	for len(h.exits) > 0 && now.Sub(h.exits[0].To).Abs() >= exitWait {
		h.settleOldest()
	}
}

func (h *history) settleOldest() {
	e := h.exits[0]
	h.exits = h.exits[1:]

	for _, c := range e.mayJoin {
		i := slices.IndexFunc(h.incidents, func(old Incident) bool { return old.Cause == c && old.isWithin(exitReach, e.Incident) })
		if i >= 0 {
			h.incidents[i].absorb(e.clean())
			return
		}
	}
	h.add(e.Incident)
}

// record returns the present state. It settles the exits by what is known so far, but only in the result.
func (h history) record(now time.Time) Record {
	h.incidents = slices.Clone(h.incidents)
	for len(h.exits) > 0 {
		h.settleOldest()
	}

	var r Record
	oldest := now.Add(-incident.Period)
	if h.since.After(oldest) {
		r.Since = h.since
	}
	if h.dropped.After(oldest) {
		r.Dropped = h.dropped
	}

	for _, i := range h.incidents {
		if i.To.After(oldest) {
			i.Ongoing = i.To.After(i.From) && now.Sub(i.To).Abs() < ongoingTime
			r.List = append(r.List, i)
		}
	}
	return r.Clean()
}

// dropOne makes room. If no incident has expired, it drops the oldest of the most frequent cause.
// So a link that flaps all day does not push out the one crash.
func (h *history) dropOne(now time.Time) {
	counts := map[cause.Cause]int{}
	for _, i := range h.incidents {
		counts[i.Cause]++
	}

	rank := func(i Incident) int {
		if now.Sub(i.To) >= incident.Period {
			return len(h.incidents) + 1
		}
		return counts[i.Cause]
	}

	worst := 0
	for n, i := range h.incidents {
		if cmp.Or(rank(i)-rank(h.incidents[worst]), h.incidents[worst].To.Compare(i.To)) > 0 {
			worst = n
		}
	}

	h.dropped = later(h.dropped, h.incidents[worst].To)
	h.incidents = slices.Delete(h.incidents, worst, worst+1)
}

// isWithin reports whether at most a gap lies between two incidents.
func (i Incident) isWithin(gap time.Duration, other Incident) bool {
	return other.From.Sub(i.To) <= gap && i.From.Sub(other.To) <= gap
}

// absorb widens an incident by another, and keeps the worse evidence.
func (i *Incident) absorb(other Incident) {
	i.From, i.To = earlier(i.From, other.From), later(i.To, other.To)
	isWorse := i.Evidence == "" || other.severity > i.severity
	if other.Evidence != "" && isWorse {
		i.Summary, i.Evidence, i.severity = other.Summary, other.Evidence, other.severity
	}

	if i.Exits == nil || other.Exits == nil {
		i.Exits = cmp.Or(i.Exits, other.Exits)
		return
	}

	// Copies of the incident share the old value.
	old, added := i.Exits, other.Exits
	said := old
	if added.Error+added.Quote != "" {
		said = added
	}
	i.Exits = &Exits{Program: added.Program, Count: old.Count + added.Count, Error: said.Error, Quote: said.Quote,
		First: earlier(old.First, added.First), Last: later(old.Last, added.Last)}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
