package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
)

// callTime is longer than any call needs to take effect. etcd's own request timeout is 5 s + 2·E,
// 15 s with K3s's timing. A call that ended without an answer may still take effect until then.
const callTime = 30 * time.Second

// operate returns the open operation as it has to be written down, and its next act or what holds
// it up. It decides from the current state, never from what was done before. So a new controller
// finds the same next act, wherever the last one died.
func (a *assessment) operate() (Operation, *Act, []Refusal) {
	m := &motion{fleet: a, inputs: &a.in, voters: a.voters, leader: a.leader, op: a.in.Open.clone()}
	// It is recorded, but still in the journal: only finishing it is left.
	if ended := find(a.in.Operations, func(o Operation) bool { return o.ID == m.op.ID }); ended != nil {
		act, _ := m.finish(ended.Outcome, "it is already recorded")
		return *ended, act, nil
	}
	m.resume()
	m.find()
	m.learn()
	m.recordStoredSwap()
	foreign := m.foreign()
	act, held := (*Act)(nil), foreign
	stop, x := m.inputs.Policy.Stop, m.trapped()
	stopped := stop != nil && stop.Operation == m.op.ID
	switch {
	case held == nil && !stopped:
		act, held = m.next()
	case m.requested(m.op.Out) != nil: // an ended operation leaves no requested removal
		act, held = m.do(WithdrawRemoval, "remove", m.op.Out, m.op.OutMember, m.takenOver(held)), nil
	case stopped && x != nil && m.failed(Unfence, x.Host) && m.heldFor(OrderFailing, x.Host) > m.inputs.Policy.StallTime.Std():
		act, held = m.finish(Stopped, "stopped by "+stop.By+"; "+x.Host+" is still fenced")
	case x != nil && m.canUnfence(x.Host):
		act, held = m.do(Unfence, "remove", x.Host, x.ID, "it votes, so it must be able to start: "+m.takenOver(held)), nil
	case x != nil && stopped:
		act, held = m.wait("remove", "the requested removal of "+x.Host+" may still happen"), nil
	case stopped && m.op.swapStored() && !m.op.began("remove").IsZero() && m.settling():
		// A sleeper has no fence, and it forgets the stored swap once the operation has ended.
		act, held = m.wait("remove", "the requested removal of "+m.op.Out+" may still happen"), nil
	case stopped:
		act, held = m.finish(Stopped, "stopped by "+stop.By)
	}
	if len(held) > 0 {
		m.op.note(held[0].String())
	}
	if r := m.failing(act); r != nil {
		held = append(foreign, *r)
	}
	return *m.op, act, held
}

// failing says that a host's agent failed to carry out an order. The order is repeated, so this
// refusal stands beside the act.
func (m *motion) failing(a *Act) *Refusal {
	agentOrders := []Verb{StartMember, Fence, Unfence, Retire, Regrade}
	if a == nil || !m.failed(a.Verb, a.Host) || !slices.Contains(agentOrders, a.Verb) {
		return nil
	}
	r := hold(OrderFailing, a.Host, fmt.Sprintf("its agent failed to carry out %q: %s", a.Verb, m.inputs.Failed.Error), onHost(a.Host, agentLog)+"; the order is repeated until it succeeds")
	if m.heldFor(OrderFailing, a.Host) > m.inputs.Policy.Window() {
		r.Kind = Owner
	}
	if a.Verb == Fence && m.op.Change() == RemoveDead && m.byItself() { // see dispensable
		r.Next = "switch " + a.Host + " off; while it runs, its K3s could join again; to see why the order fails, " + onHost(a.Host, agentLog)
	}
	return &r
}

// earlierOrder is why an operation waits before its next change.
const earlierOrder = "an earlier order may still take effect"

// trapped returns a voter of this operation that is fenced, or nil. Such a voter could not start
// again once it is down.
func (m *motion) trapped() *Member {
	for _, x := range []*Member{m.outgoing, m.incoming} {
		if x != nil && !x.Learner && m.barred(x.Host) {
			return x
		}
	}
	return nil
}

// barred reports whether a host is fenced. It includes hosts in Unable, because a voter's fence
// must be lifted whatever else its agent failed to do.
func (m *motion) barred(host string) bool {
	s := m.inputs.View.host(host).server()
	return s != nil && s.Barred()
}

// canUnfence reports whether the host is fenced and the fence can be lifted safely now. It cannot
// while an earlier call, perhaps a removal, may still take effect.
func (m *motion) canUnfence(host string) bool {
	return m.barred(host) && (!m.settling() || m.failed(Unfence, host))
}

// takenOver says why a requested removal is withdrawn.
func (m *motion) takenOver(held []Refusal) string {
	if len(held) > 0 {
		return held[0].String()
	}
	return "stopped by " + m.inputs.Policy.Stop.By
}

// motion is the open operation during one decision.
type motion struct {
	fleet  outlook
	inputs *Inputs
	voters []string // the hosts that vote
	leader string   // the one that leads
	op     *Operation
	// incoming and outgoing are the two members as they are listed now, or nil.
	incoming, outgoing *Member
}

// outlook is what an operation has to know about the fleet. Everything else is in the inputs.
type outlook interface {
	// against gives the guards' refusals of a change at a moment.
	against(c change, at phase) []Refusal
	// lacks is what a host lacks for a vote at a moment, or nil.
	lacks(host string, place vacancy, at phase) *Refusal
	// judge is the verdict on a host beside the voters that stay.
	judge(host string, op Operation) fitness.Verdict
	// heir is the voter that takes over leadership from a host, or "".
	heir(from string, op Operation) string
	// handsOverFirst reports whether an outgoing leader hands over before the new member joins.
	handsOverFirst(op Operation) bool
	// tolerable reports whether a reading may miss its limit.
	tolerable(r fitness.Reading, tolerated []fitness.Signal) bool
	// own gives the readings that concern the host alone. The next call overwrites them.
	own(host string) []fitness.Reading
}

// resume restarts every wait under a new controller, because its clock is another one.
func (m *motion) resume() {
	now := m.inputs.Now
	if m.op.Term != m.inputs.Term {
		m.op.Term, m.op.Resumed, m.op.SoakedSince = m.inputs.Term, now, time.Time{}
		for _, called := range []*time.Time{&m.op.Called, &m.op.Unfenced} {
			if !called.IsZero() {
				*called = now
			}
		}
	}
}

// since is how long ago something was, as this controller saw it. A time far in the future is from
// a controller whose clock was ahead. A time slightly in the future means that this host's clock
// was set back, so the wait has just begun.
func (m *motion) since(t time.Time) time.Duration {
	now := m.inputs.Now
	if !t.IsZero() && (m.op.Resumed.After(t) || t.Sub(now) > callTime) {
		t = m.op.Resumed
	}
	if t.IsZero() {
		return 0
	}
	return max(0, now.Sub(t))
}

// failed reports whether the newest act was this one and had an error.
func (m *motion) failed(v Verb, host string) bool {
	f := m.inputs.Failed
	return f != nil && f.Operation == m.op.ID && f.Verb == v && f.Host == host
}

// learn records why the last act failed.
func (m *motion) learn() {
	f := m.inputs.Failed
	if f == nil || f.Operation != m.op.ID {
		return
	}
	m.op.note(fmt.Sprintf("%s %s: %s", f.Verb, f.Host, f.Error))
	stall := m.inputs.Policy.StallTime.Std()
	switch {
	// A snapshot that still runs gets half of the stall time before another voter saves one.
	case f.Verb == SaveSnapshot && (!f.Unknown || m.since(m.op.began("snapshot")) > stall/2):
		others := slices.DeleteFunc(m.op.Unsaved, func(h string) bool { return h == f.Host })
		m.op.Unsaved = append(others, f.Host)
	case m.heldFor(OrderFailing, f.Host) > startTime && m.dispensable(*f) && !slices.Contains(m.op.Unable, f.Host):
		m.op.Unable = append(m.op.Unable, f.Host)
	}
}

// dispensable reports whether the operation can go on without this order, as if the agent were
// silent. An example is a host whose disk is read-only.
func (m *motion) dispensable(f Failure) bool {
	s := m.inputs.View.host(f.Host).server()
	switch f.Verb {
	case Fence: // a K3s server would join again without it
		return !m.byItself() && (f.Host == m.op.In || f.Host == m.op.Out && m.op.Change() == RemoveDead)
	case Retire: // only the end of the operation needs it
		noVote := f.Host == m.op.In && !m.byItself() || f.Host == m.op.Out && m.gone()
		return noVote && m.heldFor(OrderFailing, f.Host) > m.inputs.Policy.StallTime.Std()
	case Unfence: // there is no fence; the order only showed the Term
		return f.Host == m.op.Out && s != nil && !s.Barred()
	}
	return false
}

// serverOf returns what a host's agent reports about its server, or nil if the agent reports
// nothing or cannot carry out orders.
func (m *motion) serverOf(host string) *fitness.ServerFacts {
	if slices.Contains(m.op.Unable, host) {
		return nil
	}
	return m.inputs.View.host(host).server()
}

// find looks up the two members, and learns the newcomer's ID from the list.
func (m *motion) find() {
	for _, x := range m.inputs.View.Members {
		// A server that joins by itself may have been removed and have joined again.
		again := m.started() && m.inputs.View.member(m.op.InMember) == nil
		if (m.op.InMember == "" || again) && m.joins(x) {
			m.op.InMember, m.op.SoakedSince = x.ID, time.Time{} // an earlier member's soak does not count
		}
	}
	m.incoming, m.outgoing = m.inputs.View.member(m.op.InMember), m.inputs.View.member(m.op.OutMember)
}

// joins reports whether the member is the one that the operation added, but whose add had no
// answer.
func (m *motion) joins(x Member) bool {
	joinBegan := m.gives() && !m.op.began("join").IsZero()
	return joinBegan && !slices.Contains(m.op.MembersBefore, x.ID) && slices.Contains(x.PeerURLs, m.op.InPeer)
}

// foreign reports changes by somebody else: a member that this operation neither found nor added,
// or another cluster. Then the operation stops and repairs nothing.
func (m *motion) foreign() []Refusal {
	v := m.inputs.View
	if v.ClusterID != m.op.ClusterID {
		return []Refusal{owner(ClusterReplaced, "", fmt.Sprintf("operation %s belongs to cluster %s, but this is %s", m.op.ID, m.op.ClusterID, v.ClusterID),
			"check the members, then: suffrage operations stop "+m.op.ID)}
	}
	var odd []string
	for _, x := range v.Members {
		if x.ID != m.op.InMember && !slices.Contains(m.op.MembersBefore, x.ID) {
			odd = append(odd, x.Label()+" ("+x.ID+") was added")
		}
	}
	for _, id := range m.op.MembersBefore {
		if m.inputs.View.member(id) == nil && id != m.op.OutMember {
			odd = append(odd, id+" was removed")
		}
	}
	if m.gone() && m.gives() && (m.incoming == nil || m.incoming.Learner) {
		odd = append(odd, m.op.OutMember+" was removed, but "+m.op.In+" does not vote yet")
	}
	if len(odd) == 0 {
		return nil
	}
	slices.Sort(odd)
	return []Refusal{owner(MembershipChanged, "", fmt.Sprintf("somebody else changed the members during operation %s: %s", m.op.ID, strings.Join(odd, ", ")),
		"check the members, then: suffrage operations stop "+m.op.ID)}
}

// gone reports whether the outgoing member is removed. From then on the operation cannot be undone.
func (m *motion) gone() bool { return m.op.Change().Takes() && m.outgoing == nil }

func (m *motion) next() (*Act, []Refusal) {
	if m.op.TurnedBack == "" {
		m.op.TurnedBack = m.drainFailed()
	}
	if m.op.Change().Regrades() {
		return m.regrade()
	}
	if m.gone() {
		m.op.TurnedBack = "" // it was being undone, but the removal happened
		return m.cleanUp()
	}
	if m.op.TurnedBack == "" {
		m.op.TurnedBack = m.reasonToTurn()
	}
	if m.op.TurnedBack != "" {
		return m.back()
	}
	if act := m.storeSwap(); act != nil {
		return act, nil
	}
	return m.forth()
}

func (m *motion) do(v Verb, step, host, member, why string) *Act {
	record := m.op.at(step, m.inputs.Now)
	a := &Act{Verb: v, Step: step, Host: host, Member: member, Why: why}
	late := true // its effect may come after the call has ended
	switch v {
	case AddLearner, StartMember:
		if v == AddLearner || m.byItself() && !m.started() {
			record.Begun = m.inputs.Now // the wait for the new member begins now
		}
		a.Peer = m.op.InPeer
	case Unfence:
		m.op.Unfenced = m.inputs.Now
	case RemoveMember:
		late = m.byItself() // after its fence is lifted, a removed server joins again
	case Retire:
		late = m.started() && host == m.op.In && m.incoming == nil // it may have added itself just before
	case Drain, SaveSnapshot, StoreSwap, Promote, MoveLeader, Finish, Wait:
		late = false
	}
	if late {
		m.op.Called = m.inputs.Now
	}
	return a
}

func (m *motion) wait(step, why string) *Act { return m.do(Wait, step, "", "", why) }

// settling reports whether an earlier call may still take effect.
func (m *motion) settling() bool { return m.mayCome(m.op.Called) }

// mayCome reports whether a call at that time may still take effect. The time is by this
// controller's clock (see resume), which may have been set back a little.
func (m *motion) mayCome(called time.Time) bool {
	return !called.IsZero() && m.inputs.Now.Sub(called) < callTime
}

// silentFor is how long a host's agent has not answered, 0 if it answers. A host outside the roster
// never will.
func (m *motion) silentFor(host string) time.Duration {
	switch h := m.inputs.View.host(host); {
	case h == nil:
		return 1 << 62
	case h.Reachable:
		return 0
	default:
		return max(1, m.since(h.Since))
	}
}

// against gives the guards' refusals of the operation at a moment.
func (m *motion) against(at phase) []Refusal {
	leaves := m.inputs.View.member(cmp.Or(m.op.OutMember, m.op.Member))
	return m.fleet.against(change{kind: m.op.Change(), leaves: leaves}, at)
}

// checkVotersExcept checks whether a vote may be taken away: every voter but this one must be healthy, even if
// etcd would accept less.
func (m *motion) checkVotersExcept(id string) []Refusal {
	return m.fleet.against(change{kind: m.op.Change(), leaves: m.inputs.View.member(id)}, voting)
}

// requested returns the removal that this operation requested on a host, or nil.
func (m *motion) requested(host string) *Removal {
	return find(m.inputs.View.Removals, func(r Removal) bool { return r.Host == host && r.Operation == m.op.ID })
}
