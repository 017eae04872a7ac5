package membership

import (
	"fmt"
	"slices"

	"suffrage/fitness"
)

// With K3s, the outgoing server becomes etcd-only before it loses its vote. Otherwise its API server
// would outlive its member, and clients would keep sending it requests that hang. The journal has
// the step "regrade" from the first order on, and the host's agent reports the grade.

// mayStepDown reports whether a server can step down before its removal, among so many voters.
// Otherwise it is removed as it is:
//
//   - An older agent cannot tell whether the kubelet survives the restart.
//   - Of two voters, none can restart.
//   - The only controller may need the API server of its own host.
func (in *Inputs) mayStepDown(out string, voters int) bool {
	s := in.View.host(out).server()
	return in.Policy.Distro().Regrades && s != nil && s.Checks != nil && s.Grade == fitness.Full &&
		voters >= 3 && !slices.Equal(in.Controllers, []string{out})
}

// withStepDown adds the step down to the steps of a swap or of shrinking, if it will be taken.
func (a *assessment) withStepDown(kind ChangeKind, out string, all []Step) []Step {
	if !a.in.mayStepDown(out, len(a.voters)) || kind == Shrink && a.lastFull(out) {
		return all
	}
	all = slices.Insert(all, slices.IndexFunc(all, func(s Step) bool { return s.Name == "remove" }),
		Step{Name: regradeStep, Text: fmt.Sprintf("restart K3s on %s as etcd-only, once another API server is ready", out)})
	for i := range all {
		all[i].Number = i + 1
	}
	return all
}

// steppedDown reports whether the outgoing server was ordered to step down.
func (o Operation) steppedDown() bool { return o.Out != "" && !o.began(regradeStep).IsZero() }

// newcomerServes requires that the new server's API server and kubelet work, as long as the old API
// server runs.
func (m *motion) newcomerServes() []Refusal {
	out, in := m.inputs.View.host(m.op.Out).server(), m.serverOf(m.op.In)
	oldStopped := m.op.steppedDown() && (out == nil || out.Grade != fitness.Full)
	if m.op.Change() != Swap || in == nil || in.Checks == nil || oldStopped {
		return nil
	}
	why := unserving(in)
	if in.Grade == fitness.EtcdOnly && out != nil && out.Grade == fitness.Full {
		why = "K3s's own settings make it etcd-only, so it cannot replace an API server"
	}
	if why == "" {
		return nil
	}
	return []Refusal{hold(HostNotReady, m.op.In, why, m.until("serves"))}
}

// stepDown makes the outgoing server etcd-only, and then goes on to its removal. It does not wait for
// the restarted member or its kubelet: the sooner the host runs K3s's agent, the less its pods notice.
func (m *motion) stepDown() (*Act, []Refusal) {
	s, begun := m.serverOf(m.op.Out), m.op.steppedDown()
	switch {
	case m.op.Change() == RemoveDead, s == nil, s.Grade == fitness.EtcdOnly:
		return m.remove()
	case s.Barred(), m.requested(m.op.Out) != nil, !m.op.Asked.IsZero(): // it must not start again
		return m.remove()
	case !begun && (!m.inputs.mayStepDown(m.op.Out, len(m.voters)) || len(m.otherServers()) == 0):
		return m.remove()
	case begun && m.regradePending():
		return m.wait(regradeStep, "its restart was ordered and may still happen"), nil
	case !s.Running || !m.outgoing.Responding: // it serves nobody
		return m.remove()
	case !begun && !m.op.began("remove").IsZero() && m.settling(): // a removal that was withdrawn may still happen
		return m.wait("step-down", earlierOrder), nil
	case begun && m.since(m.op.began(regradeStep)) > m.serveTime():
		return m.turn(fmt.Sprintf("%s did not become etcd-only within %s: %s", m.op.Out, fitness.Duration(m.serveTime()), m.op.noted()))
	}
	if !slices.ContainsFunc(m.otherServers(), m.servesAPI) {
		m.op.at("step-down", m.inputs.Now)
		return nil, []Refusal{hold(NoRemovalActor, m.op.Out, "no other voter has an API server that is ready", "wait until one has; meanwhile "+m.op.Out+" keeps its vote")}
	}
	act, held := m.restart(regradeStep, fitness.EtcdOnly, s, "its API server must stop before its member is removed")
	if len(held) > 0 && m.heldFor(held[0].Code, held[0].Subject) > maxExtraVoterTime && !m.outgoingLags() {
		return m.turn(fmt.Sprintf("%s could not be restarted within %s: %s", m.op.Out, maxExtraVoterTime, held[0]))
	}
	return act, held
}

// regradePending reports whether an earlier order may still take effect. An order to regrade that
// has surely failed is repeated at once.
func (m *motion) regradePending() bool {
	return m.settling() && (!m.failed(Regrade, m.op.Out) || m.inputs.Failed.Unknown)
}

// otherServers are the voters that stay and may run an API server.
func (m *motion) otherServers() []string {
	return only(slices.Clone(m.voters), func(v string) bool {
		return v != m.op.Out && m.inputs.View.host(v) != nil && m.inputs.View.host(v).Grade() != fitness.EtcdOnly
	})
}

// servesAPI reports whether a host's API server is ready. With an older agent, it counts if it runs.
func (m *motion) servesAPI(host string) bool {
	s := m.inputs.View.host(host).server()
	return s != nil && s.Running && (s.Checks == nil || s.Checks.APIServer == "")
}

// reviveOutgoing gives the outgoing host its kubelet back while its removal is delayed. It returns nil
// if that is not needed, or not safe now.
func (m *motion) reviveOutgoing() *Act {
	s := m.serverOf(m.op.Out)
	if !m.op.steppedDown() || s == nil || m.since(m.op.began(regradeStep)) > m.serveTime() {
		return nil
	}
	act, _ := m.revive(regradeStep, s)
	return act
}

// stepUp makes the outgoing server full again, if the operation has stepped it down and is undone.
// It returns nothing once the server serves. It gives up waiting for that after twice the stall time.
func (m *motion) stepUp() (*Act, []Refusal) {
	if !m.op.steppedDown() {
		return nil, nil
	}
	s := m.inputs.View.host(m.op.Out).server()
	switch {
	case s == nil:
		return nil, m.unproven(GradeNotProven, m.op.Out, "its grade is not known")
	case s.Grade != fitness.Full && m.regradePending():
		return m.wait(turnBack, earlierOrder), nil
	case s.Grade == "" || s.Stepped:
		return m.restart(turnBack, fitness.Full, s, "it keeps its vote, so it runs its API server again")
	case s.Term < m.op.Term && !slices.Contains(m.op.Unable, m.op.Out):
		// Once the agent has seen this Term, it refuses an earlier controller's order to step down.
		return m.do(Unfence, turnBack, m.op.Out, m.op.OutMember, "its grade is as before, and this cancels older orders"), nil
	case unserving(s) != "" && m.since(m.op.began(turnBack)) < 2*m.inputs.Policy.StallTime.Std():
		return m.wait(turnBack, m.op.Out+" is a full server again, but "+unserving(s)), nil
	}
	return nil, nil
}
