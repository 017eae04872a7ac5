package diagnosis

import (
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// Quorum is quorum.ServiceOf, with the cause of each silent voter that runs, and with a finished next step.
func Quorum(in membership.Inputs) quorum.Service {
	s := quorum.ServiceOf(in)
	var silent []string
	if len(s.Silent) > 0 {
		found := Find(in)
		for _, x := range s.Silent {
			silent = append(silent, x.Voter)
			if f := FindOutage(in.View, found, x.Voter); f != nil {
				s.Text += " " + f.Summary
			}
		}
	}
	s.SetNext(Finish(in, s.NextStep(), silent...))
	return s
}

// FindOutage returns the finding that explains why a voter is silent, or nil. A slow disk or link does not, and only a crash
// explains a refused connection.
func FindOutage(view membership.View, found []cause.Finding, voter string) *cause.Finding {
	hasEnded := slices.ContainsFunc(view.Members, func(m membership.Member) bool {
		return m.Label() == voter && m.Connection == membership.ConnectionRefused
	})
	for i, f := range found {
		if f.Host == voter && !IsSlowness(f) && (!hasEnded || f.Cause == cause.Restarts || f.Cause == cause.Memory) {
			return &found[i]
		}
	}
	return nil
}

// putRemediesFirst returns the remedies for these silent voters, and then next, which is the step for voters that are down.
func putRemediesFirst(in membership.Inputs, next advice.Text, silent []string) (all advice.Text) {
	found, unexplained := Find(in), len(silent)
	for _, v := range listVoters(in) {
		if remedy := v.remedy(found); remedy != nil && slices.Contains(silent, v.member.Label()) {
			all = joinSteps(all, remedy)
			if f := FindOutage(in.View, found, v.member.Label()); f == nil || f.Cause.IsOutage() {
				unexplained--
			}
		}
	}
	if len(in.View.Strays) > 0 || len(in.View.Alarms) > 0 { // next begins with what is more urgent
		return joinSteps(next, all)
	}
	if unexplained == 0 && len(next) > 0 && next[:1].Has("systemctl", "status") { // the remedies say more
		if next = next[1:]; len(next) > 0 {
			return joinSteps(all, slices.Concat(advice.From(strings.TrimPrefix(next[0].Words, "; ")), next[1:]))
		}
	}
	return joinSteps(all, next)
}

// remedy returns nil if nothing shows that the voter runs.
func (v voter) remedy(found []cause.Finding) advice.Text {
	if f := FindOutage(v.in.View, found, v.member.Label()); f != nil {
		return f.Next
	}
	problems := v.host.Facts.K3sProblems
	if i := slices.IndexFunc(problems, func(p fitness.K3sProblem) bool { return p.Code == distro.K3sCrashing }); i >= 0 && v.host.Reachable {
		return advice.From("K3s keeps crashing, so " + text.Line(problems[i].Next))
	}
	if v.member.Responding || !v.answers() || v.in.Open != nil && slices.Contains(v.in.Open.About(), v.host.Name) {
		return nil
	}
	return advice.Textf("%s's etcd runs. If it has not caught up in a minute, check its peer port, the MTU and its disk.", v.member.Label())
}

// joinSteps uses a semicolon, because a full stop behind a command would be pasted with it.
func joinSteps(first, second advice.Text) advice.Text {
	if len(first) == 0 || len(second) == 0 {
		return slices.Concat(first, second)
	}
	first = slices.Clone(first)
	last := &first[len(first)-1]
	last.Words = strings.TrimSuffix(last.Words, ".")
	return advice.Textf("%s; %s", first, second)
}
