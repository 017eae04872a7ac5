package membership

import (
	"cmp"
	"slices"

	"suffrage/fitness"
)

// A time is clearly better if it is half as long and 3 ms shorter. The p99 of identical disks differ
// by less than the factor, and hosts on one switch by less than the 3 ms.
const (
	clearFactor = 2
	clearGain   = fitness.Figure(0.003)
)

func clearlyBetter(x, than fitness.Figure) bool { return clearFactor*x <= than && than-x >= clearGain }

// noise is the difference of two times, in seconds, that means nothing.
const noise = 0.001

// slower reports whether a time is longer than another by more than noise, and by 5 %.
func slower(x, than fitness.Figure) bool { return x > 1.05*than && x > than+noise }

// relieves reports whether a candidate's p99 is clearly better than that of a voter in trouble. Either
// the whole record shows it, or the trouble has lasted twice as long as any of the candidate's. So
// equal hosts that are slow in turns keep their roles.
func relieves(trouble, voter, candidate *fitness.Reading) bool {
	bad, was, is := recordOf(trouble), recordOf(voter), recordOf(candidate)
	better := func(x, than fitness.Figure) bool { return clearlyBetter(x, than) && shortfall(voter, than) > 0 }
	switch {
	case is.Windows == 0:
		return false
	case bad.Often() && better(is.Tail, was.Tail):
		return true
	case trouble.Record != nil && trouble.Lost > 0 && bad.Streak < fitness.FewWindows:
		return false // it may be a single outage, whose start and end spoil two windows
	case is.Often() && !is.Repeated(): // it was repaired
		is.Tail = is.Recent
	}
	return bad.Streak >= max(1, 2*is.Longest) && better(is.Tail, was.Recent)
}

// A K3s server with etcd takes 1606 MiB and an agent 275 (docs.k3s.io/reference/resource-profiling).
// etcd alone takes little more than its database.
const k3sServerMemory = (1606 - 275) << 20

// memoryAsVoter is the memory that a host has available while it votes.
func (a *assessment) memoryAsVoter(host string) fitness.Figure {
	r := a.reading(host, fitness.Memory)
	available := r.Figure
	if r.Band == fitness.Unknown {
		available = recordOf(r).Recent
	}
	switch {
	case a.isVoter(host):
		return available
	case a.in.Policy.Distro().Embedded:
		return max(0, available-k3sServerMemory)
	}
	return max(0, available-fitness.Figure(a.database))
}

// safeMemory is the least memory that a voter needs for the real database, not for its quota: room
// for a second copy, as in a defragmentation, and for the rest of the host.
func (a *assessment) safeMemory(host string) fitness.Figure {
	need := max(2*a.database, 256<<20, a.hosts[host].Facts.MemoryTotal/10)
	return min(a.memory(host).Limit.Voter, fitness.Figure(need))
}

// endangers reports whether a voter's trouble may stop its etcd, or cause elections.
func (a *assessment) endangers(trouble *fitness.Reading) bool {
	switch trouble.Signal {
	case fitness.Stability:
		return true
	case fitness.Memory:
		return cmp.Or(trouble.Least, trouble.Figure) < a.safeMemory(trouble.Host)
	}
	return trouble.Signal == fitness.WALFsync && (trouble.P50 >= heartbeat || recordOf(trouble).Recent >= a.electionTimeout())
}

// heartbeat is etcd's default interval, in seconds. A disk on which most fsyncs take longer is failing:
// the slowest measured one that works needs 45 ms.
const heartbeat = 0.1

func (a *assessment) electionTimeout() fitness.Figure {
	return fitness.Figure(a.in.Policy.Limits.ElectionTimeout.Seconds())
}

// mayFail reports whether a voter's disk or memory endangers it.
func (a *assessment) mayFail(voter string) bool {
	return slices.ContainsFunc(a.troubles[voter], func(t fitness.Reading) bool { return t.Signal != fitness.Stability && a.endangers(&t) })
}

// cures reports whether a host is clearly better than a voter in the signal of that voter's trouble.
// For round trips it is enough that it is better towards one of the given hosts.
func (a *assessment) cures(trouble *fitness.Reading, host string, towards []string) bool {
	switch trouble.Signal {
	case fitness.Stability:
		rarer := clearFactor*len(a.absences(host)) <= len(a.absences(trouble.Host)) || a.longAbsences(host) < a.longAbsences(trouble.Host)
		return a.reading(host, fitness.Stability).Band != fitness.Over && (trouble.DecidedBy != fitness.ByRecord || rarer)
	case fitness.Memory: // a quarter more is enough if that meets the limit
		has := a.memoryAsVoter(host)
		return has >= clearFactor*trouble.Figure || has >= max(1.25*trouble.Figure, a.memory(host).Limit.Voter)
	}
	better := func(was, is *fitness.Reading) bool { return likelyShortfall(is) == 0 && relieves(trouble, was, is) }
	if trouble.Signal != fitness.RTT {
		return better(trouble, a.reading(host, trouble.Signal))
	}
	return slices.ContainsFunc(towards, func(v string) bool {
		return v != trouble.Host && v != host && a.measured(host, v) && better(a.pair(trouble.Host, v), a.pair(host, v))
	})
}
