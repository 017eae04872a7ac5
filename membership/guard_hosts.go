package membership

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// guardHosts requires that every voter is on a host of its own in the host list. Nobody measures a
// voter elsewhere, but it counts for the quorum.
func guardHosts(in Inputs) []Refusal {
	if len(in.View.Hosts) == 0 {
		return nil
	}
	var out []Refusal
	unmapped := func(m Member, detail string, next advice.Text) {
		out = append(out, owner(MemberUnmapped, m.Label(), detail, next))
	}
	on := make(map[string]string, len(in.View.Members)) // host → member ID
	for _, m := range in.View.Voters() {
		_, known := in.View.HostNamed(m.Host)
		first, twice := on[m.Host]
		switch {
		case m.Host == "" && in.findReturnedVoter(m.Label()) != nil:
			unmapped(m, m.Label()+" is one voter too many, and no host in the host list has its address", in.ReturnedVoterAdvice(m))
		case m.Host == "":
			unmapped(m, "no host in the host list has "+m.Label()+"'s peer address "+strings.Join(m.PeerURLs, ", "),
				advice.Textf("if its host has a new address, run there: %s; if it never joined: %s (docs/reference/refusals.md#member-unmapped)",
					advice.Sudo("suffrage cluster readdress").There(), advice.Sudo("suffrage host invite")))
		case !known:
			unmapped(m, fmt.Sprintf("member %s is on host %s, which is not in the host list", m.ID, m.Host),
				advice.Textf("invite %s: %s", m.Host, advice.Sudo("suffrage host invite")))
		case twice:
			unmapped(m, fmt.Sprintf("members %s and %s both vote on %s, but a host may have only one vote", first, m.ID, m.Host),
				advice.Textf("move one of them to another host; to see both: %s", advice.Run("etcdctl member list")))
		}
		on[m.Host] = m.ID
	}
	return out
}

// guardAgents requires that the agent of every voter answers. If its etcd is silent too,
// guardVoters has said so.
func guardAgents(in Inputs) []Refusal {
	var out []Refusal
	for _, m := range respondingVoters(in.View) {
		if h, known := in.View.HostNamed(m.Host); known && !h.Reachable {
			out = append(out, silentVoterRefusal(in, m.Host, agentProgram, h.Error, h.Since,
				advice.Textf("%s (docs/reference/refusals.md#voter-down)", agentStatus.On(m.Host))))
		}
	}
	return out
}

// guardOtherAgents keeps a voter up while the agent of another voter is silent. That host may be
// shutting down: its etcd still answers, but nobody can report that it is about to stop.
func guardOtherAgents(a *assessment, c change) []Refusal {
	if agentless := !a.in.View.HasAgents(); agentless || c.leaves == nil {
		return nil
	}
	return guardAgents(a.in)
}

// guardShutdown requires that no voter is about to stop. It may still answer for some seconds.
func guardShutdown(in Inputs) []Refusal {
	var out []Refusal
	for _, m := range in.View.Voters() {
		if r := in.View.host(m.Host).checkShutdown(); r != nil {
			out = append(out, *r)
		}
	}
	return out
}

// checkShutdown refuses a host that is shutting down, or returns nil.
func (h *Host) checkShutdown() *Refusal {
	if h == nil || !h.Reachable || !h.Facts.ShuttingDown {
		return nil
	}
	return new(hold(VoterNotResponding, h.Name, h.Name+" is shutting down", "wait until "+h.Name+" is back").about("shutdown"))
}

// guardPairs requires that all voters reach each other. It leaves out voters that do not answer,
// because other guards name them. Two voters that are cut off may both answer through a third one.
// If that one leaves, the rest could not elect a leader. If the outgoing voter is down, it does not
// help anyway.
func guardPairs(a *assessment, c change) []Refusal {
	if c.exemptsLeaver && !c.leaves.Responding {
		return nil
	}
	in := a.in
	up := map[string]bool{}
	for _, m := range respondingVoters(in.View) {
		h, _ := in.View.HostNamed(m.Host)
		up[m.Host] = h.Reachable && !(c.exemptsLeaver && m.Host == c.leaves.Host)
	}
	worst := map[string]*fitness.Reading{}
	for i := range in.Readings {
		r := &in.Readings[i]
		if !isCutOff(r) || !up[r.Host] || !up[r.Peer] {
			continue
		}
		pair := min(r.Host, r.Peer) + "," + max(r.Host, r.Peer)
		if w := worst[pair]; w == nil || r.LostNow > w.LostNow || (r.LostNow == w.LostNow && r.Host < w.Host) {
			worst[pair] = r
		}
	}
	var out []Refusal
	for pair, r := range worst {
		out = append(out, unreachableRefusal(pair, r))
	}
	return out
}

// unreachableRefusal returns the refusal for a pair of hosts whose newest pings were lost.
func unreachableRefusal(pair string, r *fitness.Reading) Refusal {
	ref := hold(PairUnreachable, pair, fmt.Sprintf("the last %d pings from %s to %s were lost", r.LostNow, r.Host, r.Peer),
		"check the network and the firewalls between "+r.Host+" and "+r.Peer).withFigure("lost_in_a_row", int64(r.LostNow), lostInARow, "1")
	ref.Figures[0].Peer = r.Peer
	return ref
}

// Unarmed lists the voters and eligible hosts that mode active could not change, because their
// agents carry out no orders. The answer does not depend on the current mode: the owner wants it
// before switching to active.
func Unarmed(in Inputs) []Refusal {
	in.Policy.Mode = Active
	a := assess(in)
	var out []Refusal
	for _, name := range a.names {
		h := a.hosts[name]
		if !a.isVoter(name) && !h.Mark.IsEligible() {
			continue
		}
		if r := a.checkControlsServer(name, "it carries out no orders"); r != nil {
			out = append(out, *r)
		} else if !h.Reachable {
			out = append(out, silentAgentRefusal(NotQualified, h))
		}
	}
	return out
}

// guardSnapshotSaver refuses a change of members if no remaining voter could save the snapshot that
// every such change begins with.
func guardSnapshotSaver(a *assessment, c change) []Refusal {
	stay := a.voters
	if c.leaves != nil {
		stay = lists.Without(stay, []string{c.leaves.Host})
	}
	maySave := func(v string) bool {
		h := a.hosts[v]
		return !h.Reachable || h.Facts.Server != nil || h.Facts.ServerError != "" // a silent agent may be able to
	}
	if !a.in.MayAct() || len(stay) == 0 || slices.ContainsFunc(stay, maySave) {
		return nil
	}
	return []Refusal{owner(SnapshotFailed, "",
		fmt.Sprintf("every change begins with a snapshot, but no agent of the remaining voters (%s) can save one",
			strings.Join(stay, ", ")),
		a.in.Policy.setUnitAdvice(stay[0]))}
}
