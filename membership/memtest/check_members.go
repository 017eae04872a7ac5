package memtest

import (
	"cmp"
	"slices"

	"suffrage/membership"
)

// checkAdd requires for a new member that every voter and its agent answered, that no alarm was raised, and
// that a snapshot was saved. Its host must be eligible.
func (k *checker) checkAdd(id string, by *Caller) {
	c, m := k.c, k.c.Member(id)
	if by.Foreign {
		// A member at the newcomer's address counts as the newcomer. With K3s it also replaces
		// a newcomer that was removed, because servers join again by themselves.
		if op := c.Lease.Open; op == nil || m.Peer != op.InPeer || k.adds[op.ID] != "" && !(c.k3s != nil && c.Removed[k.adds[op.ID]]) {
			k.noteForeignChange(id)
		} else {
			k.foreign, k.foreignAt, k.adds[op.ID] = true, c.Now, id
		}
		return
	}
	k.checkMayChange("add", by)
	for _, v := range c.Voters() {
		if h := c.Host(v.Host); !k.wasHealthy(v, by) || !h.Reachable() && !h.brokeAt.After(by.ViewAt) {
			k.fail("%s is added while %s is not well", id, v.ID)
		}
	}
	if c.Alarm != "" && !k.alarmAt.After(by.ViewAt) {
		k.fail("%s is added under an alarm", id)
	}
	if at := k.changed; !at.IsZero() && !at.After(by.ViewAt) && !(by.Weak && at.Equal(by.ViewAt)) &&
		by.ViewAt.Sub(at) < settleTime && laggard(at) < len(c.Members)-1 {
		k.fail("%s is added while not every voter has applied the change before", id)
	}
	for _, x := range c.Voters() {
		for _, y := range c.Voters() {
			if c.cut[x.Host+y.Host] && x != y && !k.cutAt.After(by.ViewAt) {
				k.fail("%s is added while %s and %s do not see each other", id, x.Host, y.Host)
			}
		}
	}
	if !k.hasSnapshot(by.Op) {
		k.fail("%s is added before a snapshot for operation %s", id, by.Op)
	}
	if h := c.Host(m.Host); !h.Mark.IsEligible() && !h.Mark.Eligible.At.After(by.ViewAt) {
		k.fail("%s is added and not eligible", h.Name)
	}
	if k.ops[by.Op].Change() == membership.Grow && k.voters >= cmp.Or(k.targetSeenBy(by), k.firstTarget) && !k.foreign {
		k.fail("%s is added to %d voters, and %d are asked for", id, k.voters, k.targetSeenBy(by))
	}
	// One that somebody else removed before anybody saw it was never there.
	if before := k.adds[by.Op]; before != "" && !k.foreign && !(by.Weak && k.c.Removed[before]) {
		k.fail("operation %s adds %s after %s", by.Op, id, before)
	}
	k.adds[by.Op] = id
}

// hasSnapshot reports whether any host has saved a snapshot for the operation.
func (k *checker) hasSnapshot(op string) bool {
	return slices.ContainsFunc(k.c.Hosts, func(h *Host) bool {
		for _, s := range h.Snapshots {
			if s.Operation == op {
				return true
			}
		}
		return false
	})
}

// checkPromotion requires that the quorum holds even if the new voter is down. Beside one voter it cannot, so
// there the new voter must answer and have caught up.
func (k *checker) checkPromotion(id string, by *Caller) {
	k.votes[id] = k.c.Now
	if by.Foreign {
		// The removal of a dead voter may begin beside a learner. Its promotion does not make that removal less safe.
		if op := k.c.Lease.Open; op != nil && op.Change() == membership.RemoveDead && slices.Contains(op.MembersBefore, id) {
			k.foreign, k.foreignAt = true, k.c.Now
		} else {
			k.noteForeignChange(id)
		}
		return
	}
	k.checkMayChange("promote", by)
	if k.adds[by.Op] != id {
		k.fail("%s is promoted by operation %s, which added %q", id, by.Op, k.adds[by.Op])
	}
	good, voters := 0, k.c.Voters()
	if k.c.History[by.Op].Outcome == membership.Stopped { // K3s promotes the learner that it left
		k.voters = len(voters)
	}
	if m := k.c.Member(id); len(voters) == 2 && k.wasCaughtUp(m, by) {
		good++
	}
	for _, v := range voters {
		if v.ID != id && k.wasHealthy(v, by) {
			good++
		}
	}
	if good < membership.Quorum(len(voters)) && !(by.Weak && len(voters) == 2) { // K3s promotes beside one voter what has caught up
		k.fail("%s is promoted with %d of %d well", id, good, len(voters))
	}
	if h := k.c.Host(k.c.Member(id).Host); !h.Mark.IsEligible() && !h.Mark.Eligible.At.After(by.ViewAt) {
		k.fail("%s is promoted and not eligible", id)
	}
}

// wasCaughtUp reports whether a member answers and has caught up, or broke only after the caller's view.
func (k *checker) wasCaughtUp(m *Member, by *Caller) bool {
	return k.wasHealthy(m, by) && (k.c.Index-m.Index <= 1000 || k.c.Host(m.Host).brokeAt.After(by.ViewAt))
}

// checkRemovalRequest requires that the outgoing voter is fenced where it can be, is not pinned, and does not
// lead. The other voters must be healthy, and a new one must have soaked.
func (k *checker) checkRemovalRequest(r membership.Removal, by *Caller) {
	k.checkModeActive("request", by)
	c, op := k.c, k.ops[r.Operation]
	m, newcomer := c.Member(r.Member), c.Member(op.InMember)
	if r.Host == op.In && !r.Held {
		k.fail("removal of the new voter %s is requested, and not only announced", r.Host)
	}
	if r.Member != op.OutMember || m == nil {
		return // too late: the removal controller refuses it
	}
	h, kind := c.Host(r.Host), op.Change()
	if kind == membership.RemoveDead && op.By == membership.ByController {
		k.checkSilentRemoval(m, by)
	}
	silent := !h.wasSeenBy(by) || slices.Contains(op.Unable, h.Name)
	asleep := h.swap == op.ID && silent && (h.answersAt.IsZero() || !h.answersAt.Before(by.ViewAt) || by.Blind[h.Name])
	if !asleep {
		k.checkAPIServerStopped(h, op)
	}
	if last := kind == membership.Shrink && len(c.Voters()) == 2; last && h.Fenced && !k.foreign {
		k.fail("removal of %s is asked for, which needs its vote, and it is fenced", r.Host)
	} else if !h.Fenced && !last && !asleep && !(kind == membership.RemoveDead && silent) {
		k.fail("removal of %s is asked for and it is not fenced", r.Host)
	} else if h.Mark.IsPinned() && !h.Mark.Pinned.At.After(by.ViewAt) {
		k.fail("removal of %s is asked for and it is pinned", r.Host)
	}
	keeps := slices.IndexFunc(k.owner, func(q membership.Request) bool { return q.Keep == r.Host && q.Target == k.targetSeenBy(by) })
	if keeps >= 0 && keeps == len(k.owner)-1 && kind == membership.Shrink {
		k.fail("removal of %s is asked for, and it is the one to stay", r.Host)
	}
	switch n := len(c.Voters()); {
	case kind.Gives():
	case kind == membership.RemoveDead && !h.answersAt.IsZero() && h.answersAt.Before(by.ViewAt) && !by.Blind[h.Name]:
		k.fail("removal of %s is asked for as a dead one and it answers", r.Host)
	case kind == membership.Shrink && !k.foreign && (n <= 3 && k.targetSeenBy(by) != 1 || n <= k.targetSeenBy(by)):
		k.fail("removal of %s is asked for with %d voters, and %d are wanted", r.Host, n, k.targetSeenBy(by))
	}
	if kind.Gives() && (newcomer == nil || newcomer.Learner) {
		if !k.foreign {
			k.fail("removal of %s is asked for and %s does not vote", r.Host, op.In)
		}
		return
	}
	if kind.Gives() && c.Host(newcomer.Host).wasDisqualified(by) && k.wasHealthy(m, by) {
		k.fail("removal of %s is asked for and the %s of %s is no longer good", r.Host, c.Host(newcomer.Host).Spoilt, op.In)
	}
	if kind.Gives() && !k.wasCaughtUp(newcomer, by) {
		k.fail("removal of %s is asked for and %s is not level", r.Host, op.In)
	}
	if kind.Gives() {
		if voted := c.Now.Sub(k.votes[newcomer.ID]); voted < c.Policy.Soak.Std() {
			k.fail("removal of %s is asked for and %s has voted for %s only", r.Host, op.In, voted)
		}
	}
	for _, v := range c.Voters() {
		if v != m && !k.wasHealthy(v, by) && kind != membership.RemoveDead {
			k.fail("removal of %s is asked for and %s is not well", r.Host, v.ID)
		}
	}
	if c.Leader == m.ID && !c.elected.After(by.ViewAt) {
		k.fail("removal of %s is asked for and it leads", r.Host)
	}
}

// checkRemoval requires that an operation removes only one of its two members, never the leader, and keeps a
// quorum. A dead voter needs no fence, because the owner has confirmed that it is gone.
func (k *checker) checkRemoval(m *Member, by *Caller) {
	c, h := k.c, k.c.Host(m.Host)
	if by.Foreign {
		op, before := k.c.Lease.Open, k.stranger
		k.noteForeignChange(m.ID)
		if op != nil && before == op.ID+" "+m.ID { // it came and went, and the members are the operation's again
			delete(k.taken, op.ID)
		}
		if op == nil || op.OutMember != m.ID {
			h.droppedAs = m.ID
		} else {
			k.noteSilentRemoval(*op)
		}
		h.leftover = true
		return
	}
	if by.Name == k3sCaller { // K3s gives up a learner by itself, even one that it did not add
		h.leftover = !h.Fenced
		if op := c.Lease.Open; op != nil && k.stranger == op.ID+" "+m.ID {
			delete(k.taken, op.ID)
		}
		return
	}
	if !by.Weak {
		k.checkMayChange("remove", by)
	}
	op := k.ops[by.Op]
	switch m.ID {
	case op.OutMember:
		if by.Name != "actor" {
			k.fail("%s is removed by a call and not by request", m.ID)
		}
		if h.unfenced = !h.Fenced && h.swap == op.ID; h.unfenced {
			h.leftover = true
		} else if !h.Fenced && op.Change() != membership.RemoveDead && !(op.Change() == membership.Shrink && len(c.Voters()) == 2) {
			k.fail("%s is removed and its host is not fenced", m.ID)
		}
		if n := c.Member(op.InMember); op.Change().Gives() && (n == nil || n.Learner) && !k.foreign {
			k.fail("%s is removed and %s does not vote", m.ID, op.In)
		}
		k.noteSilentRemoval(op)
		if !op.Change().Gives() {
			k.voters--
			h.leftover = !h.Fenced
		}
	case k.adds[by.Op]:
		k.removedServing = k.removedServing || !m.Learner && k.hasClients(m)
		if !h.Fenced && len(c.Voters()) != 2 && h.wasSeenBy(by) && !slices.Contains(op.Unable, h.Name) {
			k.fail("%s is removed and its host answers and is not fenced", m.ID)
		}
		h.leftover = !h.Fenced
	default:
		k.fail("%s is removed by operation %s, whose it is not", m.ID, by.Op)
	}
	if c.Leader == m.ID && !c.elected.After(by.ViewAt) && !by.Weak {
		k.fail("%s is removed while it leads", m.ID)
	}
	if m.Learner {
		return
	}
	good, stay := 0, 0
	for _, v := range c.Voters() {
		if v != m {
			stay++
			if k.wasHealthy(v, by) {
				good++
			} else if !by.Weak && !k.votes[m.ID].After(by.ViewAt) && (op.Change() != membership.RemoveDead || m.ID != op.OutMember) {
				// A learner that K3s promoted while the call was on its way is excused.
				k.fail("%s is removed while %s is not well", m.ID, v.ID)
			}
		}
	}
	// K3s removes a dead voter some time after it was asked to, and looks at no other. The quorum was not
	// there before either, because a dead voter adds nothing to it.
	late := k.c.k3s != nil && op.Change() == membership.RemoveDead
	if good < membership.Quorum(stay) && !by.Weak && !late {
		k.fail("%s is removed with %d of %d well", m.ID, good, stay)
	}
}

// hasClients reports whether a voter has clients that could have been moved away. Of two K3s servers none can restart.
func (k *checker) hasClients(m *Member) bool {
	c := k.c
	if c.k3s != nil {
		return c.servesAPI(c.Host(m.Host)) && len(c.Voters()) >= 3
	}
	return c.answers(m) && (c.Removals[m.Host] == nil || c.Now.Sub(c.asked[m.Host]) < membership.LeaveTime)
}

// checkAfterRemoval checks the state again once a member is gone.
func (k *checker) checkAfterRemoval(m *Member, by *Caller) { k.checkState() }
