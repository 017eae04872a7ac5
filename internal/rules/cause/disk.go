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
	// minSamples is the fewest samples whose median counts. A p99 needs minTailSamples.
	minSamples     = 5
	minTailSamples = 100
	// stallFactor is how many times the median a stall takes at least. Below that, the disk is always slow.
	stallFactor = 8
)

// writes are one kind of write that etcd times.
type writes struct {
	name            string
	limit, guidance Millis
	// times has the writes that are known one by one.
	times Times
	// median and p99 are 0 if they are unknown, or if etcd's pauses explain them.
	median, p99 Millis
	// usual is the median, even if pauses explain it.
	usual Millis
	// hasOnlyP99 is true if nothing is known about the faster writes.
	hasOnlyP99 bool
	// folder is nil if it is not known.
	folder *Folder
}

// listWrites returns a voter's fsyncs and commits.
func (e Evidence) listWrites(v Voter) []writes {
	fsyncs := writes{name: "fsync", limit: cmp.Or(e.FsyncLimit, fsyncGuidance), guidance: fsyncGuidance, times: v.Fsyncs}
	commits := writes{name: "commit", limit: cmp.Or(e.CommitLimit, commitGuidance), guidance: commitGuidance, times: v.Commits}
	if s := e.serverOf(v); s != nil {
		fsyncs.folder, commits.folder = s.Log, s.Data
	}

	if v.Summary != nil {
		return []writes{v.addWindow(fsyncs, v.Summary.Fsyncs), v.addWindow(commits, v.Summary.Commits)}
	}
	fsyncs, commits = e.addPercentiles(v, fsyncs), e.addPercentiles(v, commits)

	// A commit also waits for long reads, and grows with large writes. A disk that stalls shows in the fsyncs too.
	if e.hasHeavyClients(v) {
		commits.p99, commits.times = 0, nil
	}
	return []writes{fsyncs, commits}
}

// addPercentiles takes the percentiles from the samples.
func (e Evidence) addPercentiles(v Voter, w writes) writes {
	count, median, p99 := w.times.count(), w.times.median(), w.times.percentile(99)
	if count < minSamples {
		return w
	}

	w.usual = median
	if !e.isPausing(v) || w.times.countFrom(median) > e.countPauses(v, median) {
		w.median = median
	}

	unexplained := w.times.countFrom(p99) - e.countPauses(v, p99)
	if count >= minTailSamples && 100*unexplained > count {
		w.p99 = p99
	}
	return w
}

// addWindow takes the percentiles from an agent.
func (v Voter) addWindow(w writes, window *Window) writes {
	if window == nil {
		return w
	}

	w.usual, w.hasOnlyP99 = window.Median, window.IsFromEtcd
	if !window.IsFromEtcd && !v.keepsPausing(window.Median) {
		w.median = window.Median
	}

	// One pause is enough to raise the p99 of so few writes.
	if v.Pauses.longest() < window.P99/2 {
		w.p99 = window.P99
	}
	return w
}

// isStall reports whether a write took much longer than is usual for this disk.
func (w writes) isStall(took Millis) bool {
	return took >= max(StallTime, w.limit, stallFactor*w.usual)
}

// judgeDisk finds a disk that is slow or stalls.
func (e Evidence) judgeDisk(v Voter) *Finding {
	all := e.listWrites(v)
	finding := func(w writes, c Cause, delay Millis, evidence ...string) *Finding {
		return newFinding(v.Name, c, delay,
			joinSentences(evidence...), describeIOPressure(v), e.describeFolder(w.folder), e.describeFlood(v))
	}

	for _, w := range all {
		if !e.hasStalls(v, w) {
			continue
		}
		if w.median >= w.limit { // it would be slow without the stalls too
			return finding(w, SlowDisk, w.median, w.describeMedian(), "It also stalls:", w.describeStalls())
		}
		return finding(w, DiskStalls, w.times.longest(), w.describeStalls())
	}

	for _, w := range all {
		if w.median >= w.limit {
			return finding(w, SlowDisk, w.median, w.describeMedian())
		}
	}

	for _, w := range all {
		if w.isStall(w.p99) && !w.hasOnlyP99 {
			return finding(w, DiskStalls, w.p99, w.describeTail())
		}
		if w.p99 >= w.limit {
			return finding(w, SlowDisk, w.p99, w.describeTail())
		}
	}

	return e.findEndlessFsync(v, all[0].folder)
}

func (e Evidence) hasStalls(v Voter, w writes) bool {
	longest := w.times.longest()
	if !w.isStall(longest) || v.keepsPausing(longest) {
		return false
	}
	return w.times.countFrom(longest) > e.countPauses(v, longest)
}

// findEndlessFsync finds an fsync that has not returned, and so is in no histogram.
func (e Evidence) findEndlessFsync(v Voter, log *Folder) *Finding {
	waitsForIO := v.Load != nil && v.Load.IO >= max(NotableShare, e.shareOf(v.Stuck)/2)
	if !waitsForIO || !e.isStuck(v) {
		return nil
	}

	return newFinding(v.Name, DiskStalls, v.Stuck,
		fmt.Sprintf("etcd stored nothing for %s, and processes waited for I/O %s of the time.", v.Stuck, formatShare(v.Load.IO)),
		e.describeFolder(log))
}

// isStuck reports whether a voter stored nothing, although its process ran and its links worked.
func (e Evidence) isStuck(v Voter) bool {
	return v.Stuck >= HangTime && !e.isImpaired(v) && !e.isLeaderImpaired(v)
}

// isImpaired reports whether something other than its disk can keep a voter from sending and receiving entries.
func (e Evidence) isImpaired(v Voter) bool {
	wasAway := v.Leaderless > 0 || v.Restarts > 0
	return wasAway || e.isPausing(v) || e.hasBadLink(v)
}

// isLeaderImpaired reports whether another voter has led that may have failed to send its entries.
func (e Evidence) isLeaderImpaired(v Voter) bool {
	return slices.ContainsFunc(e.Leaders, func(name string) bool {
		if name == v.Name {
			return false
		}

		leader := e.voter(name)
		return leader.Silent || e.isImpaired(leader) || leader.Fsyncs.longest() >= StallTime
	})
}

func (w writes) describeStalls() string {
	longest, stalls := w.times.longest(), w.times.countFrom(StallTime)
	if stalls == w.times.countFrom(longest) {
		return fmt.Sprintf("%s took over %s.", text.Count(stalls, w.name), longest)
	}
	return fmt.Sprintf("%s took over %s, the longest over %s.", text.Count(stalls, w.name), StallTime, longest)
}

func (w writes) describeMedian() string {
	return fmt.Sprintf("Most of its %ss take over %s, %s.", w.name, w.median, formatExcess(w.median, w.limit, w.guidance))
}

func (w writes) describeTail() string {
	excess := formatExcess(w.p99, w.limit, w.guidance)
	if w.hasOnlyP99 {
		return fmt.Sprintf("By etcd's own count, more than one in 100 %ss takes over %s, %s.", w.name, w.p99, excess)
	}
	return fmt.Sprintf("More than one in 100 %ss takes over %s, %s. Most of them are faster.", w.name, w.p99, excess)
}

// describeFolder tells the owner which disk is meant, and who else writes there. The fast one that they have bought may be mounted
// elsewhere.
func (e Evidence) describeFolder(f *Folder) string {
	if f == nil {
		return ""
	}

	// The writers were counted on the log's disk.
	isCounted := f.Device == cmp.Or(e.Server.Log, e.Server.Data).Device
	return joinSentences(fmt.Sprintf("K3s writes to %s.", f), sentenceIf(isCounted, "%s", e.Server.describeWriter()))
}

func describeIOPressure(v Voter) string {
	if v.Load == nil || v.Load.IO < severeShare {
		return ""
	}
	return fmt.Sprintf("Processes waited for I/O %s of the time.", formatShare(v.Load.IO))
}
