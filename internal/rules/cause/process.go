package cause

import (
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// judgeProcess finds an etcd that has restarted, hangs or is down.
func (e Evidence) judgeProcess(v Voter) *Finding {
	// K3s's unit says more than its port.
	if e.serverOf(v) != nil && e.judgeUnit() != nil {
		return nil
	}

	switch {
	case v.AddedAt != "":
		return newFinding(v.Name, NeverStarted, 0, fmt.Sprintf("It was added with the address %s, and counts for the quorum.", v.AddedAt))
	case v.Restarts > 0:
		return e.describeRestarts(v)
	case v.Unready != nil:
		return nil
	case v.Silent && v.Refused > 0:
		return newFinding(v.Name, Down, v.Refused, "Its host refuses connections: etcd has stopped, or a firewall rejects them.")
	case v.hangs():
		return e.judgeHang(v)
	case !v.Silent || e.isSilenceExplained(v):
		return nil
	case v.Unreachable > 0:
		return newFinding(v.Name, Down, v.Unreachable, "Not even its kernel answers: the host is off, or the network does not reach it.").
			withLookAt(v.lookAt()...)
	}

	pings := sentenceIf(v.Pings.count() > 0, "Its port answers pings, so it may wait for its disk.")
	return newFinding(v.Name, Down, 0, "Requests to its etcd fail.", pings).withLookAt(v.lookAt()...)
}

func (e Evidence) describeRestarts(v Voter) *Finding {
	f := newFinding(v.Name, Restarts, v.Refused,
		fmt.Sprintf("That happened %s within %s.", formatRepeats(v.Restarts), e.Period),
		sentenceIf(v.Refused > 0, "Its host refused connections for %s.", v.Refused))
	if e.Unit == "" {
		return f
	}
	return f.withRemedy(advice.Textf("To see why it ended, run %s", advice.Run("journalctl -u %s", e.Unit).On(v.Name)))
}

func (e Evidence) judgeHang(v Voter) *Finding {
	// A restart would not help a host that is short of something.
	if e.judgeLoad(v) != nil {
		return nil
	}

	pause := v.Pauses.longest()
	f := newFinding(v.Name, Hangs, pause,
		fmt.Sprintf("Its kernel answered, but etcd did not for %s.", pause),
		sentenceIf(v.Load == nil, "A host that is very short of memory or processor time looks the same from outside."),
		sentenceIf(v.Load == nil && v.Pings.count() == 0, "So does an etcd that has started, and waits for its peers."),
	).withLookAt(v.lookAt()...)

	switch {
	case !v.Silent: // it votes again, so a restart could cost the quorum
		return f.withRemedy(advice.Textf("Read in the logs of etcd and the kernel on %s why it stood still.", v.Name))
	case e.Unit != "":
		return f.withRemedy(advice.Textf("If that lasts, run %s", advice.Sudo("systemctl restart %s", e.Unit).On(v.Name)))
	}
	return f
}

// isSilenceExplained reports whether another rule says more about a silent voter than that it is down.
func (e Evidence) isSilenceExplained(v Voter) bool {
	if e.isPausing(v) || e.isAlone() || slices.ContainsFunc(e.linksOf(v.Name), Link.losesLargePackets) {
		return true
	}

	isMostlyReachable := e.shareOf(v.Unreachable) < 0.5
	return e.isBehindHeavyLoss(v) && isMostlyReachable && len(e.judgeLinks()) > 0
}

// isAlone reports whether one voter answers, and reaches none of several others. Its host cannot tell whether they are off, or
// its own network is down.
func (e Evidence) isAlone() bool {
	inReach := e.namesOf(func(v Voter) bool { return !v.Silent || v.Unreachable == 0 })
	if len(e.Voters) < 3 || len(inReach) != 1 {
		return false
	}

	v := e.voter(inReach[0])
	return !v.Silent && v.Load != nil && v.FailedReads > 0
}

// judgeContact finds a voter that runs without its peers.
func (e Evidence) judgeContact(v Voter) *Finding {
	if v.Silent || v.Restarts > 0 || v.Pauses.longest() >= HangTime {
		return nil
	}

	if e.isAlone() {
		others := e.namesOf(func(o Voter) bool { return o.Silent })
		return newFinding(v.Name, NoQuorum, e.Period, fmt.Sprintf("It cannot reach %s at all.", text.JoinNames(others))).
			withRemedy(advice.Textf("Check whether %s are off, and switch them on. If they run, check the network and the firewall of %s.",
				text.JoinNames(others), v.Name))
	}

	// A voter that stands still loses its leader too.
	stoodStill := e.isPausing(v) || v.Fsyncs.longest() >= HangTime
	if v.Leaderless == 0 || stoodStill {
		return nil
	}

	// A finding about its link says more.
	if slices.ContainsFunc(e.judgeLinks(), func(f Finding) bool { return f.Host == v.Name && f.Cause != SlowLink }) {
		return nil
	}

	return newFinding(v.Name, CutOff, v.Leaderless, fmt.Sprintf("Its etcd answers, but had no leader for %s.", v.Leaderless)).
		withRemedy(advice.Textf("%s If both are right, look for rejected certificates in etcd's log.", usualRemedy(v.Name, CutOff)))
}
