package membership

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// A disk that loses writes in a power cut has the fastest fsyncs, so the ranking would prefer it. This file keeps
// automatic votes from such hosts.

// needDurableDisk keeps an automatic vote from a host whose datastore a power cut would erase. Its fsync looks
// perfect. A fleet whose voters all keep their data in memory has nothing to lose by it.
func needDurableDisk(a *assessment, h *Host, _ vacancy) *Refusal {
	if !h.Facts.DiskInMemory || a.isRequested(h.Name) {
		return nil
	}
	known := only(a.voters, func(v string) bool { return a.hosts[v].Facts.Disk != "" })
	if len(known) > 0 && !slices.ContainsFunc(known, func(v string) bool { return !a.hosts[v].Facts.DiskInMemory }) {
		return nil
	}
	return new(owner(NotQualified, "", "its datastore would be in memory, where a power cut erases it",
		advice.Textf("put it on a disk; to see the folder: %s", advice.Run("suffrage explain %s", h.Name))))
}

// shortestRealFsync is in seconds. Only a few disks with a protected cache confirm a write sooner.
const shortestRealFsync = 50e-6

// needRealFsync keeps an automatic swap from choosing a host whose disk may ignore fsync. Only the owner knows whether
// its cache is protected.
//
// A fleet grows only on the owner's request, which cannot name a host. A refusal could then leave it with two voters, so
// the ranking puts such a host last instead.
func needRealFsync(a *assessment, h *Host, place vacancy) *Refusal {
	if !a.risksWrites(h.Name) || a.isRequested(h.Name) || len(a.voters) < a.in.Policy.Target {
		return nil
	}
	return new(owner(NotQualified, "", "its fsyncs take "+a.describeFsync(h.Name)+", so a cache may lose its writes in a power cut",
		advice.Textf("turn off the cache that ignores fsync on %s (docs/7-background/fitness.md#a-disk-that-ignores-fsync)%s", h.Name,
			a.in.swapClause("; or, if that cache survives a power cut", cmp.Or(place.out, "OUT"), h.Name))))
}

// risksWrites reports whether a host's disk may ignore fsync. If a quorum has such disks already, one more adds no risk. The
// voters get a margin, because etcd's load makes the same disk slower.
func (a *assessment) risksWrites(host string) bool {
	isAsFast := func(voter string) bool { return a.hasFsyncBelow(voter, severalTimes*shortestRealFsync) }
	return a.hasFsyncBelow(host, shortestRealFsync) && count(a.voters, isAsFast) < Quorum(len(a.voters))
}

func (a *assessment) creditedFsync(host string) fitness.Figure {
	return max(a.expectedFsync(host), fastestCreditedFsync)
}

// isTooFastGuest reports whether a guest's fsyncs are several times faster than those of most voters. Its machine may
// confirm them from a cache.
func (a *assessment) isTooFastGuest(host string) bool {
	if h := a.hosts[host]; h == nil || !h.isGuest() {
		return false
	}
	own := a.usualFsync(host)
	isMuchSlower := func(voter string) bool {
		theirs := a.usualFsync(voter)
		return theirs < fitness.Inf && theirs >= severalTimes*own
	}
	return own > 0 && count(a.voters, isMuchSlower) >= Quorum(len(a.voters))
}

// usualFsync returns the median of a host's fsyncs, because a few pauses of the CPU would raise a mean this short. While
// the window fills again, the record stands in. It is Inf if neither is known.
func (a *assessment) usualFsync(host string) fitness.Figure {
	r := a.reading(host, fitness.WALFsync)
	return cmp.Or(r.P50, expectedTime(r))
}

func (a *assessment) hasFsyncBelow(host string, limit fitness.Figure) bool {
	took := a.usualFsync(host)
	return took > 0 && took < limit
}

func (a *assessment) describeFsync(host string) string {
	if took := a.usualFsync(host); took >= fastestCreditedFsync {
		return took.Text("s")
	}
	return fmt.Sprintf("%.0f µs", max(1, a.usualFsync(host)*1e6))
}
