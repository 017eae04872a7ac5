package control

import (
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// effectivePolicy returns the policy with the election timeout that the voters report. If they differ,
// the shortest one counts, because it calls an election first.
func (g *Gatherer) effectivePolicy(v membership.View) membership.Policy {
	p := g.Policy
	shortest := fitness.Duration(0)
	for _, m := range v.Voters() {
		cache := g.reports[m.Host]
		if cache == nil || cache.report.Facts.Member == nil {
			continue
		}
		e := cache.report.Facts.Member.ElectionTimeout
		if e == 0 && p.Distro().Embedded { // K3s's voters report one only if etcd-arg sets it
			e = g.Policy.Limits.ElectionTimeout
		}
		if e > 0 && (shortest == 0 || e < shortest) {
			shortest = e
		}
	}
	if shortest > 0 {
		p.Limits.ElectionTimeout = shortest
	}
	return p
}

// limitsForReadings returns the policy's limits. Unless the owner has set a limit for memory, that follows the quota which
// the voters report. The smallest one counts, because one full member stops all writes.
//
// The policy keeps the owner's value, because a decision has to know whether the owner has set one.
func limitsForReadings(in membership.Inputs) fitness.Limits {
	limits, quota := in.Policy.Limits, int64(0)
	for _, m := range in.View.Voters() {
		if m.Quota > 0 && (quota == 0 || m.Quota < quota) {
			quota = m.Quota
		}
	}
	usual := fitness.DefaultLimits()
	if quota > 0 && limits.StorageQuota == usual.StorageQuota && limits.MemoryUsedMax == usual.MemoryUsedMax {
		limits.StorageQuota = quota
	}
	return limits
}

// warmUpTime is how long after the start of a member its host's samples do not count. At first etcd
// replays its log, and its peers tell it nothing during the first elections.
func warmUpTime(l fitness.Limits) time.Duration { return 5 * l.ElectionTimeout.Std() }

// maxPeriod is the longest period that an agent may report. With a period of hours, its samples
// would never grow old.
const maxPeriod = time.Minute

// computeReadings turns each cached series into a reading, sorted by host, signal and peer. Samples
// count only after the last change of members and after a member's warm-up. Summaries in the excused
// spans do not count.
func (g *Gatherer) computeReadings(in membership.Inputs, hosts []Roster, excused map[string][]fitness.Span) []fitness.Reading {
	notBefore := map[string]time.Time{}
	for _, h := range hosts {
		notBefore[h.Name] = in.View.MembershipSince
		if cache := g.reports[h.Name]; cache != nil && cache.report.Facts.Member != nil {
			if s := time.UnixMicro(cache.report.Facts.Member.Started).Add(warmUpTime(in.Policy.Limits)); s.After(notBefore[h.Name]) {
				notBefore[h.Name] = s
			}
		}
	}
	limits := limitsForReadings(in)
	var out []fitness.Reading
	for _, h := range hosts {
		cache := g.reports[h.Name]
		if cache == nil {
			continue
		}
		for _, s := range cache.series {
			if _, there := notBefore[s.Peer]; s.Peer != "" && !there {
				continue // it was taken out of the roster
			}
			c := fitness.Context{Host: h.Name, Now: cache.received, Period: min(cache.report.Period.Std(), maxPeriod), NotBefore: notBefore[h.Name],
				Limit: limits.For(s.Signal, cache.report.Facts.MemoryTotal)}
			if p := notBefore[s.Peer]; s.Peer != "" && p.After(c.NotBefore) {
				c.NotBefore = p
			}
			if s.Signal == fitness.Stability {
				// Stability counts restarts, so the samples around a restart count for it.
				c.NotBefore = in.View.MembershipSince
			}
			if !cache.fresh {
				c.Now = in.Now // its samples grow old while it does not answer
			}
			series := *s
			if peer := g.reports[s.Peer]; peer != nil && s.Signal == fitness.RTT {
				series.Samples = withoutRestartLosses(s.Samples, peer.report.Facts.Started)
			}
			r := fitness.Read(series, c)
			if len(s.Summaries) > 0 {
				r.Record = fitness.ReadRecord(*s, c, slices.Concat(excused[h.Name], excused[s.Peer]))
			}
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b fitness.Reading) int {
		if c := strings.Compare(a.Host, b.Host); c != 0 {
			return c
		}
		if c := strings.Compare(string(a.Signal), string(b.Signal)); c != 0 {
			return c
		}
		return strings.Compare(a.Peer, b.Peer)
	})
	return out
}

// An agent that restarts answers no pings for at most agentRestartTime. It listens agentStartTime after its start
// at the latest.
const (
	agentRestartTime = 30 * time.Second
	agentStartTime   = 5 * time.Second
)

// withoutRestartLosses leaves out the short runs of lost pings from before the start of the peer's agent. Only its last
// start is known, and it may have had several. That hides no bad link: the peer has to fill a new window anyway.
func withoutRestartLosses(samples []fitness.Sample, started int64) []fitness.Sample {
	listens := started + agentStartTime.Microseconds()
	isExcusable := func(m fitness.Sample) bool { return m.State == fitness.Lost && m.At-int64(m.Value*1e6) <= listens }
	if !slices.ContainsFunc(samples, isExcusable) {
		return samples
	}
	var kept []fitness.Sample
	for len(samples) > 0 {
		n := 1
		for n < len(samples) && samples[n].State == samples[0].State {
			n++
		}
		if last := samples[n-1]; !isExcusable(last) || last.At-samples[0].At > agentRestartTime.Microseconds() {
			kept = append(kept, samples[:n]...)
		}
		samples = samples[n:]
	}
	return kept
}
