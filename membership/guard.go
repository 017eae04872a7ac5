package membership

import "slices"

// guard is one condition for a change: a row of the tables below.
type guard struct {
	// codes are the codes of its refusals. One function may serve several rows.
	codes []Code
	// condition says in words what the guard requires, for internal/notes/conditions.md.
	condition string
	check     func(*assessment, change) []Refusal
	when      when
}

// when has the phases in which a guard is checked, for each kind of change. With idle, its refusals are
// also shown while no change is due.
type when struct {
	idle, swap, grow, shrink, removeDead, stepDown, stepUp, lead, hostDown phase
	// stop holds for every kind of change that stops a voter, so that none of them can forget a guard.
	stop phase
}

// phase is a point in a change at which conditions are checked, or a set of them.
type phase uint16

const (
	planning  phase = 1 << iota // before planning
	starting                    // before an operation's snapshot, its new member, or its restart
	promoting                   // before the newcomer gets its vote
	voting                      // before a vote is taken away
	removing                    // before the old voter is removed, in addition to voting
	automatic                   // before an automatic change; if the owner asked for it, there is only a warning
	stopping                    // before a voter goes down or restarts, each time

	untilStart = planning | starting
	untilVote  = untilStart | promoting
)

// exempt checks a guard in these phases, but ignores refusals about the voter that loses its vote
// or restarts: its trouble is why it goes.
func exempt(p phase) phase { return p << 8 }

// clusterGuards look at what etcd, Kubernetes and the agents answer.
//
// The removal of a dead voter is the way out of an emergency. So it needs only what makes it
// safe: a quorum that agrees on it (plan_remove_dead.go), a leader, and a datastore that takes the Lease.
var clusterGuards = []guard{
	{[]Code{ClusterReplaced}, "the cluster is the one that was recorded", fromInputs(guardClusterID),
		when{idle: planning, swap: untilStart, grow: untilStart, shrink: untilStart, removeDead: untilStart,
			stepDown: untilStart, stepUp: untilStart, lead: planning, hostDown: planning}},
	{[]Code{IdentityMismatch}, "each member belongs to one host", fromInputs(guardMemberIdentity),
		when{idle: planning, swap: untilVote | voting, grow: untilVote | voting, shrink: untilStart | voting,
			stepDown: untilStart, stepUp: untilStart, lead: planning, stop: stopping}},
	{[]Code{NoLeader}, "all voters that answer name one voter as leader", fromInputs(guardLeader),
		when{idle: planning, swap: untilVote | voting, grow: untilVote | voting,
			shrink: untilStart | voting, removeDead: untilStart | voting,
			stepDown: untilStart, stepUp: untilStart, lead: planning, stop: stopping}},
	{[]Code{AlarmRaised}, "etcd raises no alarm", fromInputs(guardAlarms),
		when{idle: planning, swap: untilVote | voting, grow: untilVote | voting,
			shrink: untilStart | voting, removeDead: untilStart | voting,
			stepDown: untilStart, stepUp: untilStart, lead: planning, stop: stopping}},
	{[]Code{DatabaseFull}, "every voter's database has room for the operation's records", fromInputs(guardDatabaseRoom),
		when{idle: planning, swap: planning, grow: planning, shrink: planning, stepDown: planning, stepUp: planning}},
	{[]Code{StaleRemoval}, "no removal is left over from another operation", fromInputs(guardRemovals),
		when{idle: planning, swap: untilVote | exempt(voting), grow: untilVote | exempt(voting),
			shrink: untilStart | exempt(voting), removeDead: untilStart | exempt(voting),
			stepDown: untilStart, stepUp: untilStart, stop: exempt(stopping)}},
	// Nobody can withdraw a deletion. So it must not hold the removal of that voter, if it is dead.
	{[]Code{NodeDeleted}, "with K3s, no voter's Node is being deleted", fromInputs(guardDeletedNodes),
		when{idle: planning, swap: untilVote | exempt(voting), grow: untilVote | exempt(voting),
			shrink: untilStart | exempt(voting), removeDead: exempt(untilStart | voting),
			stepDown: untilStart, stepUp: untilStart, stop: exempt(stopping)}},
	{[]Code{UnstartedMember}, "every voter has started once", fromInputs(guardVoters),
		when{idle: planning, swap: untilVote | exempt(voting), grow: untilVote | exempt(voting), shrink: untilStart | exempt(voting),
			stepDown: untilStart, stepUp: untilStart, lead: planning, stop: exempt(stopping)}},
	{[]Code{VoterNotResponding, VoterDown, DownOnPurpose}, "the etcd of every voter answers", fromInputs(guardVoters),
		when{idle: planning, swap: untilVote | exempt(voting), grow: untilVote | exempt(voting), shrink: untilStart | exempt(voting),
			stepDown: untilStart, stepUp: untilStart, lead: planning, stop: exempt(stopping)}},
	{[]Code{VoterNotResponding, VoterDown, DownOnPurpose}, "a quorum of the voters answers", fromInputs(guardQuorum),
		when{removeDead: exempt(starting | voting)}},
	{[]Code{VoterLagging, VoterUnhealthy}, "every voter is level and reports no error", fromInputs(guardVoters),
		when{idle: planning, swap: exempt(untilVote | voting), grow: untilVote | exempt(voting), shrink: exempt(untilStart | voting),
			stepDown: exempt(untilStart), stepUp: untilStart, stop: exempt(stopping)}},
	{[]Code{MembershipDisagrees}, "every voter lists the same members", fromInputs(guardMemberLists),
		when{idle: planning, swap: untilVote | exempt(voting), grow: untilVote | exempt(voting), shrink: untilStart | exempt(voting),
			stepDown: untilStart, stepUp: untilStart, stop: exempt(stopping)}},
	{[]Code{DowngradeOpen}, "no etcd downgrade is open", fromInputs(guardDowngrade),
		when{idle: planning, swap: untilVote | voting | stopping, grow: untilVote | voting, shrink: untilStart | voting | stopping,
			stepDown: untilStart | stopping, stepUp: untilStart | stopping}},
	{[]Code{UnsafeVersion, VersionSkew}, "every voter runs the same safe version of etcd", guardVersions,
		when{idle: planning, swap: exempt(untilStart | removing), grow: untilStart, shrink: exempt(untilStart | removing),
			stepDown: untilStart, stepUp: untilStart}},
	{[]Code{UnsafeVersion}, "with an older K3s, no Node has the role etcd without a member", fromInputs(guardStaleRoles),
		when{swap: untilStart, grow: untilStart}},
	{[]Code{DataDiffers}, "all voters store the same data", guardData,
		when{idle: planning, swap: exempt(untilStart | removing), grow: untilStart, shrink: exempt(untilStart | removing),
			stepDown: untilStart, stepUp: untilStart, stop: exempt(stopping)}},
	{[]Code{DataUncompared}, "the data of every voter were compared since it came back", fromInputs(guardCompared),
		when{swap: exempt(automatic), grow: exempt(automatic), shrink: exempt(automatic), hostDown: exempt(planning)}},
	{[]Code{LearnerPresent}, "no learner is there", fromInputs(guardLearners),
		when{idle: planning, swap: untilStart, grow: untilStart, shrink: untilStart,
			stepDown: untilStart, stepUp: untilStart, lead: planning, hostDown: planning}},
	{[]Code{BelowMinimum}, "three voters or more", fromInputs(guardCount),
		when{swap: untilStart, stepDown: untilStart, stepUp: untilStart}},
	{[]Code{BelowMinimum}, "three voters or more, or the one that the owner asked for", fromInputs(guardMinimum), when{idle: planning}},
	{[]Code{NoTolerance}, "the other voters are a quorum", guardRemainingQuorum, when{stop: stopping}},
	{[]Code{NoTolerance, HostNotReady}, "with K3s, another host runs an API server", guardOtherAPIServer, when{stop: stopping}},
	{[]Code{VoterNotResponding}, "system-upgrade-controller upgrades no voter", fromInputs(guardUpgrades),
		when{swap: exempt(untilStart), shrink: exempt(untilStart), stepDown: untilStart, stepUp: untilStart, stop: exempt(stopping)}},
	{[]Code{TooManyVoters}, "no more voters than can be judged", fromInputs(guardCount),
		when{idle: planning, swap: untilStart, grow: untilStart, shrink: untilStart, stepDown: untilStart, stepUp: untilStart}},
	{[]Code{BelowTarget, ExtraVoter, EvenTarget}, "as many voters as the target, which is odd", fromInputs(guardCount),
		when{idle: planning, swap: untilStart, stepDown: untilStart}},
	{[]Code{AtCeiling}, "room for one more member below the maximum", fromInputs(guardCount),
		when{idle: planning, swap: untilStart, grow: untilStart, stepDown: untilStart}},
	{[]Code{ForeignController}, "nobody else adds and removes members", fromInputs(guardForeign),
		when{idle: planning, swap: untilStart, grow: untilStart, shrink: untilStart, stepDown: untilStart, stepUp: untilStart}},
	{[]Code{LeaseHeld}, "no other program holds a Lease named fleet-regrade", fromInputs(guardLeases),
		when{idle: planning, swap: planning, grow: planning, shrink: planning, removeDead: planning,
			stepDown: planning, stepUp: planning, lead: planning, hostDown: planning}},
	{[]Code{MemberUnmapped}, "every voter is on a host of its own", fromInputs(guardHosts),
		when{idle: planning, swap: untilStart, grow: untilStart, shrink: untilStart,
			stepDown: untilStart, stepUp: untilStart, stop: stopping}},
	{[]Code{VoterNotResponding, VoterDown, DownOnPurpose}, "the agent of every voter answers", fromInputs(guardAgents),
		when{idle: planning, swap: untilStart, grow: untilStart, shrink: untilStart, stepDown: untilStart, stepUp: untilStart}},
	{[]Code{VoterNotResponding, VoterDown, DownOnPurpose}, "where agents run, the agent of every other voter answers", guardOtherAgents,
		when{stop: exempt(stopping)}},
	{[]Code{VoterNotResponding}, "no voter is shutting down", fromInputs(guardShutdown),
		when{swap: untilStart, grow: untilStart, shrink: untilStart, stepDown: untilStart, stepUp: untilStart, stop: exempt(stopping)}},
	{[]Code{PairUnreachable}, "all voters reach each other", guardPairs,
		when{idle: planning, swap: untilStart | exempt(removing), grow: untilStart, shrink: untilStart | exempt(removing),
			stepDown: untilStart, stepUp: untilStart, stop: exempt(stopping)}},
}

// gradeGuards are about K3s's servers. If they refuse a step down, another voter may still be
// swapped.
var gradeGuards = []guard{
	{[]Code{GradeNotFull, HostNotReady}, "every voter runs a full server, and its Node is Ready", guardGrades,
		when{idle: planning, swap: exempt(untilStart), grow: untilStart, shrink: exempt(untilStart), stepDown: exempt(untilStart)}},
	{[]Code{NoTolerance, NoRemovalActor}, "the others can do without the server that restarts", guardRestart, when{stepDown: untilStart}},
	{[]Code{StartWouldFail}, "the server that stops would start again", guardNextStart,
		when{stepDown: untilStart, stepUp: untilStart, stop: stopping}},
	{[]Code{VoterUnsteady}, "the quorum holds if the voters that have crashed lately do so again", guardUnsteadyVoters,
		when{stepDown: untilStart, stepUp: untilStart, stop: stopping}},
	{[]Code{NotQualified}, "a static load balancer keeps a server", guardLastBalancer, when{swap: automatic, stepDown: automatic}},
}

// fleetGuards look at the readings, the owner's settings and the past.
var fleetGuards = []guard{
	{[]Code{SamplesMissing, ProbeFailing}, "every voter has been measured for a window", guardSamples,
		when{idle: planning, swap: exempt(planning), grow: planning, shrink: exempt(planning), stepDown: exempt(planning)}},
	{[]Code{NotHeld}, "no voter has been unfit for less than a whole window", guardSamples, when{idle: planning}},
	{[]Code{ManyUnfit}, "no more voters are slow for one cause than may fail, or there is a better destination", guardCommonCause,
		when{idle: planning, swap: automatic, grow: automatic, stepDown: automatic, stepUp: automatic}},
	{[]Code{SnapshotFailed}, "in active mode the agent of a voter that stays can save a snapshot", guardSnapshotSaver,
		when{swap: planning, grow: planning, shrink: planning, removeDead: planning}},
	{[]Code{Paused}, "the owner has not paused Suffrage", guardPaused,
		when{swap: planning, grow: planning, shrink: planning, removeDead: planning, stepDown: planning, stepUp: planning, lead: planning}},
	{[]Code{DownOnPurpose}, "no host that votes is in maintenance", guardDowntime,
		when{idle: planning, swap: untilStart, grow: untilStart, shrink: untilStart,
			stepDown: untilStart, stepUp: untilStart, stop: stopping}},
	{[]Code{ReplacingCA}, "the fleet's CA is not being replaced", guardCAReplacement,
		when{swap: planning, grow: planning, shrink: planning, stepDown: planning, stepUp: planning}},
	{[]Code{SnapshotDue}, "no voter is about to save its scheduled snapshot", guardScheduledSnapshots,
		when{swap: planning, grow: planning, shrink: planning, stepDown: planning, stepUp: planning}},
	{[]Code{CooldownRunning}, "the cooldown after the last change is over", guardCooldown,
		when{swap: planning, grow: planning, shrink: planning, stepDown: planning, stepUp: planning}},
	{[]Code{CooldownRunning}, "the last operations could change something", guardRepeatedFailures, when{swap: automatic}},
	{[]Code{Futile}, "the last swaps of this kind helped", guardFutile, when{swap: automatic}},
	{[]Code{SamplesMissing}, "without agents: etcd's own round trips have been watched for a window", guardTrips, when{lead: automatic}},
	{[]Code{LeaderMovedBack, LeaderRests}, "the leader has not just moved, and nobody else moves it back", guardLeaderMoves,
		when{lead: automatic}},
}

// change is the change that the guards are asked about.
type change struct {
	kind ChangeKind
	// leaves is the voter that loses its vote or restarts, or nil.
	leaves *Member
	// exemptsLeaver: refusals about that voter do not count.
	exemptsLeaver bool
	// onlyCleansUp: the change fences and retires a host whose member is already removed.
	onlyCleansUp bool
	// newLeader is the voter that an automatic leader move has chosen.
	newLeader string
	// planClause names the plan at the end of a refusal that only delays it.
	planClause string
}

// isExempt reports whether a refusal does not count because it is about the voter that leaves.
func (c change) isExempt(r Refusal) bool {
	return c.exemptsLeaver && (r.Subject == c.leaves.Label() || r.Subject == c.leaves.ID)
}

// fromInputs makes a guard of a function that needs only the inputs.
func fromInputs(find func(Inputs) []Refusal) func(*assessment, change) []Refusal {
	return func(a *assessment, _ change) []Refusal { return find(a.in) }
}

// phases returns the phases in which a guard is checked for a kind of change.
func (w when) phases(k ChangeKind) phase {
	switch k {
	case NoChange:
		return w.idle
	case Swap:
		return w.swap | w.stop
	case Grow:
		return w.grow
	case Shrink:
		return w.shrink | w.stop
	case RemoveDead:
		return w.removeDead
	case StepDown:
		return w.stepDown | w.stop
	case StepUp:
		return w.stepUp | w.stop
	case Lead:
		return w.lead
	case GoDown:
		return w.hostDown | w.stop
	}
	return 0
}

// checkGuards returns the refusals of all guards for a change in a phase.
func (a *assessment) checkGuards(c change, at phase) []Refusal {
	return slices.Concat(
		a.checkGuardTable(clusterGuards, c, at),
		a.checkGuardTable(gradeGuards, c, at),
		a.checkGuardTable(fleetGuards, c, at))
}

// checkGuardTable returns the refusals of one table of guards for a change in a phase. Each row adds only the
// codes that it lists.
func (a *assessment) checkGuardTable(table []guard, c change, at phase) []Refusal {
	var out []Refusal
	for _, g := range table {
		phases := g.when.phases(c.kind)
		if phases&(at|exempt(at)) == 0 {
			continue
		}
		c.exemptsLeaver = phases&at == 0 && c.leaves != nil
		for _, r := range g.check(a, c) {
			if slices.Contains(g.codes, r.Code) && !c.isExempt(r) {
				out = append(out, r)
			}
		}
	}
	return out
}

// Guards returns the reasons not to change the members now, as far as the cluster itself shows
// them. What is unknown is a reason too.
//
// The guards do not rely on etcd's own checks. Its strict reconfiguration check counts a silent
// peer as connected for up to 2 min 45 s, and newer versions accept what older ones refused.
func Guards(in Inputs) []Refusal {
	if why := in.View.WhyUnusable(); why != "" {
		return []Refusal{in.View.unusableRefusal(why)}
	}
	out := assess(in).checkGuardTable(clusterGuards, change{}, planning)
	sortRefusals(out)
	return out
}
