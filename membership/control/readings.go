package control

import (
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// policy is the policy with the election timeout that the voters report. If they differ, the
// shortest one counts, because it calls an election first.
func (g *Gatherer) policy(v membership.View) membership.Policy {
	p := g.Policy
	shortest := fitness.Duration(0)
	for _, m := range v.Voters() {
		t := g.reports[m.Host]
		if t == nil || t.report.Facts.Member == nil {
			continue
		}
		e := t.report.Facts.Member.ElectionTimeout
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

// settle is how long after the start of a member its host's samples do not count. At first etcd
// replays its log, and its peers tell it nothing during the first elections.
func settle(l fitness.Limits) time.Duration { return 5 * l.ElectionTimeout.Std() }

// maxPeriod is the longest period that an agent may report. With a period of hours, its samples
// would never grow old.
const maxPeriod = time.Minute

func (g *Gatherer) readings(in membership.Inputs, hosts []Roster, excused map[string][]fitness.Span) []fitness.Reading {
	from := map[string]time.Time{}
	for _, h := range hosts {
		from[h.Name] = in.View.MembershipSince
		if t := g.reports[h.Name]; t != nil && t.report.Facts.Member != nil {
			if s := time.UnixMicro(t.report.Facts.Member.Started).Add(settle(in.Policy.Limits)); s.After(from[h.Name]) {
				from[h.Name] = s
			}
		}
	}
	var out []fitness.Reading
	for _, h := range hosts {
		t := g.reports[h.Name]
		if t == nil {
			continue
		}
		for _, s := range t.series {
			if _, there := from[s.Peer]; s.Peer != "" && !there {
				continue // it was taken out of the roster
			}
			c := fitness.Context{Host: h.Name, Now: t.received, Period: min(t.report.Period.Std(), maxPeriod), NotBefore: from[h.Name],
				Limit: in.Policy.Limits.For(s.Signal, t.report.Facts.MemoryTotal)}
			if p := from[s.Peer]; s.Peer != "" && p.After(c.NotBefore) {
				c.NotBefore = p
			}
			if s.Signal == fitness.Stability {
				// Stability counts restarts, so the samples around a restart count for it.
				c.NotBefore = in.View.MembershipSince
			}
			if !t.fresh {
				c.Now = in.Now // its samples grow old while it does not answer
			}
			r := fitness.Read(*s, c)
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
