package memtest

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// Violation is a broken invariant.
type Violation string

func (v Violation) Error() string { return string(v) }

// checker checks the invariants of doc.go at every change of the model. It excuses a caller only for what broke
// after the view on which that caller decided.
type checker struct {
	c       *Cluster
	voters  int  // how many there are between operations
	foreign bool // somebody else changed the members: their number is not ours
	ops     map[string]membership.Operation
	// When somebody else last changed the members, and when each operation's first view was taken.
	foreignAt time.Time
	opened    map[string]time.Time
	alarmAt   time.Time
	cutAt     time.Time
	changed   time.Time // the change of members before the newest
	modeAt    time.Time
	adds      map[string]string    // operation → the member that it added
	votes     map[string]time.Time // member → since when it votes
	taken     map[string]time.Time // operation → when somebody else changed what was not its own
	stranger  string               // the operation and the member, while somebody else added one and changed nothing else
	owner     []membership.Request // all that the owner asked for, the newest last
	lost      bool                 // there were fewer voters than wanted from the start
	giver     *Caller              // of the newest order
	ledFrom   map[string]time.Time // host → when a leader move left it

	removedServing bool            // an undo has removed a voter that still had clients
	undoRequested  map[string]bool // the operations that the owner wants undone
	mustEnd        map[string]bool // the operations that may go on outside mode active: see noteProgress

	// These are set once the owner has ordered that a silent voter is replaced.
	firstTarget int                  // the target before any request
	answered    map[string]time.Time // member → when a controller last saw it answer
	replaced    []string             // the members that were removed by that order
}

// reset records the present number of voters, and begins with no operations.
func (k *checker) reset() {
	k.voters = len(k.c.Voters())
	k.ops, k.adds, k.taken = map[string]membership.Operation{}, map[string]string{}, map[string]time.Time{}
	k.ledFrom, k.undoRequested, k.mustEnd = map[string]time.Time{}, map[string]bool{}, map[string]bool{}
	k.opened, k.votes = map[string]time.Time{}, map[string]time.Time{}
}

// fail ends the run by panicking with a Violation.
func (k *checker) fail(format string, args ...any) { panic(Violation(fmt.Sprintf(format, args...))) }

// checkState checks the invariants that hold at every moment: the numbers of members and of datastores, and the
// fences. It also notes since when each member answers.
func (k *checker) checkState() {
	c := k.c
	n, learners := 0, 0
	for _, m := range c.Members {
		if c.Removed[m.ID] {
			k.fail("removed member %s is listed again", m.ID)
		}
		if m.Learner {
			learners++
		} else {
			n++
		}
	}
	if learners > 1 {
		k.fail("%d learners", learners)
	}
	k.checkEtcdOnlyCount()
	if !k.foreign && (n < k.voters || n > k.voters+1 || n+learners > c.Policy.Maximum) {
		k.fail("%d voters and %d learners; there were %d, the maximum is %d", n, learners, k.voters, c.Policy.Maximum)
	}
	for _, m := range c.Members {
		if h := c.Host(m.Host); !c.answers(m) {
			h.answersAt = time.Time{}
		} else if h.answersAt.IsZero() {
			h.answersAt = c.Now
		}
	}
	for _, h := range c.Hosts {
		have := len(h.Aside)
		if h.Data != "" {
			have++
		}
		if have != h.stores {
			k.fail("%d datastores on %s of %d that were made", have, h.Name, h.stores)
		}
		if h.Fenced && h.starts > 0 {
			k.fail("%s was started %d times since its fence", h.Name, h.starts)
		}
	}
}

// wasHealthy reports whether a member answers, or broke only after the caller's view.
func (k *checker) wasHealthy(m *Member, by *Caller) bool {
	h := k.c.Host(m.Host)
	return k.c.answers(m) || h.brokeAt.After(by.ViewAt)
}

// checkSender requires that a controller that makes a call holds the Lease, acts in its Term, and is in mode
// active.
func (k *checker) checkSender(what string, p *Controller) {
	if l := k.c.Lease; l.Holder != p.id() || l.Term != p.term {
		k.fail("%s by %s of term %d; %s holds the Lease, term %d", what, p.id(), p.term, l.Holder, l.Term)
	}
	k.checkModeActive(what, p.caller())
}

// checkModeActive requires mode active, unless the mode changed after the caller's view. An operation that the
// owner wants undone is exempt: checkUndoStep limits what it does. So is one that would otherwise stay half done.
func (k *checker) checkModeActive(what string, by *Caller) {
	if k.c.Policy.Mode != membership.Active && !k.undoRequested[by.Op] && !k.mustEnd[by.Op] && !k.modeAt.After(by.ViewAt) &&
		!k.finishesReplacement(by) {
		k.fail("%s in dry-run", what)
	}
}

// noteProgress notes an operation whose first change was decided in mode active, and one that is undone or stopped.
func (k *checker) noteProgress(in membership.Inputs, d membership.Decision) {
	op := d.Operation
	if op == nil {
		return
	}
	changes := d.Step != nil && d.Step.Changes() && d.Step.Verb != membership.SaveSnapshot
	isStopped := in.Policy.Stop != nil && in.Policy.Stop.Operation == op.ID
	if changes && d.Mode == membership.Active || op.TurnedBack != "" || isStopped {
		k.mustEnd[op.ID] = true
	}
}

// checkMayChange requires mode active, and that the caller could not see somebody else's change of the members.
func (k *checker) checkMayChange(what string, by *Caller) {
	k.checkModeActive(what, by)
	if at, taken := k.taken[by.Op]; taken && by.ViewAt.After(at) {
		k.fail("%s by operation %s after somebody else changed the members", what, by.Op)
	}
}

// noteForeignChange records that somebody else changed a member. Unless that is one of the open operation's two
// members, the operation must change nothing more.
func (k *checker) noteForeignChange(id string) {
	k.foreign, k.foreignAt = true, k.c.Now
	if op := k.c.Lease.Open; op != nil && id != op.OutMember && id != k.adds[op.ID] {
		if k.stranger = op.ID + " " + id; !k.taken[op.ID].IsZero() {
			k.stranger = "" // there is more than one
		}
		k.taken[op.ID] = k.c.Now
	}
}

// checkJournalWrite requires that only one operation is open, that it was allowed to begin, and that its record
// does not keep growing.
func (k *checker) checkJournalWrite(op membership.Operation, viewAt time.Time) {
	if k.opened[op.ID].IsZero() {
		k.opened[op.ID] = viewAt
	}
	if open := k.c.Lease.Open; open != nil && open.ID != op.ID {
		k.fail("operation %s begins while %s is open", op.ID, open.ID)
	}
	if _, ended := k.c.History[op.ID]; ended && k.c.Lease.Open == nil {
		k.fail("operation %s is opened again", op.ID)
	}
	if _, known := k.ops[op.ID]; !known {
		k.checkNoMaintenance(op, viewAt)
	}
	if _, known := k.ops[op.ID]; !known && !k.isAuthorized(op) {
		k.fail("operation %s begins, %s, and the owner did not ask for it", op.ID, op.Title())
	}
	if _, known := k.ops[op.ID]; !known {
		k.checkOwnCleanUp(op)
	}
	if k.c.Removed[op.OutMember] { // somebody else may have been faster
		k.noteSilentRemoval(op)
	}
	if len(op.Steps) > 10 {
		k.fail("operation %s has %d steps: its record grows", op.ID, len(op.Steps))
	}
	k.ops[op.ID] = op
}

// checkOwnCleanUp requires that an operation does not clean up a server whose member somebody else has removed.
// Exception: Suffrage has already fenced it.
func (k *checker) checkOwnCleanUp(op membership.Operation) {
	onlyCleansUp := op.Dead && op.OutMember == ""
	if !onlyCleansUp {
		return
	}

	if h := k.c.Host(op.Out); h.Data != "" && h.droppedAs == h.Data && !h.Fenced {
		k.fail("operation %s cleans up %s, although somebody else has removed its member %s", op.ID, h.Name, h.Data)
	}
}

// checkOutcome requires that the members and hosts match the outcome of an operation that ends. The host that
// lost its vote must be at rest, unless it did not answer.
func (k *checker) checkOutcome(op membership.Operation, by *Caller) {
	if was, ok := k.c.History[op.ID]; ok {
		if was.Outcome != op.Outcome {
			k.fail("operation %s ended %s and then %s", op.ID, was.Outcome, op.Outcome)
		}
		return
	}
	if op.Change().Regrades() {
		k.checkRegradeOutcome(op, by)
		return
	}
	if r := k.c.Removals[op.In]; r != nil && r.Operation == op.ID {
		k.fail("operation %s ends %s and the removal of %s is still announced", op.ID, op.Outcome, op.In)
	}
	if op.Outcome == membership.Stopped { // it must leave no requested removal, and no fenced voter
		if r := k.c.Removals[op.Out]; r != nil && r.Operation == op.ID {
			k.fail("operation %s is stopped and the removal of %s is still asked for", op.ID, op.Out)
		}
		k.voters = len(k.c.Voters())
		for _, h := range k.c.Hosts { // the owner cleans up the rest
			votes := slices.ContainsFunc(k.c.Members, func(m *Member) bool { return m.Host == h.Name && !m.Learner })
			if votes && h.Fenced && (h.Name == op.Out || h.Name == op.In) && h.wasSeenBy(by) && h.Ails != readOnly {
				k.fail("operation %s is stopped and %s votes behind its fence", op.ID, h.Name)
			}
			h.leftover, h.stopped = h.leftover || !votes && !h.isAtRest(), h.stopped || votes && h.Fenced
		}
		return
	}
	k.checkStepDownUndone(op, by)
	done, gone := k.c.Removed[op.OutMember] || op.Dead && op.OutMember == "", k.c.Member(op.InMember) == nil
	switch {
	case k.foreign:
	case op.Outcome == membership.Completed && (op.Change().Takes() && !done || op.Change().Gives() && (gone || k.c.Member(op.InMember).Learner)),
		op.Outcome == membership.Undone && (done || !gone):
		k.fail("operation %s ends %s: %s is removed %t, %s is listed %t", op.ID, op.Outcome, op.OutMember, done, op.InMember, !gone)
	}
	name, vote := op.Out, op.In
	switch {
	case op.Outcome == membership.Undone:
		name, vote = op.In, op.Out
	case op.Change() == membership.Grow:
		k.voters++
	}
	if h := k.c.Host(name); h != nil && !h.isAtRest() {
		if h.wasSeenBy(by) && !slices.Contains(op.Unable, name) {
			k.fail("operation %s ends %s and %s is not at rest: %s", op.ID, op.Outcome, name, h)
		}
		h.leftover = true
	}
	if h := k.c.Host(vote); h != nil && !k.foreign && !h.stopped && (h.Fenced || h.Role != "voter") {
		k.fail("operation %s ends %s and %s votes: %s", op.ID, op.Outcome, vote, h)
	}
}

// checkDecision requires a cause for each refusal that calls the owner. It forbids a plan beside an open
// operation, and beside a silent voter unless it removes a dead one.
func (k *checker) checkDecision(p *Controller, in membership.Inputs, d membership.Decision) {
	k.noteProgress(in, d)
	for _, m := range k.c.Voters() {
		if d.Plan != nil && !k.c.answers(m) && d.Plan.Change() != membership.RemoveDead {
			k.fail("%s is planned while %s does not answer", d.Plan, m.ID)
		}
	}
	for _, r := range d.Refusals {
		if r.Kind != membership.Owner {
			continue
		}
		if lacks := k.whyUnfounded(r, p); lacks != "" {
			k.fail("%s", lacks)
		}
	}
	if d.Plan != nil {
		k.checkChosen(k.c.Host(d.Plan.In), p.caller())
	}
	if d.Plan != nil && in.Open != nil {
		k.fail("a plan beside the open operation %s", in.Open.ID)
	}
	if d.Step != nil && k.undoRequested[d.Operation.ID] && d.Operation.Open() {
		k.checkUndoStep(*d.Operation, *d.Step)
	}
}

// checkUndoStep requires that an operation never goes on once the owner wants it undone. Only the clean-up after a
// removal may follow. A fence is lifted only while no removal is requested, and while the member is listed.
func (k *checker) checkUndoStep(op membership.Operation, a membership.Act) {
	removed := op.Change().Takes() && k.c.Member(op.OutMember) == nil
	goesOn := false
	switch a.Verb {
	case membership.Wait, membership.WithdrawRemoval, membership.RemoveMember:
	case membership.Unfence:
		if r := k.c.Removals[a.Host]; r != nil && r.Operation == op.ID && a.Host != op.In || k.c.Member(a.Member) == nil {
			k.fail("the fence of %s is lifted, but its member is removed or may be", a.Host)
		}
	case membership.AnnounceRemoval:
		goesOn = a.Host != op.In
	case membership.Fence, membership.Retire:
		goesOn = a.Host == op.Out && !removed
	case membership.MoveLeader:
		goesOn = op.TurnedBack == ""
	case membership.Regrade:
		goesOn = a.To == op.To || a.Host == op.Out && a.To != fitness.Full
	case membership.Finish:
		goesOn = a.Outcome == membership.Completed && !removed
	default:
		goesOn = true
	}
	if goesOn {
		k.fail("operation %s goes on although the owner wants it undone: %s", op.ID, a)
	}
}

// checkInputsReadable requires that the inputs that a controller records can be read again.
func (k *checker) checkInputsReadable(in membership.Inputs) {
	var file bytes.Buffer
	err := membership.WriteInputs(&file, in)
	if err == nil {
		_, err = membership.ReadInputs(file.Bytes())
	}
	if err != nil {
		k.fail("inputs were recorded that cannot be read: %v", err)
	}
}

// checkOrder requires that an order goes to a host of its operation, and retires no voter. It also notes who
// gave it.
func (k *checker) checkOrder(h *Host, o membership.Order, by *Caller) {
	k.checkModeActive(string(o.Verb), by)
	k.giver = by
	if o.Term < h.Seen {
		return // refused
	}
	op := k.ops[o.Operation]
	if o.Verb == membership.StartMember && h.Data == "" { // else it is told to go on, and K3s may still give it up
		h.told = by
	}
	if m := k.c.Member(h.Data); o.Verb == membership.Fence && !h.Fenced {
		h.fencedDown = m == nil || !k.c.answers(m) || h.answersAt.IsZero() || h.answersAt.After(by.ViewAt) || by.Blind[h.Name]
		h.spared = k.maySpare(h, by)
	}
	if o.Verb == membership.StartMember && h.Role != "voter" {
		k.checkChosen(h, by)
	}
	if o.Verb == membership.Retire {
		for _, m := range k.c.Members {
			if m.Host == h.Name && !m.Learner && k.c.Now.Sub(by.ViewAt) < time.Second {
				k.fail("%s is retired while %s votes", h.Name, m.ID)
			}
		}
	}
	if h.Name != op.In && h.Name != op.Out && h.Name != op.Regrade && o.Verb != membership.SaveSnapshot {
		k.fail("%s on %s, which is not in operation %s", o.Verb, h.Name, op.ID)
	}
}

// checkRemovedStart fails if a removed member is started again, unless nobody could clean up its host.
func (k *checker) checkRemovedStart(h *Host) {
	if !h.leftover {
		k.fail("%s was started again on the data of removed member %s", h.Name, h.Data)
	}
}

// checkStart requires that a server that starts is not fenced, and founds no cluster of its own.
func (k *checker) checkStart(h *Host) {
	if h.Fenced {
		k.fail("%s was started behind its fence", h.Name)
	}
	if k.c.Member(h.Data) == nil && !k.c.Removed[h.Data] && !(k.c.k3s != nil && h.Data == "") {
		k.fail("%s was started as %q, which is of no cluster: it makes one of its own", h.Name, h.Data)
	}
}

// noteSetAside logs it if a voter's datastore is moved aside.
func (k *checker) noteSetAside(h *Host) {
	if m := k.c.Member(h.Data); m != nil && !m.Learner {
		k.c.Logf("datastore of the voter %s set aside", m.ID)
	}
}
