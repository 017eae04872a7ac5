package membership

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// verdict judges a host by its own readings and its pairs with the voters. It leaves out voters
// that are certainly to blame for what is slow now. Otherwise one slow voter of three would
// make all three unfit. If nothing tells which end of a slow pair is to blame, the pair counts
// against both.
func (a *assessment) verdict(host string) fitness.Verdict {
	return a.judge(host, a.withoutExcusedReadings(host, a.evidence(host, a.referencePeers(host))))
}

// judge returns the verdict on a host by these readings. Its reasons name the limits that decided.
func (a *assessment) judge(host string, readings []fitness.Reading) fitness.Verdict {
	return fitness.Judge(host, a.withDecidingLimits(host, readings))
}

// verdictDuring returns the verdict on a host during an operation. It leaves out the outgoing voter: a slow
// pair with that one says nothing about another host. The new voter is judged by the operation's goal.
func (a *assessment) verdictDuring(host string, op Operation) fitness.Verdict {
	evidence := a.withoutExcusedReadings(host, a.evidence(host, a.peersDuring(host, op)))
	if host == op.In {
		tolerated := op.goal().Tolerated
		evidence = only(evidence, func(r fitness.Reading) bool { return !a.isTolerable(r, tolerated) })
	}
	return a.judge(host, evidence)
}

// peersDuring returns the hosts against which a host's round trips are judged during an operation.
func (a *assessment) peersDuring(host string, op Operation) []string {
	beside := a.referencePeers(host)
	if op.Change() == Grow && host == op.In {
		beside = lists.Without(beside, a.votersSlowToOthers())
	}
	if host != op.Out {
		beside = lists.Without(beside, []string{op.Out})
	}
	if g := op.goal(); host == op.In && g.Voters != nil {
		beside = only(g.Beside, func(h string) bool { return slices.Contains(beside, h) })
	}
	return beside
}

// isTolerable reports whether a reading may miss its limit. Memory must still be safe, and pings must arrive.
func (a *assessment) isTolerable(r fitness.Reading, tolerated []fitness.Signal) bool {
	isOnlyBack := r.Signal == fitness.Stability // it is tolerated only to finish a replacement: see relaxForRegrow
	return slices.Contains(tolerated, r.Signal) && (isOnlyBack && a.unfinished != nil || !a.isDangerous(&r)) && !isCutOff(&r)
}

// ownReadings returns the readings that concern the host alone, without its round trips.
func (a *assessment) ownReadings(host string) []fitness.Reading { return a.evidence(host, nil) }

// referencePeers returns the hosts against which a host's round trips are judged.
func (a *assessment) referencePeers(host string) []string {
	switch {
	case a.core != nil && (!a.isVoter(host) || slices.Contains(a.core, host)):
		return only(a.core, func(h string) bool { return a.hasRoundTrip(host, h) && a.hosts[h].Reachable })
	case slices.Contains(a.blameNow.Certain, host):
		return a.voters
	}
	return a.soundVoters
}

// isWitness reports whether the owner keeps a voter from leading.
func (a *assessment) isWitness(host string) bool {
	h := a.hosts[host]
	return h != nil && h.Mark.IsWitness()
}

// isExcused reports whether a host may be slow or silent, and makes no other host look slow. It is a
// witness that the others form a quorum without, so nothing waits for it. Or it is in maintenance and
// does not answer.
func (a *assessment) isExcused(host string) bool { return slices.Contains(a.excused, host) }

// findExcused returns the hosts that may be slow or silent: those in maintenance that do not answer, and the
// witnesses while the other voters are a quorum.
func (a *assessment) findExcused() []string {
	var out []string
	for _, d := range a.in.Downtimes() {
		if a.in.View.IsSilent(d.Host) {
			out = append(out, d.Host)
		}
	}
	others := 0
	for _, m := range respondingVoters(a.in.View) {
		if !a.isWitness(m.Host) {
			others++
		}
	}
	for _, v := range a.voters {
		if a.isWitness(v) && others >= Quorum(len(a.in.View.Voters())) {
			out = append(out, v)
		}
	}
	return out
}

// withoutExcusedReadings leaves out the readings that an excused witness may fail: it may be slow, but not
// cut off.
func (a *assessment) withoutExcusedReadings(host string, readings []fitness.Reading) []fitness.Reading {
	if !a.isExcused(host) {
		return readings
	}
	return only(readings, func(r fitness.Reading) bool { return !r.Signal.Spec().Slows() || isCutOff(&r) })
}
