package membership

import (
	"cmp"
	"slices"

	"suffrage/fitness"
)

// An operation moves etcd's leader away from a voter that leaves or restarts. On slow links each move makes
// some writes hang for seconds. So the leader goes straight to a voter where it can stay.

// hand moves leadership from a host to its heir.
func (m *motion) hand(step, from string) (*Act, []Refusal) {
	to := m.fleet.heir(from, *m.op)
	if to == "" {
		return nil, []Refusal{hold(LeaderNotMoved, from, "it must hand over leadership, but no other voter answers", "wait until another voter answers")}
	}
	return m.do(MoveLeader, step, to, m.inputs.View.memberOn(to).ID, "a handover is faster than an election"), nil
}

// heir returns the best voter to take over leadership from a host, or "" if none answers. If merit does not
// decide, the fitter one wins. The new voter comes after its equals, because it is the least proven.
func (a *assessment) heir(from string, op Operation) string {
	heirs := a.heirs(from, op)
	if len(heirs) == 0 {
		return ""
	}
	byMerit := a.byMerit(heirs, from, op)
	rank := func(v string) int {
		return slices.Index([]fitness.Status{fitness.Fit, fitness.Marginal, fitness.StatusUnknown, fitness.Unfit}, a.judge(v, op).Status)
	}
	return slices.MinFunc(heirs, func(x, y string) int {
		return cmp.Or(byMerit(x, y), cmp.Compare(rank(x), rank(y)), first(x != op.In, y != op.In))
	})
}

// heirs are the voters that could take over leadership from a host.
func (a *assessment) heirs(from string, op Operation) []string {
	return only(slices.Clone(a.voters), func(v string) bool {
		return v != from && v != op.Out && !a.in.View.damaged(v) && a.in.View.answers(v)
	})
}

// byMerit returns an order of the given hosts as leaders, the best first. It counts what would make the
// leader move again. Write times are those among the voters after the operation.
func (a *assessment) byMerit(hosts []string, from string, op Operation) func(x, y string) int {
	after := without(a.voters, []string{op.Out, op.In})
	if from == op.In { // the operation is undone
		after = without(a.voters, []string{op.In})
	} else if a.hosts[op.In] != nil {
		after = append(after, op.In)
	}
	write := func(v string) fitness.Figure { return cmp.Or(a.cost(after, []string{v}).Write, fitness.Inf) }
	merits := []func(string) bool{
		func(v string) bool { return !a.witness(v) },
		func(v string) bool { return a.hosts[v].Grade() != fitness.EtcdOnly }, // K3s's loop beside the leader needs an API server
		a.steady,
	}
	compare := func(x, y string) int {
		return cmp.Or(each(merits, func(has func(string) bool) int { return first(has(x), has(y)) })...)
	}
	// Speed is measured against the fastest of those that are equal so far.
	fastest := write(slices.MinFunc(hosts, func(x, y string) int { return cmp.Or(compare(x, y), cmp.Compare(write(x), write(y))) }))
	merits = append(merits,
		func(v string) bool { return !ClearlyFaster(write(v), fastest) },
		func(v string) bool { return slices.Contains(op.Destination(), v) })
	return compare
}

// steady reports whether nothing suggests that a host's etcd will stop.
func (a *assessment) steady(host string) bool {
	return a.hosts[host].shutsDown() == nil && !slices.ContainsFunc(a.troubles[host], func(t fitness.Reading) bool { return a.endangers(&t) })
}

// handsOverFirst reports whether an outgoing leader hands over before the new member joins. Usually it does,
// because that member copies the datastore from the leader. It waits if the new member is a better leader than
// all present voters, unless its own data, disk or memory are in doubt.
func (a *assessment) handsOverFirst(op Operation) bool {
	heirs := a.heirs(op.Out, op)
	if len(heirs) == 0 || a.hosts[op.In] == nil || a.in.View.damaged(op.Out) || a.mayFail(op.Out) {
		return true
	}
	byMerit := a.byMerit(append(slices.Clone(heirs), op.In), op.Out, op)
	return byMerit(op.In, slices.MinFunc(heirs, byMerit)) >= 0
}
