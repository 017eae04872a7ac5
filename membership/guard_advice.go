package membership

import (
	"cmp"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// This file has the next steps that depend on the fleet. Waiting is advised only if it can help, and another host
// only if there is one.

// waitOrImproveAdvice returns the next step for a host whose readings miss their limits: to wait while that is new,
// and otherwise to improve the host.
func waitOrImproveAdvice(host string, readings []fitness.Reading, wait string) advice.Text {
	if lasting := only(readings, isLastingMiss); len(lasting) > 0 {
		return improveAdvice(host, lasting, nil)
	}
	return advice.From(wait)
}

// isLastingMiss reports whether a reading has missed a limit for a whole window, or misses it in its record too.
func isLastingMiss(r fitness.Reading) bool {
	recorded := r.Record != nil && r.Record.Windows >= fitness.HourWindows && limitsMissed(&r, r.Record.Tail) > 0
	return missesCandidateLimit(r) && !isUnknown(r) && !isSoundDisk(&r) && (r.Whole() || recorded)
}

// improveAdvice tells the owner what a host needs so that these readings meet their limits. The alternative is a
// clause that offers another step, or nil.
func improveAdvice(host string, bad []fitness.Reading, alternative advice.Text) advice.Text {
	return advice.Textf("%s%s; to see %s's figures: %s",
		describeImprovement(host, bad), alternative, host, advice.Run("suffrage explain %s", host))
}

// describeImprovement says what ends the trouble of these readings, such as "give h3 a faster disk".
func describeImprovement(host string, bad []fitness.Reading) advice.Text {
	steps := each(bad, func(r fitness.Reading) string {
		switch {
		case isCutOff(&r):
			return "repair " + host + "'s link"
		case r.Signal == fitness.RTT:
			return "give " + host + " a faster link"
		case r.Signal == fitness.Memory:
			return "free some memory on " + host
		case r.Signal == fitness.Stability:
			return "keep " + host + " running"
		case r.Signal == fitness.Stall:
			return "give " + host + " more CPU"
		}
		return "give " + host + " a faster disk"
	})
	slices.Sort(steps)
	what := cmp.Or(strings.Join(slices.Compact(steps), " and "), "repair "+host)
	isRecorded := func(r fitness.Reading) bool { return r.DecidedBy == fitness.ByRecord || missesRepeatedly(&r) }
	if slices.ContainsFunc(bad, isRecorded) { // it would go on counting after the repair
		return advice.Textf("%s, then clear its record: %s", what, advice.Run("suffrage clear-quarantine %s", host))
	}
	return advice.From(what)
}

// describeVoterRepair says what makes an unfit voter fit again.
func (a *assessment) describeVoterRepair(voter string) advice.Text {
	if a.isVoterSilent(voter) {
		return advice.From("bring " + voter + " back")
	}
	return describeImprovement(voter, a.troubles[voter])
}

// offerSwap returns the clause that offers to take a voter's vote instead of a repair, or nil.
func (in Inputs) offerSwap(out, to string) advice.Text {
	return in.swapClause("; or take its vote", out, to)
}

// swapClause returns a clause with these words and the command for a swap. It returns nil if no standby is eligible.
func (in Inputs) swapClause(words, out, to string) advice.Text {
	if len(in.View.eligibleStandbys()) == 0 {
		return nil
	}
	return advice.Optionalf("%s: %s", words, in.swapCommand(out, to))
}

// eligibleStandbys returns the eligible hosts without a member, sorted.
func (v View) eligibleStandbys() []string {
	return v.hostsThat(func(h Host) bool { return h.Mark.IsEligible() && v.Role(h.Name) == "standby" })
}

// swapCommand returns the command for a swap. A swap needs as many voters as the target, so it may have to
// set the target first.
func (in Inputs) swapCommand(out, to string) advice.Text {
	swap := advice.Run("suffrage swap %s %s", out, to)
	if n := len(in.View.Voters()); n != in.Policy.Target && isValidTarget(n) {
		return advice.Textf("%s; then: %s", advice.Run("suffrage target %d", n), swap)
	}
	return advice.From(swap)
}

// repairSharedAdvice is the next step if many voters are unfit at once. The host is one of them.
func (in Inputs) repairSharedAdvice(host string) advice.Text {
	return advice.Textf("find out what they share, and repair that; to see %s's figures: %s%s",
		host, advice.Run("suffrage explain %s", host), in.swapClause("; to move one vote anyway", "OUT", "IN"))
}

// threeVotersAdvice is the next step for a fleet with fewer than three voters.
func (in Inputs) threeVotersAdvice() advice.Text {
	grow := advice.Run("suffrage target 3")
	if hosts := len(in.View.Hosts); hosts > 0 && hosts < 3 {
		return advice.Textf("add hosts until the fleet has 3: %s; then: %s", advice.Sudo("suffrage host invite"), grow)
	}
	if rejoin := in.rejoinOrGrowAdvice(3); rejoin != nil {
		return rejoin
	}
	return advice.Textf("give other hosts a vote: %s", grow)
}

// explainAdvice tells the owner how to find out why a host is not measured.
func explainAdvice(host string) advice.Text {
	return advice.Textf("find the cause: %s; then %s", advice.Run("suffrage explain %s", host), agentLog.On(host))
}

// thenCheckAdvice returns the end of an advice: check the standby after a change by hand.
func thenCheckAdvice(host string) advice.Text {
	return advice.Textf("; then %s", advice.Sudo("suffrage standby check").On(host))
}

// addMemoryAdvice tells the owner what to do about a host whose whole memory is below the limit.
func addMemoryAdvice(host string) advice.Text {
	return advice.Textf("add memory to %s, or lower controller.limits.storage_quota; to see that limit: %s",
		host, advice.Run("suffrage config show"))
}

// setUnitAdvice returns the command that tells a host's agent which unit runs etcd.
func (p Policy) setUnitAdvice(host string) advice.Text {
	return advice.From(advice.Sudo("suffrage config set --local agent.unit %s.service", p.etcdUnit()).On(host))
}
