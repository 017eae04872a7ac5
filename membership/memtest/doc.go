// Package memtest is a model cluster that behaves like etcd on hosts, and a
// seeded simulator that drives membership.Decide and control.Operator over it,
// in virtual time, in one goroutine. maintenance_test.go adds control.Maintainer
// and control.Rollouts.
//
// What the model takes from etcd (internal/notes/etcd.md): every change and every linearizable read needs a leader and a
// quorum; the strict check before a change is blind to a frozen or vanished
// peer; a learner is promoted from 90 % of the leader's log on, frozen or not;
// one learner at most; an ID depends on the second and is dead for ever once
// removed; a removed process exits when it hears of it; a removed leader costs
// an election; a call may be done without an answer, or be answered with an
// error and be done seconds later.
//
// What it takes from hosts: everything on disk survives, everything else does
// not, and the power may go between any two writes.
//
// What it leaves out: the contents of the datastore, versions and certificates
// (the guards for those have their own tables), and messages between members.
//
// Every change in the model is checked against the invariants at once
// (check.go); a violation panics with its text and the simulator prints the
// seed, the trace and the command that runs it again.
//
// The invariants, and where each is checked (check.go; cause.go for the owner's
// refusals). mutants_test.go breaks the product in one place each and wants this
// package to find it.
//
//	 1  n, n+1, n voters, within the maximum       checkState
//	 2  one operation, one learner                 checkJournalWrite, checkState
//	 3  no add, no restart unless all are healthy  checkAdd, checkRestart, checkEtcdOnlyCount
//	 4  quorum holds after the change              checkPromotion, checkRemoval
//	 5  new voter: healthy, caught up, soaked      checkRemovalRequest, checkRemoval
//	 6  no leader is removed, none restarted       checkRemovalRequest, checkRemoval, checkRestart
//	 7  a removal counts when the list says so     checkOutcome
//	 8  no removed host comes back                 checkStart, checkRemovedStart, checkState, checkOutcome
//	 9  nothing is deleted                         checkState, checkOrder
//	10  a snapshot comes first                     checkAdd
//	11  Lease and Term, at every call              checkSender, Order, checkHolder
//	12  an unanswered call is checked first        checkAdd, checkOutcome, whyUnhealthy
//	13  pins and eligibility                       checkAdd, checkPromotion, checkRemovalRequest
//	14  dry-run begins nothing, and a requested    checkModeActive, checkUndoStep
//	    undo only goes back
//	15  nothing is repaired by removing            checkDecision, checkMayChange, checkRemoval, whyUnfounded
//	    or by cleaning up after others             checkOwnCleanUp
//	16  no second cluster                          checkStart
//	17  the leader moves to who answers, not back  checkLeaderMove, checkMoveRecorded
//	18  one host is in maintenance, and the rest   checkHostDown, checkNoMaintenance
//	    is a quorum; no vote moves meanwhile
//	19  maintenance never costs the quorum; work   maintenance_test.go
//	    is done once; a restore starts none
//	20  K3s: never fewer ready API servers than    checkAPIServerReplaced, checkAPIServerStopped, checkStepDownUndone
//	    before a swap; none outlives its member
//	21  K3s: a server that would not start is      checkWouldStart, checkChosen
//	    never restarted, and gets no vote
//	22  no voter is stopped while another one      checkOthersSteady, unsteady_test.go, maintenance_test.go
//	    may crash, if the quorum needs them
//	23  a silent voter is replaced only in time,   checkSilentRemoval, silent_test.go
//	    beside a standby; a new voter follows
//
// A regrade keeps the members, and ends with the right grade and a kubelet (checkRegradeOutcome).
// An automatic step up comes hours after the step down, unless another voter's swap waits for it (isRegradeDue).
//
// The model does not verify snapshots (10) or create clusters (16). The packages that do so
// have their own tests.
package memtest
