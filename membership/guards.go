package membership

import (
	"slices"
	"strings"
)

// guard is one condition for a change: a row of the tables below.
type guard struct {
	// codes are the codes of its refusals. One function may serve several rows.
	codes []Code
	// asks is the condition in words, for docs/reference/conditions.md.
	asks string
	find func(*assessment, change) []Refusal
	// when has one word for each column. Its letters are the moments at which the guard is
	// asked about that kind of change.
	when string
}

// The moments at which guards are asked. A capital letter ignores refusals about the voter that
// loses its vote or restarts: its trouble is why it goes.
const (
	planning = 'p' // before planning
	starting = 's' // before an operation's snapshot, its new member, or its restart
	giving   = 'g' // before the newcomer gets its vote
	voting   = 'v' // before a vote is taken away, and before a voter restarts
	removing = 'r' // before the old voter is removed, in addition to voting
	unasked  = 'a' // before an automatic change; if the owner asked for it, there is only a warning
)

// columns are the kinds of change in the order of the tables. NoChange is for what is shown
// while nothing is to be done.
var columns = []ChangeKind{NoChange, Swap, Grow, Shrink, RemoveDead, StepDown, StepUp, Lead, GoDown}

// clusterGuards look at what etcd, Kubernetes and the agents answer.
//
// The removal of a dead voter is the way out of an emergency. So it needs only what makes it
// safe: a quorum that agrees on it (dead.go), a leader, and a datastore that takes the Lease.
var clusterGuards = []guard{
	//                                                                                      nothing swap grow shrink dead down up lead off
	{[]Code{ClusterReplaced}, "the cluster is the one that was recorded", seen(guardIdentity), "p ps ps ps ps ps ps p p"},
	{[]Code{IdentityMismatch}, "each member belongs to one host", seen(guardOneMember), "p psgv psgv psv - psv psv p p"},
	{[]Code{NoLeader}, "all voters that answer name one voter as leader", seen(guardLeader), "p psgv psgv psv psv psv psv p p"},
	{[]Code{AlarmRaised}, "etcd raises no alarm", seen(guardAlarms), "p psgv psgv psv psv psv psv p p"},
	{[]Code{DatabaseFull}, "every voter's database has room for the operation's records", seen(guardDatabaseRoom), "p p p p - p p - -"},
	{[]Code{StaleRemoval}, "no removal is left over from another operation", seen(guardRemovals), "p psgV psgV psV psV psV psV - P"},
	{[]Code{UnstartedMember}, "every voter has started once", seen(guardVoters), "p psgV psgV psV - psV psV p P"},
	{[]Code{VoterNotResponding, VoterDown, DownOnPurpose}, "the etcd of every voter answers", seen(guardVoters), "p psgV psgV psV - psV psV p P"},
	{[]Code{VoterNotResponding, VoterDown, DownOnPurpose}, "a quorum of the voters answers", seen(guardQuorum), "- - - - SV - - - -"},
	{[]Code{VoterLagging, VoterUnhealthy}, "every voter is level and reports no error", seen(guardVoters), "p PSGV psgV PSV - PSV psV - P"},
	{[]Code{MembershipDisagrees}, "every voter lists the same members", seen(guardOpinions), "p psgV psgV psV - psV psV - P"},
	{[]Code{DowngradeOpen}, "no etcd downgrade is open", seen(guardDowngrade), "p psgv psgv psv - psv psv - -"},
	{[]Code{UnsafeVersion, VersionSkew}, "every voter runs the same safe version of etcd", guardVersions, "p PSR ps PSR - ps ps - -"},
	{[]Code{DataDiffers}, "all voters store the same data", guardData, "p PSR ps PSR - ps ps - P"},
	{[]Code{DataUncompared}, "the data of every voter were compared since it came back", seen(guardCompared), "- A A A - - - - P"},
	{[]Code{LearnerPresent}, "no learner is there", seen(guardLearners), "p ps ps ps - ps ps p p"},
	{[]Code{BelowMinimum}, "three voters or more", seen(guardCount), "- ps - - - ps ps - -"},
	{[]Code{BelowMinimum}, "three voters or more, or the one that the owner asked for", seen(guardFew), "p - - - - - - - -"},
	{[]Code{NoTolerance}, "the other voters are a quorum", guardRest, "- - - - - - - - p"},
	{[]Code{TooManyVoters}, "no more voters than can be judged", seen(guardCount), "p ps ps ps - ps ps - -"},
	{[]Code{BelowTarget, ExtraVoter, EvenTarget}, "as many voters as the target, which is odd", seen(guardCount), "p ps - - - ps - - -"},
	{[]Code{AtCeiling}, "room for one more member below the maximum", seen(guardCount), "p ps ps - - ps - - -"},
	{[]Code{ForeignController}, "nobody else adds and removes members", seen(guardForeign), "p ps ps ps - ps ps - -"},
	{[]Code{MemberUnmapped}, "every voter is on a host of its own", seen(guardHosts), "p ps ps ps - ps ps - p"},
	{[]Code{VoterNotResponding, VoterDown, DownOnPurpose}, "the agent of every voter answers", seen(guardAgents), "p ps ps ps - ps ps - -"},
	{[]Code{VoterNotResponding, VoterDown, DownOnPurpose}, "where agents run, the agent of every other voter answers", guardOtherAgents, "- - - - - - - - P"},
	{[]Code{VoterNotResponding}, "no voter is shutting down", seen(guardShutdown), "- ps ps ps - ps ps - P"},
	{[]Code{PairUnreachable}, "all voters reach each other", guardPairs, "p psR ps psR - ps ps - P"},
}

// gradeGuards are about K3s's servers. If they refuse a step down, another voter may still be
// swapped.
var gradeGuards = []guard{
	//                                                                                      nothing swap grow shrink dead down up lead off
	{[]Code{GradeNotFull, HostNotReady}, "every voter runs a full server, and its Node is Ready", guardGrades, "p PS ps PS - PS - - -"},
	{[]Code{NoTolerance, NoRemovalActor}, "the others can do without the server that restarts", guardRestart, "- - - - - ps - - -"},
}

// fleetGuards look at the readings, the owner's settings and the past.
var fleetGuards = []guard{
	//                                                                                      nothing swap grow shrink dead down up lead off
	{[]Code{SamplesMissing, ProbeFailing}, "every voter has been measured for a window", guardSamples, "p P p P - P - - -"},
	{[]Code{NotHeld}, "no voter has been unfit for less than a whole window", guardSamples, "p - - - - - - - -"},
	{[]Code{ManyUnfit}, "no more voters are slow for one cause than may fail, or there is a better destination", guardMany, "p a a - - a a - -"},
	{[]Code{SnapshotFailed}, "in active mode the agent of a voter that stays can save a snapshot", guardSaver, "- p p p p - - - -"},
	{[]Code{Paused}, "the owner has not paused Suffrage", guardPaused, "- p p p p p p p -"},
	{[]Code{DownOnPurpose}, "no host that votes is down on purpose", guardDowntime, "p ps ps ps - ps ps - p"},
	{[]Code{SnapshotDue}, "no voter is about to save its scheduled snapshot", guardSnapshots, "- p p p - p p - -"},
	{[]Code{CooldownRunning}, "the cooldown after the last change is over", guardCooldown, "- p p p - p p - -"},
	{[]Code{CooldownRunning}, "the last operations could change something", guardFruitless, "- a - - - - - - -"},
	{[]Code{Futile}, "the last swaps helped", guardFutile, "- a - - - - - - -"},
	{[]Code{SamplesMissing}, "without agents: etcd's own round trips have been watched for a window", guardTrips, "- - - - - - - a -"},
	{[]Code{LeaderMovedBack, LeaderRests}, "the leader has not just moved, and nobody else moves it back", guardLeaderMoves, "- - - - - - - a -"},
}

// change is the change that the guards are asked about.
type change struct {
	kind ChangeKind
	// leaves is the voter that loses its vote or restarts, or nil.
	leaves *Member
	// spares: refusals about that voter do not count.
	spares bool
	// then is the plan in words, for refusals that only delay it.
	then string
}

// spared reports whether a refusal does not count because it is about the voter that leaves.
func (c change) spared(r Refusal) bool {
	return c.spares && (r.Subject == c.leaves.Label() || r.Subject == c.leaves.ID)
}

// seen makes a guard of a function that needs only the inputs.
func seen(find func(Inputs) []Refusal) func(*assessment, change) []Refusal {
	return func(a *assessment, _ change) []Refusal { return find(a.in) }
}

// moments are the moments at which the guard is asked about a kind of change.
func (g guard) moments(k ChangeKind) string {
	word, rest := "", g.when
	for range slices.Index(columns, k) + 1 {
		word, rest, _ = strings.Cut(rest, " ")
	}
	return word
}

// against gives the guards' refusals of a change at a moment.
func (a *assessment) against(c change, at rune) []Refusal {
	return slices.Concat(a.ask(clusterGuards, c, at), a.ask(gradeGuards, c, at), a.ask(fleetGuards, c, at))
}

func (a *assessment) ask(table []guard, c change, at rune) []Refusal {
	var out []Refusal
	for _, g := range table {
		moments := g.moments(c.kind)
		capital := strings.ContainsRune(moments, at+'A'-'a')
		if !capital && !strings.ContainsRune(moments, at) {
			continue
		}
		c.spares = capital && c.leaves != nil
		for _, r := range g.find(a, c) {
			if slices.Contains(g.codes, r.Code) && !c.spared(r) {
				out = append(out, r)
			}
		}
	}
	return out
}

// Guards gives the reasons not to change the members now, as far as the cluster itself shows
// them. What is unknown is a reason too.
//
// The guards do not rely on etcd's own checks. Its strict reconfiguration check counts a silent
// peer as connected for up to 2 min 45 s, and newer versions accept what older ones refused.
func Guards(in Inputs) []Refusal {
	if why := in.View.unusable(); why != "" {
		return []Refusal{in.View.unread(why)}
	}
	out := assess(in).ask(clusterGuards, change{}, planning)
	sortRefusals(out)
	return out
}
