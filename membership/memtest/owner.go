package memtest

import (
	"slices"

	"suffrage/fitness"
	"suffrage/membership"
)

// submitRequest stores the owner's request. It replaces an open one only if that asks for a number of voters.
func (s *Sim) submitRequest(q membership.Request) {
	if s.Request != nil && !q.Displaces(*s.Request) && (s.Request.Change() != membership.Resize || q.Change() != membership.Resize) {
		return
	}
	q.By, q.At = "anna", s.justAfterNow()
	if q.Target != 0 {
		s.Policy.Target, s.Policy.Maximum = q.Target, max(s.Policy.Maximum, q.Target+1)
	}
	s.Request, s.check.owner = &q, append(s.check.owner, q)
	s.Logf("owner: %s", q)
}

// withdrawRequest takes the open request back. Perhaps no controller has seen it, so the voter that it keeps may go.
func (s *Sim) withdrawRequest() {
	if q := s.Request; q != nil {
		s.Logf("owner: withdraws %s", q.Title())
		s.Request, s.check.owner[len(s.check.owner)-1].Keep = nil, ""
	}
}

// declareVoterDead lets the owner request the removal of a voter as dead, usually one that does not answer. If
// the owner finds none, a voter loses its power for a long time.
func (s *Sim) declareVoterDead() {
	voters := s.Voters()
	for _, m := range voters {
		h := s.Host(m.Host)
		switch {
		case s.k3s != nil && h.Up: // one that comes back would join again: its owner sees to it that it is off
		case !s.answers(m) && !s.oneIn(4) || s.k3s == nil && s.oneIn(20):
			s.submitRequest(membership.Request{Dead: m.Host, Member: m.ID})
			h.buried = s.k3s != nil
			return
		}
	}
	h := s.Host(voters[s.rng.Intn(len(voters))].Host)
	h.dark = true
	s.noteFault(h, "its board is burnt")
	s.powerOff(h)
}

// isKeptOff reports whether the owner keeps a K3s host switched off, because its removal as dead is requested
// or under way.
func (s *Sim) isKeptOff(h *Host) bool {
	q, op := s.Request, s.Lease.Open
	return h.buried && (q != nil && q.Dead == h.Name || op != nil && op.Change() == membership.RemoveDead && op.Out == h.Name)
}

// reinstallIfRemoved makes a standby of a K3s host that was removed as dead, before it is switched on.
// Otherwise it would join again.
func (s *Sim) reinstallIfRemoved(h *Host) {
	if h.buried && s.Removed[h.Data] {
		s.Logf("owner: %s is reinstalled", h.Name)
		h.Aside, h.Data, h.joining = append(h.Aside, h.Data), "", ""
		h.Role, h.Fenced, h.starts, h.stepped, h.leftover = "standby", true, 0, false, false
	}
	h.buried = false
}

// tidyUpAsOwner does what the owner does after the chaos: it repairs what a stopped operation left, and
// requests a number of voters that is possible.
func (s *Sim) tidyUpAsOwner() {
	for _, h := range s.Hosts {
		if h.buried && !s.isKeptOff(h) {
			s.maybeRepair(h, 1)
		}
	}
	if s.Lease.Open != nil || s.Request != nil && s.Request.Change() != membership.Resize || len(s.late) > 0 {
		return
	}
	for _, m := range s.Voters() { // below three the number comes first, as the refusal says
		if h := s.Host(m.Host); h.settings == fitness.EtcdOnly && len(s.Voters()) >= 3 && s.oneIn(4) {
			s.submitRequest(membership.Request{Regrade: h.Name, To: fitness.Full})
			return
		}
	}
	if s.Request != nil {
		return
	}
	by := &Caller{Name: "owner", Foreign: true, ViewAt: s.justAfterNow()}
	for _, m := range slices.Clone(s.Members) {
		if m.Learner {
			_ = s.removeMember(m.ID, by)
		} else if h := s.Host(m.Host); h.Fenced || h.Role != "voter" {
			h.Fenced, h.Role, h.stopped = false, "voter", false
		}
	}
	for host, r := range s.Removals {
		s.Logf("owner: withdraws the removal of %s by %s", host, r.Operation)
		delete(s.Removals, host)
	}
	n := len(s.Voters())
	if s.Actor.Absent = s.Actor.Absent && n%2 == 1; n == 0 {
		return
	}
	switch {
	case n == s.Policy.Target && n%2 == 1:
	case n%2 == 1 && n >= 3:
		s.Policy.Target = n
	case s.Policy.Target != max(3, n-1) || s.oneIn(20):
		for _, h := range s.Hosts { // nobody is kept who has to go, nor kept out, nor broken from the start
			h.Broken, h.Stuck, h.FullDisk, h.Rate = false, false, false, max(h.Rate, 60_000)
			if h.leftover && !slices.ContainsFunc(s.Members, func(m *Member) bool { return m.Host == h.Name }) {
				if h.Data != "" {
					h.Aside = append(h.Aside, h.Data)
				}
				h.Data, h.Role, h.Running, h.Fenced, h.starts, h.leftover = "", "standby", false, true, 0, false
			}
			h.Mark.Pinned, h.Mark.Cleared = nil, &membership.Say{Value: true, By: "owner", At: s.justAfterNow()}
			h.Mark.Eligible = h.Mark.Cleared
		}
		s.submitRequest(membership.Request{Target: max(3, n-1)})
	}
}

// isAuthorized reports whether an operation was allowed to begin. Only the owner may change the number of
// voters, or say that one is dead. Exception: the owner has ordered that a silent voter is replaced.
func (k *checker) isAuthorized(op membership.Operation) bool {
	switch kind := op.Change(); {
	case kind.Regrades() && op.By == membership.ByController:
		return k.isRegradeDue(op)
	case kind == membership.Swap:
		return true
	case kind == membership.RemoveDead && op.OutMember == "": // its host is cleaned up
		return op.By == membership.ByController
	case op.By == membership.ByController:
		return k.mayReplace(op)
	}
	return slices.ContainsFunc(k.owner, func(q membership.Request) bool {
		switch op.Change() {
		case membership.StepDown, membership.StepUp:
			return q.By == op.By && q.Regrade == op.Regrade && q.To == op.To
		case membership.RemoveDead:
			return q.By == op.By && q.Dead == op.Out && q.Member == op.OutMember
		case membership.Grow:
			return q.By == op.By && q.Target > len(op.MembersBefore)
		}
		return q.By == op.By && q.Change() == membership.Resize && q.Target < len(op.MembersBefore)
	})
}

// targetSeenBy returns the last number of voters that the owner had requested before the caller's view, or 0.
func (k *checker) targetSeenBy(by *Caller) int {
	for _, q := range slices.Backward(k.owner) {
		if q.Target != 0 && !q.At.After(by.ViewAt) {
			return q.Target
		}
	}
	return 0
}
