package membership

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// What the owner should do about voters that do not answer.

var statusElsewhere = advice.Textf("run %s", advice.Run("suffrage status").On("another host"))

// unknownQuorumAdvice tells the owner what to do if too little of etcd answers: either this host is cut off, or
// the voters are down.
func (in Inputs) unknownQuorumAdvice(s *Standing) advice.Text {
	if len(s.expired()) > 0 {
		return in.bringBackAdvice(s)
	}
	if next := in.adviseOnFullServers(s, in.unknownQuorumAdvice); next != nil {
		return next
	}
	hasStep := func(name string) bool { return in.View.mayBeOff(name) || in.findStartStep(in.View.host(name)) != nil }
	if in.Policy.Distro().MovesVotes && slices.ContainsFunc(in.listHostsToBringBack(s), hasStep) { // that step is right in both cases
		return in.bringBackAdvice(s)
	}
	return advice.Textf("if this host is cut off, the others may still work, so first %s; if the voters are down, %s",
		statusElsewhere, in.bringBackAdvice(s))
}

// bringBackAdvice tells the owner what to do about the voters that do not answer.
func (in Inputs) bringBackAdvice(s *Standing) advice.Text {
	if len(s.Silent) == 1 && s.Silent[0].OnPurpose {
		return in.maintenanceRefusal(s.Silent[0].Voter).NextStep()
	}
	if len(s.expired()) > 0 {
		return advice.From(in.renewAdvice(slices.Sorted(slices.Values(s.expired()))...))
	}
	if next := in.adviseOnFullServers(s, in.bringBackAdvice); next != nil {
		return next
	}
	if len(s.Silent) == 1 && s.Silent[0].isFenced && s.State != ServiceLost {
		return in.fencedVoterAdvice(s.Silent[0].Voter)
	}
	if len(s.Silent) == 1 && s.Silent[0].Planned {
		return advice.From("wait until " + s.Silent[0].Voter + " answers, and stop no other voter meanwhile")
	}
	if m := in.findUnlistedReturnedVoter(); m != nil && len(s.Silent) == 1 && s.Silent[0].Voter == m.Label() {
		return in.ReturnedVoterAdvice(*m)
	}
	look := in.lookAtSilentAdvice(s)
	if !in.Policy.Distro().MovesVotes {
		return look
	}
	if s.State != ServiceEdge && s.State != ServiceSafe {
		if fenced := lists.Find(s.Silent, func(x Silence) bool { return x.isFenced }); fenced != nil {
			look = joinSteps([]advice.Text{look, advice.Textf("if the others cannot make a quorum, lift the fence on %s (%s)",
				fenced.Voter, fencePage)})
		}
		return advice.Textf("%s; %s", look, advice.LosesData.Stepf("if a majority is gone for good, run %s (docs/5-trouble/recovery.md)",
			advice.Sudo("suffrage cluster reset").On("a surviving voter")))
	}
	if lost := lists.Find(s.Silent, func(x Silence) bool { return !x.OnPurpose && !x.Planned && !x.isFenced }); lost != nil {
		return advice.Textf("%s; %s", look, in.goneVoterAdvice(lost.Voter))
	}
	return look
}

// listHostsToBringBack returns the silent voters. Without a member list it adds the hosts that may be voters too.
func (in Inputs) listHostsToBringBack(s *Standing) []string {
	v, silent := in.View, each(s.Silent, func(x Silence) string { return x.Voter })
	if len(v.Members) > 0 {
		return silent
	}

	isRemembered := slices.ContainsFunc(v.Hosts, v.isRememberedVoter)
	lacksVoters := !isRemembered && len(silent) < in.Policy.Target
	return v.hostsThat(func(h Host) bool {
		couldStart := in.findStartStep(&h) != nil && (h.server() == nil || !h.server().Barred())
		return slices.Contains(silent, h.Name) || couldStart || lacksVoters && v.mayBeOff(h.Name)
	})
}

// mayBeOff reports whether a host gives no sign of life, while this host's own network seems to work.
func (v View) mayBeOff(host string) bool {
	h, m := v.host(host), v.VoterOn(host)
	answers := m != nil && (m.Responding || m.RaftTerm > 0 || m.Connection != "")
	return h != nil && !h.Reachable && !answers && !v.losesOnlyLargePings(host) && !v.seemsCutOff()
}

// losesOnlyLargePings reports whether an agent has seen that of a host. Its MTU is wrong then, and it is on.
func (v View) losesOnlyLargePings(host string) bool {
	return slices.ContainsFunc(v.Hosts, func(h Host) bool {
		return h.Reachable && h.Facts.Symptoms != nil &&
			slices.ContainsFunc(h.Facts.Symptoms.Losses, func(l fitness.PacketLoss) bool { return l.Peer == host && l.LargeLost > 0 })
	})
}

// seemsCutOff reports whether no agent answers, or only one of more than three. One broken link is then the likelier cause.
func (v View) seemsCutOff() bool {
	answering := count(v.Hosts, func(h Host) bool { return h.Reachable })
	return answering == 0 || answering == 1 && len(v.Hosts) > 3
}

// lookAtSilentAdvice has the gentle steps for the silent voters. Where K3s is only off, that is its start. Nobody can type a
// command on a host that is off, so that has to be switched on first.
func (in Inputs) lookAtSilentAdvice(s *Standing) advice.Text {
	starts, others := in.adviseStarts(in.listHostsToBringBack(s))
	others = only(others, func(name string) bool {
		return !slices.ContainsFunc(s.Silent, func(x Silence) bool { return x.Voter == name && (x.NeedsOthers || x.isFenced) })
	})
	if starts == nil && len(others) == 0 { // nobody can say who votes
		others = []string{"each host that votes"}
	}
	if !in.Policy.Distro().MovesVotes {
		return advice.From("start etcd on " + joinNames(others))
	}

	look := func(hosts []string) advice.Command {
		return advice.Run("systemctl status %s", in.Policy.etcdUnit()).On(joinNames(hosts))
	}
	off := only(others, in.View.mayBeOff)
	steps := []advice.Text{starts}
	if len(off) > 0 {
		steps = append(steps, advice.Textf("switch %s on, or repair the network", text.JoinNames(off)))
	}
	if up := lists.Without(others, off); len(up) > 0 {
		steps = append(steps, advice.From(look(up)))
	}
	switch {
	case len(off) > 0 && s.Unseen:
		steps = append(steps, advice.Textf("if this host is cut off, the others may still work, so %s", statusElsewhere))
	case len(off) > 0:
		steps = append(steps, advice.Textf("if that is not the cause, %s", look(off)))
	}
	return joinSteps(steps)
}

// joinSteps joins the steps that are not empty.
func joinSteps(steps []advice.Text) (all advice.Text) {
	for _, step := range steps {
		if len(all) > 0 && len(step) > 0 {
			all = advice.Textf("%s; ", all)
		}
		all = append(all, step...)
	}
	return all
}

// adviseOnFullServers is the next step if a full database has stopped K3s on some silent voters, or else nil.
// forOthers gives the step for the other silent voters.
func (in Inputs) adviseOnFullServers(s *Standing, forOthers func(*Standing) advice.Text) advice.Text {
	switch full, rest := s.splitOffFull(in.View); {
	case len(full) == 0:
		return nil
	case len(rest.Silent) == 0:
		return fullServersAdvice(full)
	default:
		return advice.Textf("%s; also, %s", fullServersAdvice(full), forOthers(rest))
	}
}

// splitOffFull returns the silent voters that a full database explains, and the service without them.
func (s Standing) splitOffFull(v View) (full []string, rest *Standing) {
	stopped, silent := v.StoppedByQuota(), s.Silent
	if len(silent) == 0 { // nobody has said who votes
		return stopped, &s
	}
	s.Silent = nil
	for _, x := range silent {
		if slices.Contains(stopped, x.Voter) {
			full = append(full, x.Voter)
		} else {
			s.Silent = append(s.Silent, x)
		}
	}
	return full, &s
}

// BringBackAdvice is the next step for one voter that does not answer, while etcd serves.
func (s Standing) BringBackAdvice(in Inputs, voter string) advice.Text {
	s.State = ServiceEdge
	s.Silent = only(s.Silent, func(x Silence) bool { return x.Voter == voter })
	return in.bringBackAdvice(&s)
}
