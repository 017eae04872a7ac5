package membership

import (
	"cmp"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// An operation moves etcd's leader away from a voter that leaves or restarts. On slow links each move makes
// some writes hang for seconds. So the leader goes straight to a voter where it can stay.

// chooseSuccessor returns the best voter to take over leadership from a host, or "" if none answers. If merit
// does not decide, the fitter one wins. The new voter comes after its equals, because it is the least proven.
func (a *assessment) chooseSuccessor(from string, op Operation) string {
	successors := a.possibleSuccessors(from, op)
	if len(successors) == 0 {
		return ""
	}
	byMerit := a.leaderOrder(successors, from, op)
	rank := func(v string) int {
		fittestFirst := []fitness.Status{fitness.Fit, fitness.Marginal, fitness.StatusUnknown, fitness.Unfit}
		return slices.Index(fittestFirst, a.verdictDuring(v, op).Status)
	}
	return slices.MinFunc(successors, func(x, y string) int {
		return cmp.Or(byMerit(x, y), cmp.Compare(rank(x), rank(y)), trueFirst(x != op.In, y != op.In),
			trueFirst(len(a.concernsAbout(x)) == 0, len(a.concernsAbout(y)) == 0),
			cmp.Compare(a.writeTimeAfter(op, from, x), a.writeTimeAfter(op, from, y)))
	})
}

// possibleSuccessors returns the voters that could take over leadership from a host: they stay, answer, and
// have intact data.
func (a *assessment) possibleSuccessors(from string, op Operation) []string {
	return only(a.voters, func(v string) bool {
		return v != from && v != op.Out && !a.in.View.isDamaged(v) && a.in.View.voterAnswers(v)
	})
}

// leaderOrder returns a function that compares the given hosts as leaders, the best first. It counts what would
// make the leader move again. Write times are those among the voters after the operation.
func (a *assessment) leaderOrder(hosts []string, from string, op Operation) func(x, y string) int {
	write := func(v string) fitness.Figure { return a.writeTimeAfter(op, from, v) }
	merits := []func(string) bool{
		func(v string) bool { return !a.isWitness(v) },
		func(v string) bool { return a.hosts[v].Grade() != fitness.EtcdOnly }, // K3s's loop beside the leader needs an API server
		a.isLikelyToStayUp,
	}
	compare := func(x, y string) int {
		return cmp.Or(each(merits, func(has func(string) bool) int { return trueFirst(has(x), has(y)) })...)
	}
	// Speed is measured against the fastest of those that are equal so far.
	fastest := write(slices.MinFunc(hosts, func(x, y string) int { return cmp.Or(compare(x, y), cmp.Compare(write(x), write(y))) }))
	merits = append(merits,
		func(v string) bool { return !ClearlyFaster(write(v), fastest) },
		func(v string) bool { return !a.hasSeriousConcern(v) },
		func(v string) bool { return slices.Contains(op.Destination(), v) })
	return compare
}

// writeTimeAfter returns how long a write takes with a leader after an operation, in which the host from hands over. It is
// infinite if that is unknown.
func (a *assessment) writeTimeAfter(op Operation, from, leader string) fitness.Figure {
	after := lists.Without(a.voters, []string{op.Out, op.In})
	if from == op.In { // the operation is undone
		after = lists.Without(a.voters, []string{op.In})
	} else if a.hosts[op.In] != nil {
		after = append(after, op.In)
	}
	return cmp.Or(a.writeCost(after, []string{leader}).Write, fitness.Inf)
}

// isLikelyToStayUp reports whether nothing suggests that a host's etcd will stop.
func (a *assessment) isLikelyToStayUp(host string) bool {
	return a.hosts[host].checkShutdown() == nil &&
		!slices.ContainsFunc(a.troubles[host], func(t fitness.Reading) bool { return a.isDangerous(&t) })
}

// handsOverFirst reports whether an outgoing leader hands over before the new member joins. Usually it does,
// because that member copies the datastore from the leader. It waits if the new member is a better leader than
// all present voters, unless its own data, disk or memory are in doubt.
func (a *assessment) handsOverFirst(op Operation) bool {
	successors := a.possibleSuccessors(op.Out, op)
	if len(successors) == 0 || a.hosts[op.In] == nil || a.in.View.isDamaged(op.Out) || a.mayFail(op.Out) {
		return true
	}
	byMerit := a.leaderOrder(append(slices.Clone(successors), op.In), op.Out, op)
	return byMerit(op.In, slices.MinFunc(successors, byMerit)) >= 0
}

// LeadAway is the leader move that comes before a host goes into maintenance, in every mode; nil if
// the host does not lead. If no other voter is fit to lead, it goes to one that answers, because
// etcd would hand over to any of them.
func LeadAway(in Inputs, host, by string) *LeaderMove {
	a := assess(in)
	if !in.View.IsUsable() || a.leader != host {
		return nil
	}
	m := a.planMoveToFastest(func(v string) bool { return a.checkMayLead(v, a.mayLeadNow) == nil })
	if m == nil {
		m = a.planMoveToFastest(in.View.voterAnswers)
	}
	if m != nil {
		m.By, m.Why = by, host+" goes into maintenance; "+m.Why
	}
	return m
}
