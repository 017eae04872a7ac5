package cause

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// slowQuorumRead is what the slower reads through the quorum may take beyond their round trips.
const slowQuorumRead Millis = 40

// findUnexplained returns the trouble for which no cause was found. So trouble never ends in "nothing is slow".
func (e Evidence) findUnexplained(found []Finding) (out []Finding) {
	for _, v := range e.Voters {
		isGone := v.Silent && !e.isPausing(v)
		if isGone || slices.ContainsFunc(found, func(f Finding) bool { return f.Host == v.Name }) {
			continue
		}

		if f := e.judgeAnswers(v); f != nil {
			out = append(out, *f.withLookAt(v.lookAt()...))
		} else if e.isStuck(v) {
			out = append(out, *e.describeLaggard(v))
		}
	}

	// One sick voter can hold up the quorum for all.
	if len(found)+len(out) > 0 {
		return out
	}
	return e.judgeQuorum()
}

// judgeAnswers looks at the requests that a voter answers without its peers.
func (e Evidence) judgeAnswers(v Voter) *Finding {
	if e.isPausing(v) {
		return e.describePauses(v)
	}

	// The way to a remote voter may be what is slow.
	losesPackets := slices.ContainsFunc(e.Links, func(l Link) bool { return l.Lost >= MinLost })
	if v.Load == nil && (e.hasBadLink(v) || losesPackets) {
		return nil
	}

	if e.hasLatePings(v) && !e.areAllPingsLate() {
		late := v.Pings.percentile(75)
		return newFinding(v.Name, Unknown, late,
			fmt.Sprintf("One ping in four takes %s or more. That may be jitter on the way, or a busy processor.", late))
	}

	if v.Load != nil && e.areAllPingsLate() {
		return newUnknown(v.Name, v.Name+" gets late answers from all its peers.", 0,
			"That may be jitter on its link, or its own busy processor.").withRemedy(advice.Textf("Check the link and the load of %s.", v.Name))
	}

	if e.holdsReads(v) {
		return describeHeldReads(v)
	}
	return cmp.Or(e.judgeSQL(v), e.judgeComplaints(v))
}

func (e Evidence) describePauses(v Voter) *Finding {
	pause, share := max(v.Pauses.longest(), v.Pings.longest()), formatShare(e.pausedShare(v))
	f := newFinding(v.Name, Unknown, pause,
		fmt.Sprintf("Its kernel answers in time, but etcd stood still for %s of the time, up to %s at once.", share, pause),
		"It may be short of processor time or memory.")
	if v.Load == nil {
		return f
	}

	if countsNoPressure(*v.Load) {
		return f.withRemedy(advice.Textf("The kernel of %s counts no pressure, so it can hide a shortage. "+
			"Add psi=1 to its command line, and check its hypervisor, its cooling and its limits.", v.Name))
	}
	return f.withRemedy(advice.Textf("The kernel of %s reports no shortage, so check its hypervisor, its cooling and its limits.", v.Name))
}

func describeHeldReads(v Voter) *Finding {
	isDiskUnseen := v.Commits.count() == 0
	f := newFinding(v.Name, Unknown, v.Reads.percentile(90),
		fmt.Sprintf("Its etcd answers pings in time, but held reads back, one for at least %s.", v.Reads.longest()),
		sentenceIf(isDiskUnseen, "It may wait for its disk, or be occupied with its database."))
	if isDiskUnseen && v.Load == nil { // a measurement on its host tells more
		return f
	}
	return f.withRemedy(advice.Textf("Look in etcd's log on %s for a defragmentation, a compaction or large requests.", v.Name))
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
		longest = max(longest, l.roundTrip())
	}
	return longest
}

// holdsReads reports whether reads take much longer than pings. etcd holds reads back while it commits or defragments.
func (e Evidence) holdsReads(v Voter) bool {
	if v.Pings.count() == 0 {
		return false
	}

	usual := v.Pings.percentile(95) + e.OwnPauses.percentile(95)
	areOftenSlow := v.Reads.count() >= 2*minSamples && v.Reads.percentile(90) >= 2*usual+commitGuidance
	oneHung := v.Reads.longest() >= hungRead+v.Pings.longest()+e.OwnPauses.longest()
	return areOftenSlow || oneHung
}

// waitsForQuorum reports whether a voter's reads through the quorum failed, hung or were often slow.
func (e Evidence) waitsForQuorum(v Voter) bool {
	var ping Millis
	for _, o := range e.Voters {
		ping = max(ping, o.Pings.percentile(95))
	}

	slow := slowQuorumRead + 3*ping + 2*e.OwnPauses.percentile(95)
	areOftenSlow := v.QuorumReads.countFrom(slow) >= minSamples && e.shareOf(v.QuorumReads.sumFrom(slow)) >= NotableShare
	oneHung := v.QuorumReads.longest() >= hungRead+3*ping
	return v.FailedReads > 0 || oneHung || areOftenSlow
}

const cannotBeSeen = "The cause cannot be seen from here."

// judgeQuorum explains what it can if each voter looks healthy by itself.
func (e Evidence) judgeQuorum() (out []Finding) {
	if pause := e.OwnPauses.longest(); pause >= hungRead {
		f := newUnknown("", cannotBeSeen, 0, fmt.Sprintf("The measurement itself stood still for %s.", pause))
		return []Finding{*f.withRemedy(advice.From("Check whether this machine was paused, as for a snapshot or a backup."))}
	}

	if e.Elections > 0 {
		return []Finding{*e.pointToLeaders("A leader loses its role if its heartbeats are late, or if somebody moves it.")}
	}

	waiting := e.namesOf(e.waitsForQuorum)
	leaderWaits := len(e.Leaders) > 0 && slices.Contains(waiting, e.Leaders[0])
	if 2*len(waiting) > len(e.Voters) || leaderWaits {
		return []Finding{*e.pointToLeaders("Reads had to wait for the leader or for a majority.")}
	}

	for _, name := range waiting {
		out = append(out, *e.describeLaggard(e.voter(name)))
	}
	return out
}

// pointToLeaders sends the owner to the voters that led when the trouble began.
func (e Evidence) pointToLeaders(evidence string) *Finding {
	// After an election the last leader is no suspect.
	suspects := e.Leaders
	if len(suspects) > 1 {
		suspects = suspects[:len(suspects)-1]
	}

	unseen := e.namesOf(func(v Voter) bool { return v.Load == nil && slices.Contains(suspects, v.Name) })
	if unseen != nil {
		return newUnknown("", cannotBeSeen, 0, evidence, text.JoinNames(unseen)+" led at that time.").withLookAt(unseen...)
	}

	return newUnknown("", cannotBeSeen, 0, evidence).
		withRemedy(advice.From("Look for warnings in etcd's log on the leader, and for a limit on the traffic of the peer port.")).
		withLookAt(e.namesOf(func(v Voter) bool { return v.Load == nil })...)
}

func (e Evidence) describeLaggard(v Voter) *Finding {
	var guess string
	switch {
	case e.isStuck(v):
		guess = "Its etcd runs, but stored nothing. An fsync may hang, or the leader's messages may not arrive."
	case v.Fsyncs.count() == 0:
		guess = "It may wait for its disk, or for the leader's messages."
	}

	longest := max(v.QuorumReads.longest(), v.Stuck)
	f := newUnknown(v.Name, v.Name+" falls behind the leader.", longest, fmt.Sprintf("Its clients waited for up to %s.", longest), guess)
	if v.Load == nil {
		return f.withLookAt(v.Name)
	}
	return f.withRemedy(
		advice.Textf("Look for warnings in the logs of etcd and the kernel on %s, and check its peer port and the MTU.", v.Name))
}
