package memtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// mutants are the product, or what it stands on, broken by hand in one place
// each. The simulator that finds nothing wrong with one of them is of no use.
var mutants = []struct {
	invariant, what string // one of those in doc.go; leader for the leader's days; own for the tests beside the file
	file            string // in membership
	was, is         string
}{
	{"2", "a lost holder's writes are taken", "memtest/lease.go", "if c.Lease.Holder != holder || c.Lease.Term != term {", "if false {"},
	{"3", "the guards are not asked again before the add", "operation_forward.go", "return m.checkGuards(starting)", "return nil"},
	{"3", "a voter that does not answer holds nothing back", "guard_voters.go", "for _, m := range in.View.Voters() {\n\t\tlag", "for _, m := range respondingVoters(in.View) {\n\t\tlag"},
	{"4", "a promotion does not look at the voters", "operation_forward.go", "if refusals := append(m.checkGuards(promoting), m.checkCriticalLearner()...); len(refusals) > 0 {", "if refusals := append(m.checkGuards(promoting), m.checkCriticalLearner()...); false {"},
	{"5", "the newcomer's lag is not looked at", "operation_soak.go", "if lag <= maxLagVoting {", "if lag <= 1<<60 {"},
	{"5", "no soak", "operation_soak.go", "soaked < soak.Std() && m.op", "soaked < 0 && m.op"},
	{"5", "a voter is removed while another is in trouble", "operation_soak.go", "slices.Concat(m.checkNewVoter(), others, m.checkGuards(removing))", "m.checkNewVoter()"},
	{"5", "a newcomer that is no longer a candidate takes the vote", "operation_soak.go", "if refusals := m.checkStillQualified(); len(refusals) > 0 {", "if refusals := m.checkStillQualified(); false {"},
	{"6", "a leader is removed", "operation_soak.go", "case !m.outgoingLeads():", "case true:"},
	{"7", "a removal counts when it is asked for", "operation_machine.go", `Takes() && m.outgoing == nil }`, `Takes() && (m.outgoing == nil || m.requestedRemoval(m.op.Out) != nil) }`},
	{"8", "no fence", "operation_removal.go", "case s != nil && !fenced:", "case false:"},
	{"8", "the newcomer is removed unfenced", "operation_undo.go", "if s != nil && !s.Fenced && !needed {", "if false && needed {"},
	{"8", "the fence stays on a host that keeps its vote", "operation_undo.go", "case s != nil && s.Barred():", "case false:"},
	{"8", "a fence that no start has proven is not lifted", "../fitness/server.go", "return s.Fenced || s.Unproven", "return s.Fenced"},
	{"8", "a server that joins by itself is left with a silent agent", "operation_undo.go", "return nil, m.refuseUnproven(FenceNotProven, m.op.In, \"its server may still", "return m.finish(Undone, m.op.TurnedBack) // (\""},
	{"8", "a start from before is left to come", "operation_undo.go", "if started && s.Term < m.op.Term && !m.haveStartsExpired(s) {", "if false {"},
	{"8", "a swap ends while its start is under way", "operation_undo.go", "if m.mayStillStart() {", "if false {"},
	{"8", "an order outlives the controller's wait", "model_act.go", "joinCallTime = joinOrderTime + callTime", "joinCallTime = callTime"},
	{"8", "a silent host is removed although it has not stored the swap", "operation_asleep.go", "return m.op.isSwapStored() && m.silentFor", "return m.silentFor"},
	{"8", "a host that has stored the swap joins again", "memtest/host.go", `case h.swap != "" && c.k3s != nil &&`, "case false &&"},
	{"8", "a vote that the quorum needs is fenced", "operation_removal.go", "(s.Fenced || m.isResizingAtTwo())", "s.Fenced"},
	{"9", "a datastore is deleted", "memtest/host.go", "c.check.noteSetAside(h)\n\t\t\t\th.Aside, h.Data = append(h.Aside, h.Data), \"\"", "c.check.noteSetAside(h)\n\t\t\t\th.Data = \"\""},
	{"9", "a voter's host is retired", "operation_removal.go", "m.beginAct(Fence, step, m.op.Out", "m.beginAct(Retire, step, m.op.Out"},
	{"23", "a silent voter is replaced too early", "model_silence.go",
		"return max(p.ReplaceSilentAfter.Std(), MinSilence)", "return MinSilence"},
	{"23", "a replacement does not look at its conditions again", "operation_silent.go",
		"return m.fleet.checkSilentRemoval(*m.outgoing)", "return nil"},
	{"23", "a pause keeps the fleet at two", "guard_timing.go", "a.unfinished != nil && c.kind == Grow", "false"},
	{"10", "no snapshot", "operation_forward.go", "case m.op.Snapshot == nil:", "case false:"},
	{"11", "orders without a Term", "control/operator.go",
		"order := membership.Order{Verb: a.Verb, Term: o.Journal.Term(),", "order := membership.Order{Verb: a.Verb,"},
	{"11", "the agent does not look at the Term", "memtest/host.go", "if o.Term < h.Seen {", "if false {"},
	{"11", "turning back does not show the Term to the outgoing host", "operation_undo.go", "s.Term < m.op.Term:", "false:"},
	{"11", "the Lease is not read before the act", "memtest/lease.go", "if name != \"journal\" && p.c.Now.After(p.deadline) {", "if false {"},
	{"12", "an add without an answer is repeated", "operation_machine.go",
		"if (m.op.InMember == \"\" || again) && m.op.isNewMember(x) {", "if again && false {"},
	{"13", "a pin does not turn back", "operation_undo.go", "m.inputs.View.host(m.op.Out).Mark.IsPinned():", "false:"},
	{"13", "a host that is no longer eligible is promoted", "operation_undo.go", "!m.inputs.View.host(m.op.In).Mark.IsEligible():", "false:"},
	{"14", "dry-run acts", "control/operator.go", "case !d.MayAct():", "case false:"},
	{"15", "somebody else's change is ignored", "operation_machine.go", "if len(changes) == 0 {", "if true {"},
	{"15", "a server that the owner has removed is fenced", "guard_returned.go", "if s.Barred() && slices", "if slices"},
	{"15", "the owner is called for a silent agent that is well", "guard_candidate.go", "&& h.Reachable && h.Facts.Server == nil", "&& h.Facts.Server == nil"},
	{"15", "a stopped operation leaves its removal armed", "operation_machine.go", "case m.requestedRemoval(m.op.Out) != nil: //", "case false: //"},
	{"15", "an operation that somebody else ended leaves its fence", "operation_machine.go", "case fenced != nil && m.canUnfence(fenced.Host):", "case false:"},
	{"3", "a voter is restarted on an old look", "control/operator.go", "if err := o.Members.Spare(ctx, a.Member); err != nil {", "if err := error(nil); err != nil {"},
	{"3", "a restart asks less than a host that goes down", "operation_regrade.go", "leaves: x}, stopping)", "leaves: x}, voting)"},
	{"6", "a leader is restarted", "operation_regrade.go", "if m.leader == host {", "if false {"},
	{"11", "a regrade from before is left to come", "operation_regrade.go", "undoing && s.Term < m.op.Term:", "false:"},
	{"12", "a regrade counts when its settings are written", "memtest/facts.go", "if h.Running && h.runs != h.settings {", "if false {"},
	{"15", "the number of voters holds a step up back", "guard.go", "which is odd\", fromInputs(guardCount),\n\t\twhen{", `which is odd", fromInputs(guardCount), when{stepUp: untilStart, `},
	{"15", "a number of voters holds a due step up back", "plan_resize.go", "if up := a.dueStepUp(); up != nil && n >= 3 {", "if up := a.dueStepUp(); false {"},
	{"16", "a host starts as a member of no cluster", "control/operator.go", "Operation: op.ID, Member: a.Member}", "Operation: op.ID, Member: \"new\"}"},

	{"18", "a host goes down beside a silent voter", "guard.go", "stop: exempt(stopping)}},\n\t{[]Code{VoterNotResponding, VoterDown, DownOnPurpose}, \"a quorum", `}}, {[]Code{VoterNotResponding, VoterDown, DownOnPurpose}, "a quorum`},
	{"18", "a vote moves while a host goes down", "guard.go", "guardDowntime,\n\t\twhen{idle: planning, swap: untilStart, grow: untilStart, shrink: untilStart,\n", "guardDowntime, when{idle: planning, stop: stopping}}, //"},
	{"18", "a host goes down beside an operation", "guard_maintenance.go", "if in.Open != nil {", "if false {"},
	{"18", "two persons take the same host down", "guard_maintenance.go", "case own != nil && own.By != by:", "case false:"},
	{"18", "two hosts go down at once", "guard_maintenance.go",
		"if a.in.View.VoterOn(d.Host) != nil || c.kind == NoChange || c.kind == GoDown && locks {",
		"if c.kind != GoDown && (a.in.View.VoterOn(d.Host) != nil || c.kind == NoChange && locks) {"},

	{"19", "a voter goes down while another one's agent is silent", "guard_hosts.go", "return guardAgents(a.in)", "return nil"},
	{"19", "a voter goes down while another one shuts down", "guard_hosts.go", "checkShutdown(); r != nil {", "checkShutdown(); false {"},
	{"19", "a restored rollout goes on", "rollout/step.go", "if in.View.IsClusterReplaced() {", "if false {"},
	{"19", "a standby goes down in a restored cluster", "guard_maintenance.go", " || r.Code == ClusterReplaced", ""},
	{"19", "the guards are not checked again after the drain", "control/maintain.go", "if err = m.checkMayGoDown(in, host, by); err == nil {", "if err == nil {"},

	{"20", "the old API server outlives its member", "operation_soak.go", "return m.stepDownOutgoing()", "return m.removeOutgoing()"},
	{"20", "the old API server stops before the new one is ready", "operation_soak.go", "return m.checkNewcomerServes()", "return nil"},
	{"20", "an undone swap leaves its server etcd-only", "operation_stepdown.go", "case mayRestart && (", "case false && mayRestart && ("},
	{"20", "a regrade ends without a kubelet", "model_node.go", ` || s.Checks.Kubelet != ""`, ""},
	{"20", "a sleeper that has woken is removed", "operation_removal.go", "removal.Held && m.outgoingMayHaveWoken():", "false:"},

	{"21", "a regrade ignores the next start", "guard_start.go", "if c.leaves == nil {", "if c.leaves == nil || c.kind.Regrades() {"},
	{"21", "a host goes down although it would not start", "guard.go",
		"guardNextStart,\n\t\twhen{stepDown: untilStart, stepUp: untilStart, stop: stopping}}",
		"guardNextStart,\n\t\twhen{stepDown: untilStart, stepUp: untilStart}}"},
	{"21", "a host that would not start gets a vote", "guard_candidate.go", "untilStart, needWorkingK3s}", "0, needWorkingK3s}"},
	{"21", "only the plan asks whether the newcomer starts", "guard_candidate.go",
		"untilStart, needWorkingK3s}", "planning, needWorkingK3s}"},
	{"21", "a host that crashes gets a vote", "guard_start.go",
		"func(p fitness.K3sProblem) bool { return p.FailsStart })", "predictsFailedStart)"},
	{"21", "a server that would be no agent is swapped", "guard_start.go", "&& p.Code != tokenWrongCode", "&& false"},
	{"21", "a lost step down is ordered again", "operation_stepdown.go",
		"case m.inputs.View.restartProblem(m.op.Out) != nil:", "case false:"},
	{"21", "an undo restarts the outgoing server", "operation_stepdown.go", "case mayRestart && (", "case (mayRestart || true) && ("},
	{"21", "an undo restarts the newcomer", "operation_undo_clients.go", "case m.inputs.View.restartProblem(in) != nil:", "case false:"},
	{"21", "an undone regrade waits for the repair", "operation_regrade.go",
		"undoing && m.inputs.View.restartProblem(m.op.Regrade) != nil:", "false:"},
	{"22", "a voter is stopped beside one that crashes", "guard_unsteady.go", "if len(others) <= spare {", "if len(others) <= spare+1 {"},
	{"22", "a swap waits for the end of the crashes", "operation_stepdown.go",
		"case m.fleet.findQuorumThreats(m.op.Out) != nil:", "case false:"},
	{"22", "an undone regrade waits for the end of the crashes", "operation_regrade.go",
		"undoing && m.isRestartRisky(m.op.Regrade):", "false:"},
	{"22", "a step up and a crashing voter wait for each other", "guard_grades.go", " && !a.holdsUpStepUp(c, v) {", " {"},

	{"leader", "it moves for a hair", "model_compare.go", "now >= leadFactor*then && now-then >= leadGain", "now > then"},
	{"leader", "each move is as easy as the first", "guard_leader.go", "2 * a.in.Policy.Window() << (len(moves) - 1)", "2 * a.in.Policy.Window()"},
	{"leader", "there is no budget", "guard_leader.go", "if len(moves) >= maxLeaderMoves {", "if false {"},
	{"leader", "the guards are not asked", "leader.go", "(now, w)), a.checkAutomaticLeaderMove(w.Leader)", "(now, w)), nil"},
	{"leader", "somebody who moves it back is ignored", "guard_leader.go", "last.Error == \"\" && last.From == a.leader", "false && last.From == a.leader"},
	{"leader", "a voter that is behind may lead", "guard_leader.go", "case top-m.AppliedIndex > maxLagVoting:", "case false:"},
	{"leader", "a host that shuts down may lead", "guard_leader.go", "case h.Reachable && h.Facts.ShuttingDown:", "case false:"},
	{"leader", "a host that its owner excluded may lead", "guard_leader.go", "case h.Mark.Eligible != nil && !h.Mark.Eligible.Value:", "case false:"},
	{"leader", "an unfit host may lead", "guard_leader.go",
		"case a.in.View.HasAgents() && v.Status != fitness.Fit && v.Status != fitness.Marginal:", "case false:"},
	{"own", "a Lease is taken before it has expired", "../lease/take.go", "if left > 0 {", "if false {"},
	{"own", "a renewal does not restart the wait", "../lease/take.go", "seen.Version != old.Version || c.firstSeenAt", "c.firstSeenAt"},
	{"own", "another program's Lease is taken", "../lease/take.go", "case unchanged < f.Duration:", "case false:"},
	{"own", "a Lease that was never held is free at once", "../lease/take.go", "r.Holder == Holder{} && r.Term != 0:", "r.Holder == Holder{}:"},
	{"own", "an order needs no Term", "host/order.go", "case o.Term == 0:", "case false:"},
	{"own", "a member starts on an old datastore", "host/server.go", "case hasData && !isRetry:", "case false:"},
	{"own", "a member starts beside a running one", "host/server.go", "case unit.Running:", "case false:"},
	{"own", "a fence counts as proven without a start", "host/fence.go", "if !f.Proven.IsZero() {", "if true {"},
	{"own", "a pair that nobody measured counts as fast", "../fitness/blame.go", "every &^= doubtful", "every &^= 0"},
	{"own", "a step that is done runs again", "../internal/base/procedure/procedure.go", "if s.Done != nil {", "if false {"},
}

// TestMutantsFit: what a mutant changes stands in the product once. Without it the
// table grows old unseen, since make test does not build mutants.
func TestMutantsFit(t *testing.T) {
	for _, m := range mutants {
		source, err := os.ReadFile(filepath.Join("..", m.file))
		if err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(string(source), m.was); n != 1 {
			t.Errorf("%s: %s has %q %d times, want once: bring the table up to date", m.what, m.file, m.was, n)
		}
	}
}
