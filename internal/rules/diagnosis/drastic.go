package diagnosis

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/distro"
	"suffrage/internal/rules/drastic"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// This file gives package drastic the evidence of an installed fleet.

// recoveryPage has the steps that are held back, so an owner who knows more is not left without a way.
const recoveryPage = "docs/5-trouble/recovery.md"

// gate returns an advice without the drastic steps that may not be shown, and with the others last. A second call changes nothing.
func gate(in membership.Inputs, next advice.Text) advice.Text {
	shown, steps := next.SplitDrastic()
	if len(steps) == 0 {
		return next
	}

	isHeld := func(step advice.Text) bool { return !judgeTroubleOf(in, step).Allows(step.Risk()) }
	switch held := take(&steps, isHeld); {
	case len(held) == 0:
	case len(shown) == 0:
		shown = advice.From("if the trouble lasts, see " + recoveryPage)
	default:
		shown = joinSteps(shown, advice.From("if that does not help, see "+recoveryPage))
	}
	for _, step := range steps {
		shown = joinSteps(shown, step)
	}
	return shown
}

// judgeTroubleOf finds out what a drastic step is for. Most are for a silence, which may have a gentler cause. The others are for
// data that are known to be wrong or stale, and nothing gentler repairs those.
func judgeTroubleOf(in membership.Inputs, step advice.Text) drastic.Trouble {
	// In a replaced cluster the owner first has to choose between the two. The silent host may be the one with the newer CA,
	// and its removal would end the alarm.
	if in.IsReplaced && slices.ContainsFunc(step.Commands(), changesMembers) {
		return drastic.Trouble{}
	}

	if step.Has("suffrage", "cluster", "reset") {
		return judgeLostQuorum(in)
	}
	for _, h := range in.View.Hosts {
		removes := step.Has("suffrage", "remove-dead", h.Name) || step.Has("suffrage", "host", "replace", h.Name)
		if removes && !hasWrongData(in, h.Name) {
			return JudgeSilence(in, h.Name)
		}
	}
	for _, m := range in.View.Voters() {
		mayRun := m.Started() || in.Open != nil && in.Open.In == m.Label() // a new member publishes its name late
		if step.Has("etcdctl", "member", "remove", m.ID) && mayRun && !m.Responding {
			return JudgeSilence(in, m.Label())
		}
	}
	return drastic.Trouble{Lasts: true}
}

func changesMembers(c advice.Command) bool {
	return c.Is("suffrage", "remove-dead") || c.Is("suffrage", "host", "replace") || c.Is("suffrage", "cluster", "reset") ||
		c.Is("etcdctl", "member", "remove")
}

// hasWrongData reports whether a voter answers while the voters' data differ. Only the repair of its data removes such a voter.
func hasWrongData(in membership.Inputs, host string) bool {
	return in.View.HasDifferingData() && isRunning(in.View, host)
}

// isRunning reports whether a host's etcd has answered at all, if only with its status.
func isRunning(v membership.View, host string) bool {
	m := findMember(v, host)
	return m.Responding || m.RaftTerm > 0
}

// findMember returns the zero value if a host has none.
func findMember(v membership.View, label string) membership.Member {
	if i := slices.IndexFunc(v.Members, func(m membership.Member) bool { return m.Label() == label }); i >= 0 {
		return v.Members[i]
	}
	return membership.Member{}
}

// JudgeSilence returns what is known about a host that somebody might give up.
func JudgeSilence(in membership.Inputs, host string) drastic.Trouble {
	return drastic.Trouble{Lasts: !isRunning(in.View, host), HasGentlerCause: hasGentlerCause(in, host),
		Age: findSilenceTime(in, host), Window: in.Policy.Window()}
}

// judgeLostQuorum counts from when so many voters were silent that the others could have no quorum.
func judgeLostQuorum(in membership.Inputs) drastic.Trouble {
	s := quorum.ServiceOf(in)
	var silent []string
	for _, h := range in.View.Hosts { // without a member list, each silent host may be a voter
		if !h.Reachable && len(in.View.Members) == 0 && !isSilent(s, h.Name) && !remembersVoters(in.View) {
			silent = append(silent, h.Name)
		}
	}
	for _, x := range s.Silent {
		silent = append(silent, x.Voter)
	}

	t := drastic.Trouble{Lasts: in.View.QuorumState() != membership.QuorumServing, Window: in.Policy.Window()}
	t.HasGentlerCause = slices.ContainsFunc(silent, func(host string) bool { return hasGentlerCause(in, host) }) ||
		slices.ContainsFunc(in.View.Hosts, waitsForStart)

	var ages []time.Duration
	for _, host := range silent {
		ages = append(ages, findSilenceTime(in, host))
	}
	slices.Sort(ages)
	voters := len(s.Answering) + len(silent)
	if tooMany := voters - membership.Quorum(voters) + 1; tooMany > 0 && tooMany <= len(ages) {
		t.Age = ages[len(ages)-tooMany]
	}
	return t
}

func isSilent(s quorum.Service, host string) bool {
	return slices.ContainsFunc(s.Silent, func(x membership.Silence) bool { return x.Voter == host })
}

func remembersVoters(v membership.View) bool {
	return slices.ContainsFunc(v.Hosts, func(h membership.Host) bool { return len(h.OtherVoters) > 0 })
}

// startProblems keep a K3s from starting although its data are sound. Without those data nobody knows whether it is a voter.
var startProblems = []string{distro.DiskMissing, distro.DataMoved, distro.MarkerMissing, distro.K3sReset}

func waitsForStart(h membership.Host) bool {
	return h.Reachable && slices.ContainsFunc(h.Facts.K3sProblems, func(p fitness.K3sProblem) bool {
		return slices.Contains(startProblems, p.Code)
	})
}

// hasGentlerCause reports whether something explains a host's silence, and can be ended without a loss.
func hasGentlerCause(in membership.Inputs, host string) bool {
	h, _ := in.View.HostNamed(host)
	isPlanned := slices.ContainsFunc(quorum.ServiceOf(in).Silent, func(s membership.Silence) bool {
		return s.Voter == host && (s.Planned || s.OnPurpose)
	})
	if f := FindOutage(in.View, Find(in), host); isPlanned || f != nil && f.Cause != cause.Restarts {
		return true
	}
	if !h.Reachable {
		return false
	}

	// A K3s that crashes, or was uninstalled, may have lost its data.
	hasRepair := slices.ContainsFunc(h.Facts.K3sProblems, func(p fitness.K3sProblem) bool {
		return p.Code == distro.K3sOff || p.FailsStart && p.Code != distro.K3sCrashing && p.Code != distro.K3sMissing
	})
	hasExpired := h.Facts.CertificateExpires != 0 && h.Facts.CertificateExpires <= in.Now.UnixMicro()
	isFull := slices.Contains(in.View.StoppedByQuota(), host) || len(FindOwn(Own{Host: h})) > 0
	return hasRepair || hasExpired || isFull || waitsForStart(h) || h.Facts.ShuttingDown
}

// findSilenceTime returns for how long a host's etcd, or else its agent, is known to have been silent. A command has seen nothing
// itself, and without a quorum no controller records it. But the other agents go on pinging.
func findSilenceTime(in membership.Inputs, host string) (longest time.Duration) {
	count := func(since time.Time) {
		if !since.IsZero() {
			longest = max(longest, in.Now.Sub(since))
		}
	}

	h, isListed := in.View.HostNamed(host)
	m := findMember(in.View, host)
	isEtcdSilent := m.ID != "" && !m.Responding
	if in.Previous != nil {
		for _, r := range in.Previous.Refusals {
			if r.Subject == host && (r.Code == membership.VoterDown || r.Code == membership.VoterNotResponding) {
				count(r.Since)
			}
		}
	}
	if isEtcdSilent {
		count(m.Since)
	} else if isListed && !h.Reachable {
		count(h.Since)
	}

	// The agent of a host may have been silent for longer than its etcd. The pings count only if nobody has seen the etcd stop.
	if isListed && !h.Reachable && (!isEtcdSilent || longest == 0) {
		for _, r := range in.Readings {
			if r.Signal == fitness.RTT && r.Peer == host {
				longest = max(longest, time.Duration(r.LostNow)*in.Policy.Period.Std())
			}
		}
	}
	return longest
}
