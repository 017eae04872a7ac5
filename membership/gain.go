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

// earlyFactor replaces clearFactor for a gain within the limits until the records span a day. The
// mean round trip of one measured Wi-Fi changes up to eightfold between hours.
const earlyFactor = 10

func clearlyBetter(x, than fitness.Figure) bool { return clearFactor*x <= than && than-x >= clearGain }

// noise is the difference of two times, in seconds, that means nothing.
const noise = 0.001

// slower reports whether a time is longer than another by more than noise, and by 5 %.
func slower(x, than fitness.Figure) bool { return x > 1.05*than && x > than+noise }

// gains reports whether a candidate's link or disk is clearly and lastingly faster than a voter's. If
// the gain was proven before, it only has to hold.
func gains(voter, candidate *fitness.Reading, proven bool) bool {
	windows := min(recordOf(voter).Windows, recordOf(candidate).Windows)
	was, is := typical(voter), typical(candidate)
	return windows >= fitness.FewWindows && clearlyBetter(is, was) && (proven || windows >= fitness.DayWindows || earlyFactor*is <= was)
}

// localTrip is the longest mean round trip of a wired local network, in seconds, also on busy hosts.
const localTrip = 0.005

// unproven reports whether a link may be much slower at other hours: it is not local, and its record
// is shorter than a day.
func unproven(link fitness.Record) bool {
	return link.Windows < fitness.DayWindows && link.Typical > localTrip
}

// unsteady reports whether a link is not local, and misses its limit in over 5 % of its windows. A sound
// cable does in 1 %. The typical time leaves out the worst windows, so it flatters such a link.
func unsteady(link fitness.Record) bool {
	return 20*link.Over > link.Windows && link.Typical > localTrip
}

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
	return trouble.Signal == fitness.WALFsync && (trouble.P50 >= heartbeat || a.stalls(trouble))
}

// stalls reports whether a disk's p99 reaches the election timeout.
func (a *assessment) stalls(fsync *fitness.Reading) bool {
	return recordOf(fsync).Recent >= a.electionTimeout()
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
// Round trips are compared towards the given hosts.
func (a *assessment) cures(trouble *fitness.Reading, host string, towards []string) bool {
	switch trouble.Signal {
	case fitness.Stability:
		return a.reading(host, fitness.Stability).Band != fitness.Over &&
			(trouble.DecidedBy != fitness.ByRecord || clearFactor*len(a.absences(host)) <= len(a.absences(trouble.Host)))
	case fitness.Memory: // a quarter more is enough if that meets the limit
		has := a.memoryAsVoter(host)
		return has >= clearFactor*trouble.Figure || has >= max(1.25*trouble.Figure, a.memory(host).Limit.Voter)
	}
	return a.anyReadings(trouble.Signal, trouble.Host, host, towards, func(was, is *fitness.Reading) bool {
		return likelyShortfall(is) == 0 && relieves(trouble, was, is)
	})
}

// anyReadings reports whether a test holds for two hosts' readings of a signal. For round trips it is
// enough that it holds towards one of the given hosts.
func (a *assessment) anyReadings(s fitness.Signal, x, y string, towards []string, test func(x, y *fitness.Reading) bool) bool {
	if s != fitness.RTT {
		return test(a.reading(x, s), a.reading(y, s))
	}
	return slices.ContainsFunc(towards, func(v string) bool {
		return v != x && v != y && a.measured(y, v) && test(a.pair(x, v), a.pair(y, v))
	})
}

// cost is what writes take with these voters and the best of the given leaders. It is the zero value
// if a part is unknown.
func (a *assessment) cost(voters, leaders []string) (c WriteCost) {
	fsync := func(v string) fitness.Figure { return expected(a.reading(v, fitness.WALFsync)) }
	trip := func(x, y string) fitness.Figure { return expected(a.pair(x, y)) }
	c = WriteCost{fitness.Inf, fitness.Inf}
	for _, leader := range leaders {
		if len(leaders) == 1 || !a.witness(leader) {
			c.Write = min(c.Write, fitness.MeanWrite(voters, leader, 0, fsync, trip))
			c.Degraded = min(c.Degraded, fitness.MeanWrite(voters, leader, Tolerance(len(voters), len(voters)), fsync, trip))
		}
	}
	if c.Degraded == fitness.Inf {
		return WriteCost{}
	}
	return c
}

// clearlyBelow reports whether writes are clearly faster than with other voters.
func (c WriteCost) clearlyBelow(o WriteCost) bool {
	return c != WriteCost{} && (clearlyBetter(c.Write, o.Write) || clearlyBetter(c.Degraded, o.Degraded))
}

// above reports whether writes are slower than with other voters, or clearly slower after a failure.
// Records of less than a day may show the other voters at their worst, so then every millisecond counts.
func (c WriteCost) above(o WriteCost, windows int) bool {
	early := windows < fitness.DayWindows && c.Write > o.Write+noise
	return o != WriteCost{} && (early || slower(c.Write, o.Write) || clearlyBetter(o.Degraded, c.Degraded))
}
