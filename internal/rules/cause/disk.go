package cause

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/internal/base/text"
)

const (
	// etcd's guidance for a p99.
	fsyncGuidance  Millis = 10
	commitGuidance Millis = 25
	// stallTime is K3s's heartbeat. One fsync of that length matters, even if the p99 is low.
	stallTime Millis = 500
	// minSamples is the fewest samples whose median counts. A p99 needs minTailSamples.
	minSamples     = 5
	minTailSamples = 100
)

// diskWrites is one kind of write that etcd times.
type diskWrites struct {
	name            string
	times           Times
	limit, guidance Millis
}

// judgeDisk finds a disk that is slow or stalls. etcd's clock runs on while its process is paused, so each rule discounts the pauses.
func (e Evidence) judgeDisk(v Voter) *Finding {
	kinds := []diskWrites{
		{"fsync", v.Fsyncs, cmp.Or(e.FsyncLimit, fsyncGuidance), fsyncGuidance},
		{"commit", v.Commits, cmp.Or(e.CommitLimit, commitGuidance), commitGuidance},
	}
	for _, judge := range []func(Voter, diskWrites) *Finding{e.judgeStalls, e.judgeMedian, e.judgeTail} {
		for _, w := range kinds {
			if f := judge(v, w); f != nil {
				if slow := e.judgeMedian(v, w); slow != nil && f.Cause == DiskStalls { // it would be slow without the stalls too
					slow.Evidence += " It also stalls: " + f.Evidence
					f = slow
				}
				if v.Load != nil && v.Load.IO >= severeShare {
					f.Evidence += fmt.Sprintf(" Processes waited for I/O %s of the time.", formatShare(v.Load.IO))
				}
				return f
			}
		}
	}
	// An fsync that never returns is in no histogram.
	if v.Load != nil && v.Load.IO >= max(notableShare, e.shareOf(v.Stuck)/2) && e.isStuck(v) {
		return newFinding(v.Name, DiskStalls, v.Stuck, "etcd stored nothing for %s, and processes waited for I/O %s of the time.",
			v.Stuck, formatShare(v.Load.IO))
	}
	return nil
}

// isStuck reports whether a voter stored nothing, although its process ran and its links worked.
func (e Evidence) isStuck(v Voter) bool {
	return v.Stuck >= hangTime && v.Leaderless == 0 && v.Restarts == 0 && !e.isPausing(v) && !e.hasBadLink(v) && !e.isLeaderImpaired(v)
}

// isLeaderImpaired reports whether another voter has led that may have failed to send its entries.
func (e Evidence) isLeaderImpaired(v Voter) bool {
	return slices.ContainsFunc(e.Leaders, func(name string) bool {
		leader := e.voter(name)
		return name != v.Name && (leader.Silent || leader.Restarts > 0 || leader.Leaderless > 0 || e.isPausing(leader) ||
			e.hasBadLink(leader) || leader.Fsyncs.longest() >= stallTime)
	})
}

// countPauses counts the pauses of etcd that could have made one write take so long.
func (e Evidence) countPauses(v Voter, took Millis) int {
	if v.Load == nil {
		return v.Pauses.countFrom(took / 2)
	}
	return max(v.Pauses.countFrom(took/2), v.Pings.countFrom(took/2)) + e.OwnPauses.countFrom(took/2)
}

func (e Evidence) judgeStalls(v Voter, w diskWrites) *Finding {
	longest := w.times.longest()
	isUsual := w.times.count() >= minSamples && longest < 8*w.times.median()
	if longest < max(stallTime, w.limit) || isUsual || w.times.countFrom(longest) <= e.countPauses(v, longest) {
		return nil
	}
	stalls := w.times.countFrom(stallTime)
	if stalls == w.times.countFrom(longest) {
		return newFinding(v.Name, DiskStalls, longest, "%s took over %s.", text.Count(stalls, w.name), longest)
	}
	return newFinding(v.Name, DiskStalls, longest, "%s took over %s, the longest over %s.", text.Count(stalls, w.name), stallTime, longest)
}

func (e Evidence) judgeMedian(v Voter, w diskWrites) *Finding {
	median := w.times.median()
	if w.times.count() < minSamples || median < w.limit || e.isPausing(v) && w.times.countFrom(median) <= e.countPauses(v, median) {
		return nil
	}
	return newFinding(v.Name, SlowDisk, median, "Most of its %ss take over %s, %s.", w.name, median, formatExcess(median, w.limit, w.guidance))
}

func (e Evidence) judgeTail(v Voter, w diskWrites) *Finding {
	p99, count := w.times.percentile(99), w.times.count()
	if count < minTailSamples || p99 < w.limit || 100*(w.times.countFrom(p99)-e.countPauses(v, p99)) <= count {
		return nil
	}
	return newFinding(v.Name, SlowDisk, p99, "The p99 of its %ss is over %s, %s. Most of them are faster.",
		w.name, p99, formatExcess(p99, w.limit, w.guidance))
}
