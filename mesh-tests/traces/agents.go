package main

import (
	"slices"
	"time"

	"suffrage/fitness"
)

const (
	period      = 3
	window      = fitness.WindowSize * period
	pingTimeout = 2.5
	// samplesRead are enough for a whole window, because no sample of the model is late.
	samplesRead = fitness.WindowSize + fitness.Whole
	// epoch is the start of every run, in seconds since 1970.
	epoch = 1_800_000_000
)

func clock(t int) time.Time          { return time.Unix(epoch+int64(t), 0).UTC() }
func micros(t int) int64             { return (epoch + int64(t)) * 1e6 }
func seconds(n int) fitness.Duration { return fitness.Duration(time.Duration(n) * time.Second) }

// probe measures one signal of a host, or of a pair.
type probe struct {
	fitness.Series
	host, peer int // the same for a signal of one host
	// both: neither host ever pauses, so both directions have the same samples.
	both       bool
	measure    func(t int) float64
	summarizer *fitness.Summarizer
	record     *fitness.Record
	recorded   int // the number of summaries when record was read
	// constantSince is the time since which all samples are equal, without a gap. While they are,
	// the reading from constantAt stays true.
	constantSince, constantAt int
	constant                  fitness.Reading
}

func (c *cluster) addProbes(i int) {
	add := func(s fitness.Signal, peer int, measure func(int) float64) *probe {
		p := &probe{Series: fitness.Series{Signal: s}, host: i, peer: peer, measure: measure}
		if s.Spec().Recorded() {
			p.summarizer = fitness.NewSummarizer(s)
		}
		c.probes = append(c.probes, p)
		return p
	}
	server := &c.nodes[i].server
	add(fitness.WALFsync, i, func(t int) float64 { return c.fsync(forWAL, i, t, server.Running) + c.pausedFsync(i, t) })
	add(fitness.BackendCommit, i, func(t int) float64 { return c.commit(i, t, server.Running) + c.pausedFsync(i, t) })
	add(fitness.Memory, i, func(t int) float64 {
		return float64(max(0, c.available(i, server.Running, server.Stepped)-c.jobUses(i, t))) * mib
	})
	add(fitness.Stability, i, func(int) float64 { return 0 })
	c.nodes[i].stalls = add(fitness.Stall, i, func(t int) float64 { return c.stall(forStall, i, t) })
	for j, peer := range c.hosts {
		if both := !c.hosts[i].pauses() && !peer.pauses(); j > i || j < i && !both {
			p := add(fitness.RTT, j, func(t int) float64 { return c.delay(i, t) + c.delay(j, t) + c.pausedPing(i, t) + c.pausedPing(j, t) })
			p.Peer, p.both = peer.name, both
		}
	}
}

// runAgents takes the samples and records the absences since the last round.
func (c *cluster) runAgents(now int) {
	for _, p := range c.probes {
		for t := c.sampled + period; t <= now; t += period {
			if c.pauseLeft(p.host, t) == 0 {
				p.sample(t)
			}
		}
	}
	for i := range c.nodes {
		n := &c.nodes[i]
		for t := c.sampled + period; t <= now; t += period {
			if silent := c.delay(i, t) > pingTimeout; silent != n.silent {
				n.silent, n.since = silent, t
			}
			if c.pauseLeft(i, t) > 0 {
				continue
			}
			if seconds(t-n.ran).Std() > fitness.ShortestStall(period*time.Second) {
				n.absences = append(newest(n.absences, fitness.MaxAbsences-1), fitness.Absence{From: clock(n.ran), To: clock(t), Cause: fitness.Stalled})
			}
			n.ran = t
		}
	}
	c.sampled = now
}

func newest[T any](list []T, n int) []T { return list[max(0, len(list)-n):] }

func (p *probe) sample(t int) {
	s := fitness.Sample{Seq: uint64(t), At: micros(t), Value: p.measure(t)}
	if p.peer != p.host && s.Value > pingTimeout {
		s.Value, s.State = pingTimeout, fitness.Lost
	}
	n := len(p.Samples)
	if n == 0 || p.Samples[n-1].Value != s.Value || p.Samples[n-1].At != micros(t-period) {
		p.constantSince = t
	}
	if n == 3*samplesRead {
		p.Samples = append(p.Samples[:0], newest(p.Samples, samplesRead)...)
	}
	p.Samples = append(p.Samples, s)
	if p.summarizer != nil {
		if summary, complete := p.summarizer.Add(s); complete {
			p.Summaries = append(p.Summaries, summary)
		}
	}
}

// readings are what the controller makes of the agents' reports. The next call overwrites them.
func (c *cluster) readings(t int) []fitness.Reading {
	for i := range c.nodes {
		if n := &c.nodes[i]; c.hosts[i].starved.length > 0 {
			reported := fitness.Series{Samples: newest(n.stalls.Samples, samplesRead), Summaries: newest(n.stalls.Summaries, fitness.RecordSize)}
			n.standstills = fitness.FindStandstills(reported, period*time.Second)
		}
	}
	out := c.lastReadings[:0]
	for _, p := range c.probes {
		r := c.read(p, p.host, t)
		out = append(out, r)
		if p.both {
			if c.nodes[p.host].silent || c.nodes[p.peer].silent {
				r = c.read(p, p.peer, t)
			}
			r.Host, r.Peer = p.Peer, c.hosts[p.host].name
			out = append(out, r)
		}
	}
	c.lastReadings = out
	return out
}

// read judges a series as the controller has it from one host. Samples count from the same time
// as in membership/control.
func (c *cluster) read(p *probe, host, t int) fitness.Reading {
	from := c.votersSince
	if p.Signal != fitness.Stability {
		from = max(from, c.nodes[p.host].started+5*c.timeout, c.nodes[p.peer].started+5*c.timeout)
	}
	h, n := &c.hosts[host], &c.nodes[host]
	ctx := fitness.Context{Host: h.name, Now: clock(t), Period: period * time.Second, NotBefore: clock(from),
		Limit: c.policy.Limits.For(p.Signal, int64(h.memory.total)*mib)}
	ctx.Standstills = c.nodes[p.host].standstills
	if p.peer != p.host {
		ctx.Standstills = slices.Concat(ctx.Standstills, c.nodes[p.peer].standstills)
	}
	isStreakOfStalls := p.Signal == fitness.Stall && p.record != nil && p.record.Streak > 0
	if p.recorded != len(p.Summaries) || isStreakOfStalls {
		p.record, p.recorded = fitness.ReadRecord(p.Series, ctx, nil), len(p.Summaries)
	}
	r := p.constant
	reusable := p.host == p.peer && !n.silent && c.pauseLeft(host, t) == 0
	if reusable && p.constantAt > max(from, p.constantSince)+samplesRead*period {
		r.Newest, r.Since = ctx.Now, r.Since.Add(ctx.Now.Sub(r.Newest))
	} else {
		s := p.Series
		for n.silent && len(s.Samples) > 0 && s.Samples[len(s.Samples)-1].At >= micros(n.since) {
			s.Samples = s.Samples[:len(s.Samples)-1]
		}
		s.Samples = newest(s.Samples, samplesRead)
		if r = fitness.Read(s, ctx); reusable {
			p.constant, p.constantAt = r, t
		}
	}
	r.Record = p.record
	return r
}
