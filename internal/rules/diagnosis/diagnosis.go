// Package diagnosis names the causes of trouble in an installed fleet. It turns the inputs of a decision into evidence for package
// cause, so status has the words of observe. It does no I/O, and no decision reads its result.
package diagnosis

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
)

// Find returns what is wrong with the voters, the most important finding first. It returns nothing for a healthy fleet.
func Find(in membership.Inputs) []cause.Finding {
	voters, limits := listVoters(in), in.Policy.Limits
	e := cause.Evidence{Period: cause.MillisOf(in.Policy.Window()), Unit: unitOf(in.Policy),
		FsyncLimit: millis(limits.WALFsync), CommitLimit: millis(limits.BackendCommit)}
	for _, v := range voters {
		e.Period = max(e.Period, millis(v.symptoms.Span))
	}
	for i, v := range voters {
		e.Voters = append(e.Voters, v.evidence(e.Period))
		for _, other := range voters[:i] {
			e.Links = append(e.Links, linkBetween(other, v))
		}
	}
	found := slices.DeleteFunc(cause.Find(e), func(f cause.Finding) bool {
		// The state of the quorum says who is down. Voters that are all far apart have no host to blame.
		return f.Cause == cause.Down || f.Cause == cause.SlowLink && (f.Host == "" || f.LookAt != nil)
	})
	for _, v := range voters {
		v.quoteHistogram(found)
	}
	return found
}

// About returns the findings that name a host.
func About(found []cause.Finding, host string) []cause.Finding {
	return slices.DeleteFunc(slices.Clone(found), func(f cause.Finding) bool { return f.Host != host })
}

// IsSlowness reports whether a finding is about a slow disk or link. Those rest on the same readings as the verdicts.
func IsSlowness(f cause.Finding) bool { return f.Cause == cause.SlowDisk || f.Cause == cause.SlowLink }

// voter is all that the inputs say about one voter.
type voter struct {
	in     *membership.Inputs
	member membership.Member
	host   membership.Host
	// symptoms and readings are empty while its agent is silent, because the last report may be old.
	symptoms fitness.Symptoms
	readings []fitness.Reading
}

// listVoters leaves out the voters whose trouble has a known reason.
func listVoters(in membership.Inputs) (voters []voter) {
	for _, m := range in.View.Voters() {
		h, _ := in.View.HostNamed(m.Host)
		hasExpired := h.Facts.CertificateExpires != 0 && h.Facts.CertificateExpires <= in.Now.UnixMicro()
		if in.DowntimeOf(m.Host) != nil || h.Facts.ShuttingDown || hasExpired || slices.Contains(in.View.StoppedByQuota(), m.Host) {
			continue
		}
		v := voter{in: &in, member: m, host: h}
		if h.Reachable {
			v.symptoms = *cmp.Or(h.Facts.Symptoms, new(fitness.Symptoms))
			for i := range in.Readings {
				if in.Readings[i].Host == h.Name {
					v.readings = append(v.readings, in.Readings[i])
				}
			}
		}
		voters = append(voters, v)
	}
	slices.SortFunc(voters, func(a, b voter) int { return cmp.Compare(a.member.Label(), b.member.Label()) })
	return voters
}

func (v voter) evidence(period cause.Millis) cause.Voter {
	e := cause.Voter{Name: v.member.Label(), Pauses: v.pauses(period), Leaderless: cause.MillisOf(v.leaderlessTime()),
		Fsyncs: v.diskTimes(fitness.WALFsync), Commits: v.diskTimes(fitness.BackendCommit)}
	e.Silent = !v.answers() && e.Leaderless == 0 && v.symptoms.Paused == 0 || v.hungTime().Seconds() >= 1
	if e.Leaderless == 0 && v.hungTime() == 0 { // a restart that has not helped must not hide the cause
		e.Restarts = v.countRestarts()
	}
	if l := v.symptoms.Load; v.host.Reachable {
		e.Load = &l
	}
	return e
}

// answers reports whether its etcd has at least given its status.
func (v voter) answers() bool { return v.member.Responding || v.member.RaftTerm > 0 }

// reading returns the zero value if there is none.
func (v voter) reading(signal fitness.Signal, peer string) fitness.Reading {
	for _, r := range v.readings {
		if r.Signal == signal && r.Peer == peer {
			return r
		}
	}
	return fitness.Reading{}
}

// failingTime returns how long the last run of a probe took, if it failed or has not ended.
func (v voter) failingTime(probe string) time.Duration {
	for _, p := range v.host.Facts.Probes {
		if v.host.Reachable && p.Name == probe && !p.OK {
			return duration(fitness.Figure(p.Seconds))
		}
	}
	return 0
}

// unitOf returns "" for an etcd that the owner runs.
func unitOf(p membership.Policy) string {
	switch d := p.Distro(); {
	case d.Embedded:
		return strings.TrimSuffix(distro.K3s.ServerUnit, ".service")
	case d.OwnMember:
		return strings.TrimSuffix(distro.Etcd.ServerUnit, ".service")
	}
	return ""
}

func millis(d fitness.Duration) cause.Millis { return cause.MillisOf(d.Std()) }

// duration converts seconds. A figure may be infinite, so the result is at most a day.
func duration(f fitness.Figure) time.Duration { return time.Duration(min(f, 86400) * 1e9) }
