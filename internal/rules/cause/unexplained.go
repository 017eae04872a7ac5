package cause

import (
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
)

// slowQuorumRead is what the slower reads through the quorum may take beyond their round trips.
const slowQuorumRead Millis = 40

// findUnexplained returns the trouble for which no cause was found. So trouble never ends in "nothing is slow".
func (e Evidence) findUnexplained(found []Finding) (out []Finding) {
	for _, v := range e.Voters {
		if v.Silent && !e.isPausing(v) || slices.ContainsFunc(found, func(f Finding) bool { return f.Host == v.Name }) {
			continue
		}
		if f := e.judgeAnswers(v); f != nil {
			f.LookAt = v.lookAt()
			out = append(out, *f)
		} else if e.isStuck(v) {
			out = append(out, e.describeLaggard(v))
		}
	}
	if len(found)+len(out) > 0 { // one sick voter can hold up the quorum for all
		return out
	}
	return e.judgeQuorum()
}

// judgeAnswers looks at the requests that a voter answers without its peers.
func (e Evidence) judgeAnswers(v Voter) *Finding {
	switch {
	case e.isPausing(v):
		pause := max(v.Pauses.longest(), v.Pings.longest())
		f := newFinding(v.Name, Unknown, pause, "Its kernel answers in time, but etcd stood still for %s of the time, up to %s at once. "+
			"It may be short of processor time or memory.", formatShare(e.pausedShare(v)), pause)
		if v.Load != nil {
			f.Next = advice.Textf("The kernel of %s reports no shortage, so check its hypervisor, its cooling and its limits.", v.Name)
		}
		return f
	case v.Load == nil && (e.hasBadLink(v) || slices.ContainsFunc(e.Links, func(l Link) bool { return l.Lost >= minLost })):
		return nil
	case e.hasLatePings(v) && !e.areAllPingsLate():
		return newFinding(v.Name, Unknown, v.Pings.percentile(75),
			"One ping in four takes %s or more. That may be jitter on the way, or a busy processor.", v.Pings.percentile(75))
	case v.Load != nil && e.areAllPingsLate():
		f := newFinding(v.Name, Unknown, 0, "That may be jitter on its link, or its own busy processor.")
		f.Summary, f.Next = v.Name+" gets late answers from all its peers.", advice.Textf("Check the link and the load of %s.", v.Name)
		return f
	case !e.holdsReads(v):
		return nil
	}
	f := newFinding(v.Name, Unknown, v.Reads.percentile(90), "Its etcd answers pings in time, but held reads back, one for at least %s.",
		v.Reads.longest())
	if v.Commits.count() == 0 {
		f.Evidence += " It may wait for its disk, or be occupied with its database."
	} else {
		f.Next = advice.Textf("Look in etcd's log on %s for a defragmentation, a compaction or large requests.", v.Name)
	}
	return f
}

// hasLatePings finds delays that are too short for the kernel to tell the link from the process.
func (e Evidence) hasLatePings(v Voter) bool {
	return v.Load == nil && v.Pings.count() >= minSamples && v.Pings.percentile(75) >= slowTrip+e.roundTripTo(v)
}

func (e Evidence) areAllPingsLate() bool {
	return len(e.namesOf(e.hasLatePings)) >= max(2, len(e.Voters)-1)
}

func (e Evidence) roundTripTo(v Voter) (longest Millis) {
	for _, l := range e.linksOf(v.Name) {
		longest = max(longest, l.RoundTrips.median())
	}
	return longest
}

// holdsReads reports whether reads take much longer than pings. etcd holds reads back while it commits or defragments.
func (e Evidence) holdsReads(v Voter) bool {
	if v.Pings.count() == 0 {
		return false
	}
	usual := v.Pings.percentile(95) + e.OwnPauses.percentile(95)
	return v.Reads.count() >= 2*minSamples && v.Reads.percentile(90) >= 2*usual+commitGuidance ||
		v.Reads.longest() >= hungRead+v.Pings.longest()+e.OwnPauses.longest()
}

// waitsForQuorum reports whether a voter's reads through the quorum failed, hung or were often slow.
func (e Evidence) waitsForQuorum(v Voter) bool {
	var ping Millis
	for _, o := range e.Voters {
		ping = max(ping, o.Pings.percentile(95))
	}
	slow := slowQuorumRead + 3*ping + 2*e.OwnPauses.percentile(95)
	return v.FailedReads > 0 || v.QuorumReads.longest() >= hungRead+3*ping ||
		v.QuorumReads.countFrom(slow) >= minSamples && e.shareOf(v.QuorumReads.sumFrom(slow)) >= notableShare
}

// judgeQuorum explains what it can if each voter looks healthy by itself.
func (e Evidence) judgeQuorum() []Finding {
	waiting := e.namesOf(e.waitsForQuorum)
	f := Finding{Cause: Unknown, Summary: "The cause cannot be seen from here."}
	switch pause := e.OwnPauses.longest(); {
	case pause >= hungRead:
		f.Evidence = fmt.Sprintf("The measurement itself stood still for %s.", pause)
		f.Next = advice.From("Check whether this machine was paused, as for a snapshot or a backup.")
		return []Finding{f}
	case e.Elections > 0:
		f.Evidence = "A leader loses its role if its heartbeats are late, or if somebody moves it."
	case len(waiting) == 0:
		return nil
	case 2*len(waiting) > len(e.Voters) || len(e.Leaders) > 0 && slices.Contains(waiting, e.Leaders[0]):
		f.Evidence = "Reads had to wait for the leader or for a majority."
	default:
		return e.describeLaggards(waiting)
	}
	former := e.Leaders[:max(len(e.Leaders)-1, min(len(e.Leaders), 1))]
	if f.LookAt = e.namesOf(func(v Voter) bool { return v.Load == nil && slices.Contains(former, v.Name) }); f.LookAt != nil {
		f.Evidence += fmt.Sprintf(" %s led at that time.", JoinNames(f.LookAt))
	} else {
		f.LookAt = e.namesOf(func(v Voter) bool { return v.Load == nil })
		f.Next = advice.From("Look for warnings in etcd's log on the leader, and for a limit on the traffic of the peer port.")
	}
	return []Finding{f}
}

func (e Evidence) describeLaggards(names []string) (out []Finding) {
	for _, name := range names {
		out = append(out, e.describeLaggard(e.voter(name)))
	}
	return out
}

func (e Evidence) describeLaggard(v Voter) Finding {
	longest := max(v.QuorumReads.longest(), v.Stuck)
	f := newFinding(v.Name, Unknown, longest, "Its clients waited for up to %s.", longest)
	f.Summary, f.LookAt = v.Name+" falls behind the leader.", v.lookAt()
	if e.isStuck(v) {
		f.Evidence += " Its etcd runs, but stored nothing. An fsync may hang, or the leader's messages may not arrive."
	} else if v.Fsyncs.count() == 0 {
		f.Evidence += " It may wait for its disk, or for the leader's messages."
	}
	if v.Load != nil {
		f.Next = advice.Textf("Look for warnings in the logs of etcd and the kernel on %s, and check its peer port and the MTU.", v.Name)
	}
	return *f
}
