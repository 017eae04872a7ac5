// Package diagnosis names the causes of trouble in an installed fleet. Find turns the inputs of a decision into evidence for package
// cause, so status has the words of observe. Explain joins those causes with the decision, into the sentences of all views and
// notifications. Finish prepares each next step for the owner. The package does no I/O, and no decision reads its result.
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
	return slices.DeleteFunc(cause.Find(gatherEvidence(in)), isToldElsewhere)
}

// isToldElsewhere reports whether status has better words for a finding.
func isToldElsewhere(f cause.Finding) bool {
	// The state of the quorum says who is down.
	if f.Cause == cause.Down {
		return true
	}

	// Voters that are all far apart have no host to blame. The table has their round trips.
	hasNoCulprit := f.Host == "" || f.LookAt != nil
	return f.Cause == cause.SlowLink && hasNoCulprit
}

func gatherEvidence(in membership.Inputs) cause.Evidence {
	limits := in.Policy.Limits
	e := cause.Evidence{Period: cause.MillisOf(in.Policy.Window()), Unit: unitOf(in.Policy),
		FsyncLimit: millis(limits.WALFsync), CommitLimit: millis(limits.BackendCommit)}

	voters := listVoters(in)
	for i, v := range voters {
		e.Period = max(e.Period, millis(v.symptoms.Span))
		e.Voters = append(e.Voters, v.evidence())
		for _, other := range voters[:i] {
			e.Links = append(e.Links, linkBetween(other, v))
		}
	}
	return e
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
		isDownByPlan := in.DowntimeOf(m.Host) != nil || h.Facts.ShuttingDown
		if isDownByPlan || hasExpired || slices.Contains(in.View.StoppedByQuota(), m.Host) {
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

func (v voter) evidence() cause.Voter {
	e := cause.Voter{
		Name: v.member.Label(), Silent: v.isSilent(), Leaderless: cause.MillisOf(v.leaderlessTime()),
		Fsyncs: v.stalls(fitness.WALFsync), Commits: v.stalls(fitness.BackendCommit),
		Summary: &cause.Summary{Fsyncs: v.slowWindow(fitness.WALFsync), Commits: v.slowWindow(fitness.BackendCommit)},
	}
	e.InDocker = runsInDocker(v.host)
	if v.host.Reachable {
		e.Load = &v.symptoms.Load
	}

	if longest := v.longestPause(); longest > 0 {
		e.Pauses.Add(longest, 1)
		e.Summary.Paused = v.symptoms.Paused
	}

	// A restart that has not helped must not hide the cause.
	if e.Leaderless == 0 && v.hungTime() == 0 {
		e.Restarts = v.unplannedRestarts()
	}
	return e
}

func runsInDocker(h membership.Host) bool { return h.Node != nil && h.Node.InDocker }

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
