package membership

import (
	"slices"

	"suffrage/internal/base/advice"
)

// What the owner should do about voters that do not answer.

var statusElsewhere = advice.Textf("run %s", advice.Run("suffrage status").On("another host"))

// unknownQuorumAdvice tells the owner what to do if too little of etcd answers: either this host is cut off, or
// the voters are down.
func (in Inputs) unknownQuorumAdvice(s *Service) advice.Text {
	if len(s.expired) > 0 {
		return in.bringBackAdvice(s)
	}
	if next := in.adviseOnFullServers(s, in.unknownQuorumAdvice); next != nil {
		return next
	}
	return advice.Textf("if this host is cut off, the others may still work, so first %s; if the voters are down, %s",
		statusElsewhere, in.bringBackAdvice(s))
}

// bringBackAdvice tells the owner what to do about the voters that do not answer.
func (in Inputs) bringBackAdvice(s *Service) advice.Text {
	if len(s.Silent) == 1 && s.Silent[0].OnPurpose {
		return in.maintenanceRefusal(s.Silent[0].Voter).NextStep()
	}
	if len(s.expired) > 0 {
		return advice.From(in.renewAdvice(slices.Sorted(slices.Values(s.expired))...))
	}
	if next := in.adviseOnFullServers(s, in.bringBackAdvice); next != nil {
		return next
	}
	if len(s.Silent) == 1 && s.Silent[0].Planned {
		return advice.From("wait until " + s.Silent[0].Voter + " answers, and stop no other voter meanwhile")
	}
	look := in.lookAtSilentAdvice(s)
	if !in.Policy.Distro().MovesVotes {
		return look
	}
	if s.State != ServiceEdge && s.State != ServiceSafe {
		return advice.Textf("%s; %s", look, advice.LosesData.Stepf("if a majority is gone for good, run %s (docs/5-trouble/recovery.md)",
			advice.Sudo("suffrage cluster reset").On("a surviving voter")))
	}
	if lost := find(s.Silent, func(x Silence) bool { return !x.OnPurpose && !x.Planned }); lost != nil {
		return advice.Textf("%s; %s", look, in.goneVoterAdvice(lost.Voter))
	}
	return look
}

// lookAtSilentAdvice is the first step on the hosts of the silent voters. Where K3s is only off, that is its start.
func (in Inputs) lookAtSilentAdvice(s *Service) advice.Text {
	starts, others := in.adviseStarts(each(s.Silent, func(x Silence) string { return x.Voter }))
	if len(s.Silent) == 0 { // nobody can say who votes
		starts, others = in.adviseServerStarts(), []string{"each host that votes"}
	}
	if !in.Policy.Distro().MovesVotes {
		return advice.From("start etcd on " + joinNames(others))
	}

	look := advice.From(advice.Run("systemctl status %s", in.Policy.etcdUnit()).On(joinNames(others)))
	switch {
	case starts == nil:
		return look
	case len(others) == 0:
		return starts
	}
	return advice.Textf("%s; %s", starts, look)
}

// adviseOnFullServers is the next step if a full database has stopped K3s on some silent voters, or else nil.
// forOthers gives the step for the other silent voters.
func (in Inputs) adviseOnFullServers(s *Service, forOthers func(*Service) advice.Text) advice.Text {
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
func (s Service) splitOffFull(v View) (full []string, rest *Service) {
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
func (s Service) BringBackAdvice(in Inputs, voter string) advice.Text {
	if len(s.Answering) < s.Needed { // the others reach that voter, but this host does not
		return s.NextStep()
	}
	s.State = ServiceEdge
	s.Silent = only(slices.Clone(s.Silent), func(x Silence) bool { return x.Voter == voter })
	s.expired = only(slices.Clone(s.expired), func(host string) bool { return host == voter })
	return in.bringBackAdvice(&s)
}
