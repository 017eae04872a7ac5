package membership

import (
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// A K3s server that was off during its removal has no fence, and K3s would join again. So the server asks the history
// before it starts (FindRemoval). One that runs an older Suffrage, or none, may vote again all the same (listReturnedVoters).

// FindRemoval returns the operation in which Suffrage has removed a member of a cluster, or else an open one that may still
// do so. It returns nil if somebody else has removed that member, or nobody has. A later vote for a host of that name changes
// nothing, because that may be another machine.
func FindRemoval(operations []Operation, cluster, member string) *Operation {
	var open *Operation
	for i, o := range operations {
		hasEnded := func(other Operation) bool { return other.ID == o.ID && !other.Open() }
		switch {
		case member == "" || o.ClusterID != cluster || o.OutMember != member:
		case o.HasRemovedMember():
			return &operations[i]
		case !slices.ContainsFunc(operations, hasEnded):
			open = &operations[i]
		}
	}
	return open
}

// gotNewMemberAfter reports whether an operation has given a host a vote after its removal. That removal is then
// finished, even if the host has the removed ID again: K3s's restore derives the ID from the host's address.
func gotNewMemberAfter(operations []Operation, removal Operation) bool {
	return slices.ContainsFunc(operations, func(o Operation) bool {
		gotNewMember := o.In == removal.Out && o.Outcome == Completed && o.InMember != removal.OutMember
		return gotNewMember && o.Ended.After(removal.Ended)
	})
}

// HostToRemove returns the name by which remove-dead takes a member, or "". That is its host. A K3s server outside the host
// list goes by its Node, unless a listed host has that name.
func (in Inputs) HostToRemove(m Member) string {
	node := NodeOfMember(m.Name)
	if m.Host != "" || !in.Policy.Distro().JoinsItself || in.View.host(node) != nil {
		return m.Host
	}
	return node
}

// listReturnedVoters returns the K3s servers that have joined by themselves, while the fleet had all its voters.
func (in Inputs) listReturnedVoters() []Member {
	voters := in.View.Voters()
	if !in.Policy.Distro().JoinsItself || len(voters) <= in.Policy.Target {
		return nil
	}

	// The history may be too short. An odd number is no sign, because five servers enter Suffrage one after the other.
	hasAllListed := count(voters, func(m Member) bool { return m.Host != "" }) >= in.Policy.Target
	return only(voters, func(m Member) bool {
		isStranger := m.Host == "" && m.Started() && len(voters)%2 == 0
		return isStranger && hasAllListed || in.hasReturned(m)
	})
}

// hasReturned reports whether Suffrage has removed an earlier member of this voter's host, and has given it no vote since.
func (in Inputs) hasReturned(m Member) bool {
	host := NodeOfMember(m.Name)
	if m.Host != "" {
		host = m.Host
		hasKept := func(o Operation) bool { return slices.Contains(o.MembersAfter, m.ID) && o.OutMember != m.ID }
		h, _ := in.View.HostNamed(host)
		isWanted := h.Mark.IsPinned() || in.Open != nil && in.Open.In == host
		if isWanted || slices.ContainsFunc(in.Operations, hasKept) {
			return false
		}
	}
	return slices.ContainsFunc(in.Operations, func(o Operation) bool {
		isRemoval := o.Out == host && o.ClusterID == in.View.ClusterID && o.HasRemovedMember()
		return isRemoval && (m.Host == "" || !gotNewMemberAfter(in.Operations, o))
	})
}

// findReturnedVoter returns the one of listReturnedVoters that has this label, or nil.
func (in Inputs) findReturnedVoter(label string) *Member {
	return lists.Find(in.listReturnedVoters(), func(m Member) bool { return m.Label() == label })
}

// findUnlistedReturnedVoter returns one of listReturnedVoters that is on no listed host, or nil. Only the owner can stop it.
func (in Inputs) findUnlistedReturnedVoter() *Member {
	return lists.Find(in.listReturnedVoters(), func(m Member) bool { return m.Host == "" })
}

// findReturnedProblems has a problem for each returned voter.
func (in Inputs) findReturnedProblems() []HostProblem {
	return each(in.listReturnedVoters(), func(m Member) HostProblem {
		text := NodeOfMember(m.Name) + " is one voter too many, and is not in the host list, so nobody measures it"
		if in.hasReturned(m) {
			text = NodeOfMember(m.Name) + " is one voter too many: Suffrage had removed it, and its K3s has joined again"
		}
		next := in.ReturnedVoterAdvice(m)
		return HostProblem{Host: m.Label(), Code: VoterReturned, Degrades: true, Text: text, Next: next.Plain(), Advice: next}
	})
}

// ReturnedVoterAdvice takes the vote of a K3s server that has joined by itself, and no other vote. Suffrage cannot fence
// a server outside the host list, so the owner first stops that.
func (in Inputs) ReturnedVoterAdvice(m Member) advice.Text {
	node := NodeOfMember(m.Name)
	switch {
	case in.Open != nil && in.Open.OutMember == m.ID:
		return advice.From("wait until Suffrage has removed " + node + ", and stop no other voter meanwhile")
	case m.Host != "": // planShrink takes this one
		return advice.Textf("to take its vote: %s", advice.Run("suffrage target %d", in.Policy.Target))
	}

	var first advice.Text
	if m.Responding {
		first = advice.Textf("while all other voters answer, %s; then: ", advice.Sudo("systemctl disable --now k3s").On(node))
	}
	remove := advice.Run("etcdctl member remove %s", m.ID)
	if host := in.HostToRemove(m); host != "" {
		remove = advice.Run("suffrage remove-dead %s", host)
	}
	if in.hasReturned(m) {
		return advice.LosesHost.Stepf("%s%s%s", first, in.Open.stopFirstAdvice(), remove)
	}
	return advice.Textf("if it should vote, invite it: %s; %s", advice.Sudo("suffrage host invite"),
		advice.LosesHost.Stepf("otherwise, %s%s%s", first, in.Open.stopFirstAdvice(), remove))
}

// owesCleanUp reports whether a host has the datastore of a removed member, and Suffrage has to clean it up.
//
// Suffrage cleans up only after itself. After `kubectl delete node` or K3s's cluster reset, the owner follows K3s's
// steps to let the server join again. A fence would make those steps fail.
func (a *assessment) owesCleanUp(h *Host) bool {
	s := h.server()
	if s == nil || s.Member == "" {
		return false
	}
	if a.listed[h.Name] || a.in.View.member(s.Member) != nil {
		return false
	}

	// An interrupted operation has left its fence. Without the clean-up, the host would run K3s in neither role.
	hasLeftFence := func(o Operation) bool {
		return o.ClusterID == a.in.View.ClusterID && slices.Contains(o.MembersBefore, s.Member)
	}
	if s.Barred() && slices.ContainsFunc(a.in.Operations, hasLeftFence) {
		return true
	}
	removal := FindRemoval(a.in.Operations, a.in.View.ClusterID, s.Member)
	return removal != nil && !gotNewMemberAfter(a.in.Operations, *removal)
}

// isServerWithoutMember reports whether a server without a fence has the datastore of a member that etcd does not list.
// It leaves out a stray etcd, because that one may have the right data.
func (v View) isServerWithoutMember(h *Host) bool {
	s := h.server()
	if s == nil || s.Member == "" || s.Barred() {
		return false
	}

	isListed := slices.ContainsFunc(v.Members, func(m Member) bool { return m.Host == h.Name || m.ID == s.Member })
	return !isListed && !slices.Contains(v.Strays, h.Name)
}

// lacksMember reports whether the owner should let a server without a member join again. It leaves a server to
// planReturnedCleanUp if Suffrage has removed it, and no vote is missing.
func (a *assessment) lacksMember(h *Host) bool {
	isReplaced := a.owesCleanUp(h) && len(a.voters) >= a.in.Policy.Target
	return a.in.View.isServerWithoutMember(h) && !isReplaced
}

// rejoinPage has K3s's steps for a server without a member.
const rejoinPage = "docs/4-operate/k3s-procedures.md#let-a-server-join-again"

// rejoinOrGrowAdvice is the next step for a fleet that lacks voters while some servers have no member. It is nil if there
// is no such server.
func (in Inputs) rejoinOrGrowAdvice(target int) advice.Text {
	hosts := in.View.hostsThat(func(h Host) bool { return in.View.isServerWithoutMember(&h) })
	if len(hosts) == 0 || !in.Policy.Distro().JoinsItself {
		return nil
	}

	grow := advice.From(advice.Run("suffrage target %d", target))
	if in.Policy.IsPaused() { // the page on K3s's procedures advises a pause
		grow = advice.Textf("%s; then: %s", advice.Run("suffrage resume"), grow)
	}
	return advice.Textf("let %s join again (%s); or give other hosts a vote: %s", joinNames(hosts), rejoinPage, grow)
}
