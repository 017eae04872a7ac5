package cause

import (
	"slices"

	"suffrage/internal/base/advice"
)

// hangTime is a pause that a busy host rarely explains.
const hangTime Millis = 2000

// hangs reports whether etcd stood still for long. A starved process can do that too, but it also has many shorter pauses, or
// is slow with all the answers that it gives.
func (v Voter) hangs() bool {
	longest := v.Pauses.longest()
	short := v.Pauses.countFrom(longest/20) - v.Pauses.countFrom(hangTime)
	crawls := short >= minSamples || short > 0 && v.Pings.median() >= longest/20
	return longest >= hangTime && !crawls
}

// judgeProcess finds an etcd that has restarted, hangs or is down.
func (e Evidence) judgeProcess(v Voter) (f *Finding) {
	pause := v.Pauses.longest()
	switch {
	case v.Restarts > 0:
		f = newFinding(v.Name, Restarts, v.Refused, "That happened %s within %s.", formatRepeats(v.Restarts), e.Period)
		if v.Refused > 0 {
			f.Evidence += " Its host refused connections for " + v.Refused.String() + "."
		}
		if e.Unit != "" {
			f.Next = advice.Textf("To see why it ended, run %s", advice.Run("journalctl -u %s", e.Unit).On(v.Name))
		}
	case v.Silent && v.Refused > 0:
		f = newFinding(v.Name, Down, v.Refused, "Its host refuses connections: etcd has stopped, or a firewall rejects them.")
	case v.hangs():
		if e.judgeLoad(v) != nil {
			return nil // a restart would not help
		}
		f = newFinding(v.Name, Hangs, pause, "Its kernel answered, but etcd did not for %s.", pause)
		if f.LookAt = v.lookAt(); f.LookAt != nil {
			f.Evidence += " A host that is very short of memory or processor time looks the same from outside."
		}
		if !v.Silent { // it votes again, so a restart could cost the quorum
			f.Next = advice.Textf("Read in the logs of etcd and the kernel on %s why it stood still.", v.Name)
		} else if e.Unit != "" {
			f.Next = advice.Textf("If that lasts, run %s", advice.Sudo("systemctl restart %s", e.Unit).On(v.Name))
		}
	case !v.Silent || e.isPausing(v) || e.isAlone() || slices.ContainsFunc(e.linksOf(v.Name), Link.losesLargePackets):
		return nil
	case e.isBehindHeavyLoss(v) && e.shareOf(v.Unreachable) < 0.5 && len(e.judgeLinks()) > 0:
		return nil
	case v.Unreachable > 0:
		f = newFinding(v.Name, Down, v.Unreachable, "Not even its kernel answers: the host is off, or the network does not reach it.")
		f.LookAt = v.lookAt()
	default:
		f = newFinding(v.Name, Down, 0, "Requests to its etcd fail.")
		if v.Pings.count() > 0 {
			f.Evidence += " Its port answers pings, so it may wait for its disk."
		}
		f.LookAt = v.lookAt()
	}
	return f
}

// isAlone reports whether one voter answers, and reaches none of several others. One failure is likelier than many.
func (e Evidence) isAlone() bool {
	rest := e.namesOf(func(v Voter) bool { return !v.Silent || v.Unreachable == 0 })
	if len(e.Voters) < 3 || len(rest) != 1 {
		return false
	}
	v := e.voter(rest[0])
	return !v.Silent && v.Load != nil && v.FailedReads > 0
}

// judgeContact finds a voter that runs without its peers.
func (e Evidence) judgeContact(v Voter) *Finding {
	switch {
	case v.Silent || v.Restarts > 0 || v.Pauses.longest() >= hangTime:
		return nil
	case e.isAlone():
		others := e.namesOf(func(o Voter) bool { return o.Silent })
		f := newFinding(v.Name, CutOff, e.Period, "It cannot reach %s at all. They may also be off.", JoinNames(others))
		f.Next, f.LookAt = advice.Textf("Check the network and the firewall of %s.", v.Name), others[:1]
		return f
	case v.Leaderless == 0 || e.isPausing(v) || v.Fsyncs.longest() >= hangTime:
		return nil
	case slices.ContainsFunc(e.judgeLinks(), func(f Finding) bool { return f.Host == v.Name && f.Cause != SlowLink }):
		return nil // that finding says more
	}
	f := newFinding(v.Name, CutOff, v.Leaderless, "Its etcd answers, but had no leader for %s.", v.Leaderless)
	f.Next = advice.Textf("%s If both are right, look for rejected certificates in etcd's log.", f.Next)
	return f
}
