// Package membership decides which hosts should hold an etcd vote.
//
// The package is pure: Decide is a function of one value. [Inputs] hold everything that it
// looks at: the time, the owner's policy, one View of the cluster and its hosts, the readings
// of package fitness, and past operations. A [Decision] is one of four things: nothing
// needs doing, a planned change, the next step of an open operation, or the reasons why nothing
// is done. Inputs can be written as JSON. `suffrage replay` decides them again, with the same
// answer.
//
// The package uses no clock, network, file or logger. TestPure checks that.
//
// # Layers
//
// The prefix of a file names its layer. A file uses only its own layer and those below it.
// TestFilesPointDown checks that, and has no exceptions. From the top:
//
//	ask        other questions about the same inputs, such as: does etcd serve?
//	decide     Decide, which calls the layers below in order. Start here.
//	warn       what the owner should know, but what changes no plan (warn.go collects it)
//	operation  the next act of a change that has begun (operation_machine.go)
//	plan       the next change: a swap, a resize, a regrade, a removal
//	leader     which voter should lead
//	place      which hosts should vote (place_route.go), and which come last (place_concerns.go)
//	guard      what refuses a change (guard.go), a new voter (guard_candidate.go) or maintenance
//	measure    whether each host is fit, and who is to blame
//	model      the types of inputs, decisions and operations, with their plain methods
//
// A new rule goes into the layer whose question it answers. If it needs a helper from a higher
// layer, move that helper down. A rule returns a figure, a Refusal, or a value of package reason.
// No rule reads a sentence. Stored operations have a few facts only as text, which
// model_stored_text.go and reason.ParseUndoKind decode.
//
// A new signal needs no rule here: its row in fitness/signal.go makes it warn and rank.
//
// # Words
//
//	Host      a machine of the fleet: a name and one mesh address
//	Member    etcd's word; a Voter votes, a Learner does not yet
//	Standby   a host that holds no vote
//	Mark      what the owner says about a host: eligible, ineligible, pinned,
//	          witness (it votes, but should not lead)
//	View      one consistent observation of members, hosts and cluster facts
//	Swap      one voter in, one voter out
//	Destination  the hosts that should vote; swaps lead there
//	Regrade   restart a K3s server without its API server (a step down, to
//	          etcd-only) or with it again (a step up, to full); it keeps its vote
//	Soak      the time for which all voters must be healthy before one goes
//	Fence     a file that keeps the etcd of a host from starting
//	Unsteady  a voter that has crashed so recently that it may do so again
//	Guard     a condition for a change
//	Concern   a fact that lowers a host's rank; with a serious one the host comes last
//	Caution   a warning for the owner; JSON has its text, and for some a Note
//	Plan      what would be done, in steps
//	Operation a plan that was started, with its journal; later it is history
//	Act       the next thing to do for an open operation
//	Refusal   a reason not to act: a stable code, a subject, the figures
//
// # Promises
//
// These rules hold for all inputs, and decide_test.go checks them over generated ones:
//
//   - A plan never takes the vote of a pinned host, and never gives one to a host that is
//     not eligible.
//   - Nothing is planned while the membership is unknown.
//   - Nothing is planned automatically while a voter does not answer, or with fewer than
//     three voters. Exception: the clean-up of a K3s server that Suffrage removed while it
//     was away (planReturnedCleanUp). It moves no vote. The other exception needs the
//     owner's order: the replacement of a silent voter (plan_silent.go).
//   - A silent voter is removed by that order only while all other voters answer, and a
//     candidate has passed every check. A new voter follows in every mode, and during a pause.
//
// An operation goes on one Act at a time. Each Act follows from the View, not from what was
// done before. So if a controller dies, the next one finds the same next Act. Package memtest
// checks that on a model cluster, at every point where a process may die.
package membership
