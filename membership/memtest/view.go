package memtest

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// settleTime is how long a voter may keep the member list from before a change.
const settleTime = 6 * time.Second

// laggard returns the index of the member that keeps the old list after a change. A small cluster may have no such member.
func laggard(changed time.Time) int { return int(changed.Unix() % 3) }

// answers reports whether a member answers on a new connection.
func (c *Cluster) answers(m *Member) bool {
	return c.isAlive(m) && m.Published && !c.Now.Before(c.Host(m.Host).portAt)
}

// trackState records whether a member or an agent answers, and returns since when that is so, by the
// controller's clock.
func (p *Controller) trackState(key string, up bool, now time.Time) time.Time {
	s, known := p.states[key]
	if !known || s.up != up {
		s = state{up, now}
		p.states[key] = s
	}
	return s.since
}

// gatherInputs returns what this controller sees now.
func (p *Controller) gatherInputs() membership.Inputs {
	c := p.c
	now := c.Now.Add(p.Offset)
	local := func(t time.Time) time.Time {
		if t.IsZero() {
			return t
		}
		return t.Add(p.Offset)
	}
	in := membership.Inputs{Version: membership.InputsVersion, Now: now, Policy: c.Policy, Term: p.term, Previous: p.previous,
		View: membership.View{At: now, ClusterID: c.ID, RecordedClusterID: c.recordedID, MembershipSince: local(c.Changed), MembershipChanged: local(c.Changed)}}
	if c.Request != nil && c.Policy.Mode == membership.Active {
		q := *c.Request
		q.At = local(q.At)
		in.Request = &q
	}
	if c.Downtime != nil {
		d := *c.Downtime
		d.Since, d.Until = local(d.Since), local(d.Until)
		in.Downtime = &d
	}
	if c.Lease.Open != nil {
		op := *c.Lease.Open
		in.Open = &op
	}
	in.LeaderMoves = slices.Clone(c.LeaderMoves)
	for _, op := range c.History {
		in.Operations = append(in.Operations, op)
	}
	in.View.Members = p.members[:0]
	for i, m := range c.Members {
		x := membership.Member{ID: m.ID, Host: m.Host, PeerURLs: []string{m.Peer}, Learner: m.Learner}
		if m.Published {
			x.Name, x.ClientURLs = m.Host, []string{"https://" + m.Host + ":2379"}
		}
		x.Responding = c.answers(m) && !p.cannot[m.Host]
		if m.Learner {
			x.Since = p.trackState("learner "+m.ID, x.Responding, now) // as in etcd.Observer, its silence is not the voter's
		} else {
			x.Since = p.trackState(m.ID, x.Responding, now)
		}
		if x.Responding {
			x.Leader, x.RaftTerm, x.RaftIndex, x.AppliedIndex, x.Version, x.DBSize, x.Opinion = c.Leader, c.Term, m.Index, m.Index, "3.7.3", 1<<20, c.opinion
			if c.Now.Sub(c.Changed) < settleTime && laggard(c.Changed) == i {
				x.Opinion = c.before
			}
			if c.Host(m.Host).Spoilt == "etcd version" {
				x.Version = "3.7.4"
			}
		} else {
			x.Error = "no answer in time"
		}
		in.View.Members = append(in.View.Members, x)
	}
	in.View.Hosts = p.hosts[:0]
	for _, h := range c.Hosts {
		x := membership.Host{Name: h.Name, Mark: h.Mark, Reachable: h.Reachable() && !p.cannot[h.Name], Software: "v1"}
		if h.Spoilt == "version" {
			x.Software = "v2"
		}
		x.Since = p.trackState("agent "+h.Name, x.Reachable, now)
		if x.Reachable {
			x.Facts = h.reportedFacts()
			c.reportCrashes(h, &x)
			x.Facts.Endpoint = c.endpointFacts(h)
			if s := x.Facts.Server; s != nil {
				s.Checks = c.serverChecks(h)
			}
		}
		in.View.Hosts = append(in.View.Hosts, x)
	}
	for _, r := range c.Removals {
		in.View.Removals = append(in.View.Removals, *r)
	}
	if c.Alarm != "" {
		in.View.Alarms = []membership.Alarm{{Member: c.Members[0].ID, Kind: c.Alarm}}
	}
	in.Readings = p.inventReadings(now)
	p.members, p.hosts = in.View.Members, in.View.Hosts
	return in
}

func (c *Cluster) isCardSlow(h *Host) bool {
	return h.card && h.Running && c.Now.Sub(h.answersAt) >= h.cardTime
}

// measureCard changes the reading of a disk into that of a card. A card meets the limit only while it is idle.
func measureCard(r *fitness.Reading, isLoaded bool) {
	r.Figure, r.P50 = 0.04, 0.025
	if isLoaded {
		r.Band, r.Figure, r.P50 = fitness.Over, 0.3, 0.05
	}
	r.Lately = [2]fitness.Figure{r.P50, r.P50}
}

// inventReadings returns plausible readings. A bad host is slow with every peer, nothing is known about a
// silent agent, and the windows begin again after a change of members.
func (p *Controller) inventReadings(now time.Time) []fitness.Reading {
	c := p.c
	out := p.read[:0]
	limit := c.Policy.Limits.For(fitness.RTT, 0)
	full := c.Changed
	if !full.IsZero() {
		full = full.Add(c.Policy.Window())
	}
	read := func(r fitness.Reading, h *Host, bad bool, since time.Time) {
		if full.After(since) {
			since = full
		}
		if r.Since = now; h.Reachable() && !p.cannot[h.Name] && !c.Now.Before(since) {
			r.Band, r.Figure, r.Count = fitness.Under, 0.01, fitness.WindowSize
			if bad {
				r.Band, r.Figure = fitness.Over, 0.3
			}
			if r.Signal == fitness.Memory {
				if r.Figure = 6 << 30; bad {
					r.Figure = 512 << 20 // less than is safe
				}
			}
			if r.Signal == fitness.RTT || r.Signal == fitness.WALFsync {
				r.P50, r.Lately = r.Figure, [2]fitness.Figure{r.Figure, r.Figure}
			}
			if r.Signal == fitness.WALFsync && h.card {
				measureCard(&r, c.isCardSlow(h))
			}
			r.Held = int(min(c.Now.Sub(since)/c.Policy.Period.Std(), fitness.Whole))
			r.Since = since.Add(p.Offset)
		} else if h.Reachable() && !p.cannot[h.Name] { // the window fills
			r.Count = int(min(max(1, c.Now.Sub(c.Changed)/c.Policy.Period.Std()), fitness.WindowSize-1))
			if bad || r.Signal == fitness.WALFsync && c.isCardSlow(h) {
				r.Over = r.Count
			}
		}
		if h.Spoilt == "probe" && r.Signal == fitness.WALFsync {
			r.Band, r.Held, r.Count, r.Note = fitness.Unknown, 0, 0, fitness.ProbeFails+"no space left on device"
		}
		out = append(out, r)
	}
	for _, h := range c.Hosts {
		if h.Spoilt == "clock" {
			out = append(out, fitness.Reading{Signal: fitness.Clock, Host: h.Name, Peer: c.Hosts[0].Name, Band: fitness.Over, Figure: 30, Held: fitness.Whole, Count: fitness.WindowSize, Since: now})
		}
		for _, s := range fitness.HostSignals {
			if s != fitness.Memory {
				read(fitness.Reading{Signal: s, Host: h.Name, Limit: limit}, h, false, time.Time{})
				continue
			}
			since := h.PressedAt
			if full := h.regradedAt.Add(c.Policy.Window()); !h.regradedAt.IsZero() && full.After(since) {
				since = full
			}
			read(fitness.Reading{Signal: s, Host: h.Name, Limit: c.Policy.Limits.For(s, 8<<30)}, h, h.isShortOfMemory(), since)
		}
		for _, o := range c.Hosts {
			if o == h {
				continue
			}
			since := o.BadSince
			if h.BadSince.After(since) {
				since = h.BadSince
			}
			r := fitness.Reading{Signal: fitness.RTT, Host: h.Name, Peer: o.Name, Limit: limit}
			if c.cut[h.Name+o.Name] || c.cut[o.Name+h.Name] {
				r.LostNow = 5
			}
			read(r, h, h.Bad || o.Bad, since)
		}
	}
	p.read = out
	return out
}
