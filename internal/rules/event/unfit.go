package event

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// addUnfitVoters adds a problem for each voter that has been unfit for a whole window, even if no swap can begin.
// A limit that all hosts miss is no such problem. A swap that is under way has its own message, which names the trouble.
func (f *Findings) addUnfitVoters(r Round, service quorum.Service, explain func() diagnosis.Explanation) {
	f.known = append(f.known, VoterUnfit)
	for _, v := range r.Decision.Verdicts {
		if r.Inputs.View.Role(v.Host) == "standby" || r.Decision.OnlyShared(v) {
			continue
		}

		// The pings to a host that is away are lost, but that is another problem.
		host, _ := r.Inputs.View.HostNamed(v.Host)
		isSilent := slices.ContainsFunc(service.Silent, func(s membership.Silence) bool { return s.Voter == v.Host })
		isAway := isSilent || !host.Reachable || r.Inputs.DowntimeOf(v.Host) != nil
		switch {
		case v.Status == fitness.Fit, v.Status == fitness.Marginal:
		case v.Status == fitness.Unfit && v.Whole && !isAway && !r.isBeingReplaced(v.Host):
			n := newUnfitNotice(v, explain())
			n.Mild = !r.hasClearTrouble(v)
			f.Problems = append(f.Problems, n)
		default: // the windows start again after a restart, and during a swap
			f.undecided = append(f.undecided, ID{VoterUnfit, v.Host})
		}
	}
}

// hasClearTrouble reports whether an unfit voter is worth a message at once. A disk near its limit, and Wi-Fi with a few
// slow pings, cross their limits every day, for some minutes.
func (r Round) hasClearTrouble(v fitness.Verdict) bool {
	return slices.ContainsFunc(v.Reasons, func(reason fitness.Reason) bool {
		switch {
		case reason.Band != fitness.Over:
			return false
		case reason.Signal == fitness.RTT:
			return r.isUsuallySlow(v.Host, reason.Peer)
		case reason.Signal.Spec().Disk:
			return reason.Figure >= clearMiss*reason.Limit
		}
		return true
	})
}

// clearMiss is the factor by which a disk has to miss its limit.
const clearMiss = 1.5

// isUsuallySlow reports whether most pings between two hosts miss the voters' limit. If most were lost, the link was down,
// and a voter that stays away has its own message.
func (r Round) isUsuallySlow(host, peer string) bool {
	return slices.ContainsFunc(r.Inputs.Readings, func(x fitness.Reading) bool {
		isPair := x.Host == host && x.Peer == peer || x.Host == peer && x.Peer == host
		return x.Signal == fitness.RTT && isPair && x.P50 > x.Limit.Voter && x.P50 < fitness.Inf
	})
}

// isBeingReplaced reports whether a voter's swap begins now, runs on time, or only waits for its turn after another one.
func (r Round) isBeingReplaced(voter string) bool {
	d, in := r.Decision, r.Inputs
	if op := r.Open(); op != nil {
		return d.MayAct() && op.TurnedBack == "" && in.Now.Sub(op.Begun) <= op.PredictedTime()+in.Policy.Window()
	}

	takesItsVote := func(swap membership.Exchange) bool { return swap.Out == voter }
	if !d.MayAct() || d.Destination == nil || !slices.ContainsFunc(d.Destination.Swaps, takesItsVote) {
		return false
	}
	// After a swap the next candidate needs a full window, and then a whole one.
	isRecent := func(op membership.Operation) bool {
		return op.Outcome == membership.Completed && in.Now.Sub(op.Ended) <= 3*in.Policy.Window()+in.Policy.Cooldown()
	}
	return d.Plan != nil || slices.ContainsFunc(in.Operations, isRecent)
}

// newUnfitNotice tells of an unfit voter in the words of status.
func newUnfitNotice(v fitness.Verdict, x diagnosis.Explanation) Notice {
	text := x.Find(func(i diagnosis.Item) bool { return slices.Contains(i.Hosts, v.Host) }).Text()
	if len(text) == 0 {
		text = advice.From(v.Host + " is " + v.String() + ".")
	}
	next := advice.Textf("to see what you can do: %s", advice.Run("suffrage status"))

	n := newNotice(ID{VoterUnfit, v.Host}, "voter "+v.Host+" is unfit", text, next)
	n.CoveredBy = []ID{{VoterGone, v.Host}}
	if onlyRestarts := !slices.ContainsFunc(v.Reasons, isOverExceptRestarts); onlyRestarts {
		n.CoveredBy = append(n.CoveredBy, ID{K3sCrashes, v.Host})
	}
	return n
}

func isOverExceptRestarts(r fitness.Reason) bool {
	return r.Band == fitness.Over && r.Signal != fitness.Stability
}
