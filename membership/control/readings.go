package control

import (
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// warmUpTime is how long after the start of a member its host's samples do not count. At first etcd
// replays its log, and its peers tell it nothing during the first elections.
func warmUpTime(l fitness.Limits) time.Duration { return 5 * l.ElectionTimeout.Std() }

// warmUpOf returns the warm-up after the newest start of a host's member. It is zero if the host reports no member.
func (g *Gatherer) warmUpOf(host string, l fitness.Limits) fitness.Span {
	cache := g.reports[host]
	if cache == nil || cache.report.Facts.Member == nil {
		return fitness.Span{}
	}
	started := time.UnixMicro(cache.report.Facts.Member.Started)
	return fitness.Span{From: started, To: started.Add(warmUpTime(l))}
}

// standstillsOf returns the evidence that a host has stood still.
func (g *Gatherer) standstillsOf(host string) []fitness.Standstill {
	if cache := g.reports[host]; cache != nil {
		for _, s := range cache.series {
			if s.Signal == fitness.Stall {
				return fitness.FindStandstills(*s, min(cache.report.Period.Std(), maxPeriod))
			}
		}
	}
	return nil
}

// maxPeriod is the longest period that an agent may report. With a period of hours, its samples
// would never grow old.
const maxPeriod = time.Minute

// computeReadings turns each cached series into a reading, sorted by host, signal and peer. Samples
// count only after the last change of members, and not during a member's warm-up. Summaries in the excused
// spans do not count.
func (g *Gatherer) computeReadings(in membership.Inputs, hosts []Roster, limits LimitHistory,
	excused map[string][]fitness.Span,
) []fitness.Reading {
	warmUps := map[string]fitness.Span{} // of every host in the roster
	standstills := map[string][]fitness.Standstill{}
	for _, h := range hosts {
		warmUps[h.Name], standstills[h.Name] = g.warmUpOf(h.Name, in.Policy.Limits), g.standstillsOf(h.Name)
	}
	var out []fitness.Reading
	for _, h := range hosts {
		cache := g.reports[h.Name]
		if cache == nil {
			continue
		}
		for _, s := range cache.series {
			if _, there := warmUps[s.Peer]; s.Peer != "" && !there {
				continue // it was taken out of the roster
			}
			c := fitness.Context{Host: h.Name, Now: cache.received, Period: min(cache.report.Period.Std(), maxPeriod),
				NotBefore: in.View.MembershipSince, WarmUp: warmUps[h.Name], Standstills: slices.Concat(standstills[h.Name], standstills[s.Peer])}
			c.Limit, c.Former = limits.of(s.Signal, cache.report.Facts.MemoryTotal)
			if peer := warmUps[s.Peer]; peer.To.After(c.WarmUp.To) {
				c.WarmUp = peer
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
