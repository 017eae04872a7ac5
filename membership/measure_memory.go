package membership

import (
	"slices"

	"suffrage/fitness"
)

// The memory limit asks for room for a database as large as its quota. A host with 4 GB misses it as a K3s
// server, although it runs well. So a voter with less counts as fit while its memory is safe. Its vote moves only
// to a host that is as good in all else, and not at all if it got the vote with that shortfall.

// A K3s server with etcd takes 1606 MiB and an agent 275 (docs.k3s.io/reference/resource-profiling).
// etcd alone takes little more than its database.
const k3sServerMemory = (1606 - 275) << 20

// memory returns a host's reading of its available memory.
func (a *assessment) memory(host string) fitness.Reading { return *a.reading(host, fitness.Memory) }

// memoryAsVoter is the memory that a host has available while it votes.
func (a *assessment) memoryAsVoter(host string) fitness.Figure {
	r := a.reading(host, fitness.Memory)
	available := r.Figure
	if r.Band == fitness.Unknown {
		available = recordOf(r).Recent
	}
	if a.isVoter(host) {
		return available
	}
	return max(0, available-a.serverMemory())
}

// serverMemory is how much more memory a host uses once it votes.
func (a *assessment) serverMemory() fitness.Figure {
	if a.in.Policy.Distro().Embedded {
		return k3sServerMemory
	}
	return fitness.Figure(a.largestDB)
}

// safeMemory is the least memory that a voter needs for the real database, not for its quota: room
// for a second copy, as in a defragmentation, and for the rest of the host.
func (a *assessment) safeMemory(host string) fitness.Figure {
	need := max(2*a.largestDB, 256<<20, a.hosts[host].Facts.MemoryTotal/10)
	return min(a.memory(host).Limit.Voter, fitness.Figure(need))
}

// leastMemory is the available memory below which a voter is under pressure. That is safe memory, or the
// limit if the owner has set one. Safe memory grows with the host's total, which in a container is the
// container's limit.
func (a *assessment) leastMemory(host string) fitness.Figure {
	if a.hasOwnMemoryLimit() {
		return a.memory(host).Limit.Voter
	}
	return a.safeMemory(host)
}

// hasOwnMemoryLimit reports whether the owner has set a limit for memory. Otherwise the limit of the readings follows
// etcd's quota.
func (a *assessment) hasOwnMemoryLimit() bool {
	set, usual := a.in.Policy.Limits, fitness.DefaultLimits()
	return set.StorageQuota != usual.StorageQuota || set.MemoryUsedMax != usual.MemoryUsedMax
}

// standbyMemoryLimit returns the limit that a standby has to meet. A quota above etcd's default raises it only to safe memory,
// because an owner who raises the quota must not lose the candidates by that.
func (a *assessment) standbyMemoryLimit(r *fitness.Reading) fitness.Figure {
	if a.hasOwnMemoryLimit() {
		return r.Limit.Voter
	}
	usual := a.in.Policy.Limits.For(fitness.Memory, a.hosts[r.Host].Facts.MemoryTotal).Voter
	return min(r.Limit.Voter, max(usual, a.safeMemory(r.Host)))
}

// missesOnlyLargeQuota reports whether a standby's memory is enough, if a quota has raised the limit of its reading.
func (a *assessment) missesOnlyLargeQuota(r *fitness.Reading) bool {
	if r.Signal != fitness.Memory {
		return false
	}
	limit := a.standbyMemoryLimit(r)
	return limit < r.Limit.Voter && badness(fitness.Memory, highestLevel(r).tail) >= limit
}

// acceptStandbys judges the standbys that miss the memory limit again, by their own limit.
func (a *assessment) acceptStandbys() {
	for _, host := range a.names {
		slot := &a.readingsOf(host).own[slices.Index(fitness.HostSignals[:], fitness.Memory)]
		if !isOverFor(*slot, 0) || a.isVoter(host) {
			continue
		}
		r := **slot
		if a.missesOnlyLargeQuota(&r) {
			r.Band = fitness.Under
		} else if limit := a.standbyMemoryLimit(&r); r.Figure < limit {
			r.Limit = fitness.Limit{Voter: limit, Candidate: limit}
		}
		*slot = &r
	}
}

// withDecidingLimits prepares a host's readings for a text. A voter is unfit only below its least memory, so the
// text must name that, and not the limit for new voters.
func (a *assessment) withDecidingLimits(host string, readings []fitness.Reading) []fitness.Reading {
	if !a.isVoter(host) {
		return readings
	}
	return withMemoryLimit(readings, a.leastMemory(host))
}

// withMemoryLimit changes the limit of the memory reading in a list, if the reading is below that limit too.
func withMemoryLimit(readings []fitness.Reading, limit fitness.Figure) []fitness.Reading {
	for i, r := range readings {
		if r.Signal == fitness.Memory && r.Band == fitness.Over && r.Figure < limit {
			readings[i].Limit = fitness.Limit{Voter: limit, Candidate: limit}
		}
	}
	return readings
}

// isUnderPressure reports whether a voter has had less than its least memory for a whole window. The reading
// alone cannot tell: a voter that always misses the limit has missed it for long at its first dip.
func (a *assessment) isUnderPressure(host string) bool {
	r, least := a.reading(host, fitness.Memory), a.leastMemory(host)
	lasts := least == r.Limit.Voter || r.DecidedBy == fitness.ByRecord || recordOf(r).Recent < least
	return isOverFor(r, fitness.Whole) && r.Figure < least && lasts
}

// wasShortfallAccepted reports whether a voter got its vote with less memory than the limit.
func (a *assessment) wasShortfallAccepted(voter string) bool {
	tolerates := func(op Operation) bool { return slices.Contains(op.goal().Tolerated, fitness.Memory) }
	if op := a.in.Open; op != nil && op.In == voter {
		return tolerates(*op)
	}
	for _, op := range slices.Backward(a.history) {
		switch {
		case op.In == voter && op.Outcome != Undone:
			return tolerates(op)
		case slices.Contains(op.facts().acceptedMemory, voter):
			return true
		}
	}
	return false
}

// acceptShortfalls replaces the memory readings of the voters that miss the limit. All later judgements then
// see them as fit while their memory is safe.
func (a *assessment) acceptShortfalls() {
	for _, v := range a.voters {
		r := a.memory(v)
		switch {
		case r.Band != fitness.Over || a.isUnderPressure(v):
			continue
		case r.Figure >= a.leastMemory(v):
			a.shortfalls = append(a.shortfalls, r)
			r.Band = fitness.Under
		case r.Whole(): // the pressure is new
			r.Held = fitness.WindowSize
		}
		a.readingsOf(v).own[slices.Index(fitness.HostSignals[:], fitness.Memory)] = &r
	}
}

// endsShortfall reports whether a swap only ends a shortfall of memory that is safe.
func (a *assessment) endsShortfall(m routeSwap) bool {
	return m.cured != nil && m.cured.Signal == fitness.Memory && a.memory(m.Out).Band == fitness.Under
}

// isClearlyMoreMemory reports whether a host has twice as much memory as another. A quarter more is enough if that
// meets its limit.
func (a *assessment) isClearlyMoreMemory(host string, has, than fitness.Figure) bool {
	return has >= clearFactor*than || has >= max(1.25*than, a.memory(host).Limit.Voter)
}

// toleratedShortfall returns the signal memory if a plan's new voter has less than the limit, but enough. That also
// holds if the owner chose that host.
func (a *assessment) toleratedShortfall(p Plan) []fitness.Signal {
	planned := p.Goal != nil && slices.Contains(p.Goal.Tolerated, fitness.Memory)
	if a.hosts[p.In] == nil || planned {
		return nil
	}
	if has := a.memoryAsVoter(p.In); has >= a.leastMemory(p.In) && has < a.memory(p.In).Limit.Voter {
		return []fitness.Signal{fitness.Memory}
	}
	return nil
}

// raisedQuotaClause follows a memory limit in a sentence. It is empty unless etcd's quota has raised that limit.
func (a *assessment) raisedQuotaClause(r fitness.Reading) string {
	usual := a.in.Policy.Limits.For(fitness.Memory, a.hosts[r.Host].Facts.MemoryTotal).Voter
	if a.hasOwnMemoryLimit() || r.Limit.Voter <= usual {
		return ""
	}
	return " (that is etcd's raised quota)"
}
