package control

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// reportCache is what one agent has reported so far. Its times are by the controller's clock.
type reportCache struct {
	instance string
	last     uint64         // the next pull asks for what came after it
	report   fitness.Report // of the last pull, without series
	received time.Time
	shift    int64 // the controller's clock minus the agent's, at the last full pull
	fresh    bool  // pulled in this round
	series   map[key]*fitness.Series
}

type key struct {
	signal fitness.Signal
	peer   string
}

// forget drops all samples if the voters have changed since the previous round. Samples from
// before a change of voters do not count. Summaries stay, because this round's pulls asked only for
// new ones.
func (g *Gatherer) forget(v membership.View, pulls []pulled) {
	voters := map[string]string{}
	for _, m := range v.Voters() {
		voters[m.Host] = m.ID
	}
	if g.voters != nil && !maps.Equal(voters, g.voters) {
		answered := map[string]*reportCache{}
		g.mu.Lock()
		for _, p := range pulls {
			if t := g.reports[p.host.Name]; t != nil && p.err == nil {
				t.dropSamples()
				answered[p.host.Name] = t
			}
		}
		g.reports = answered
		g.mu.Unlock()
	}
	g.voters = voters
}

func (t *reportCache) dropSamples() {
	for k, s := range t.series {
		t.series[k] = &fitness.Series{Signal: s.Signal, Peer: s.Peer, Summaries: s.Summaries}
	}
}

// maxPaired is the number of standbys whose round trips with each other are kept. There are as many
// of those as standbys squared.
const maxPaired = 16

// pairedStandbys returns the standbys whose round trips with each other are kept. If there are too
// many, it chooses among the eligible ones by link and name. No measurement enters, so the choice
// is stable, and a command makes the same one as the controller.
func (g *Gatherer) pairedStandbys(pulls []pulled, marks map[string]membership.Mark) map[string]bool {
	var names []string
	rank := map[string]int{} // higher is better
	for _, p := range pulls {
		name, link := p.host.Name, p.report.Facts.Link
		if t := g.reports[name]; t != nil && p.err != nil {
			link = t.report.Facts.Link
		}
		if g.voters[name] == "" {
			names = append(names, name)
			rank[name] = slices.Index([]fitness.LinkClass{fitness.Cellular, fitness.Wifi, fitness.UnknownLink, fitness.Virtual, fitness.Wired}, link.Class)
		}
	}
	if len(names) > maxPaired {
		names = slices.DeleteFunc(names, func(h string) bool { return !marks[h].IsEligible() })
		slices.SortFunc(names, func(a, b string) int { return cmp.Or(rank[b]-rank[a], cmp.Compare(a, b)) })
	}
	paired := map[string]bool{}
	for _, h := range names[:min(len(names), maxPaired)] {
		paired[h] = true
	}
	return paired
}

// keeps reports whether decisions need a series of a host. Without a quorum, the voters are those of
// the last view that had one. Before the first such view, all pairs are kept.
func (g *Gatherer) keeps(host string, k key) bool {
	return !k.signal.OfPair() || g.voters == nil || g.voters[host] != "" || g.voters[k.peer] != "" ||
		k.signal == fitness.RTT && g.paired[host] && g.paired[k.peer]
}

// add adds what is new of a series, and shifts its times.
func (t *reportCache) add(s fitness.Series, shift int64) {
	k := key{s.Signal, s.Peer}
	kept := t.series[k]
	if kept == nil {
		kept = &fitness.Series{Signal: s.Signal, Peer: s.Peer}
		t.series[k] = kept
	}
	for _, m := range s.Samples {
		m.At += shift
		kept.Samples = append(kept.Samples, m)
	}
	for _, w := range s.Summaries {
		w.At += shift
		kept.Summaries = append(kept.Summaries, w)
	}
	kept.Samples, kept.Summaries = newest(kept.Samples, fitness.SeriesSize), newest(kept.Summaries, fitness.RecordSize)
	kept.Bounds = kept.Bounds[:0]
	for _, b := range s.Bounds {
		b.At += shift
		kept.Bounds = append(kept.Bounds, b)
	}
	kept.Error = s.Error
}

// clockStep is the change between two clocks that no slow answer explains.
const clockStep = time.Minute

// takeIn adds a report to the earlier ones of its agent.
func (g *Gatherer) takeIn(p pulled) {
	if p.err != nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	r := p.report
	shift := p.received.UnixMicro() - r.Now
	t := g.reports[p.host.Name]
	switch {
	case t == nil || t.last == 0: // the pull asked for everything
		t = &reportCache{instance: r.Instance, shift: shift, series: map[key]*fitness.Series{}}
		g.reports[p.host.Name] = t
	case t.instance != r.Instance:
		// The agent has restarted. It was asked only for what came after the last sample before
		// the restart. The next pull asks for everything, and the old summaries serve until then.
		t.dropSamples()
		r.Series, r.Last = nil, 0
	case max(shift-t.shift, t.shift-shift) > clockStep.Microseconds():
		r.Last = 0 // a clock was set, and the summaries would have wrong times for two days
	}
	maps.DeleteFunc(t.series, func(k key, _ *fitness.Series) bool { return !g.keeps(p.host.Name, k) })
	for _, s := range r.Series {
		k := key{s.Signal, s.Peer}
		if !g.keeps(p.host.Name, k) {
			continue
		}
		if t.last != 0 && t.series[k] == nil && s.Signal.Spec().Recorded() {
			r.Last = 0 // earlier rounds left this pair out, so the next pull fetches its record
		}
		t.add(s, shift)
	}
	r.Absences = slices.Clone(r.Absences)
	for i := range r.Absences {
		a := &r.Absences[i]
		a.From, a.To = time.UnixMicro(a.From.UnixMicro()+shift).UTC(), time.UnixMicro(a.To.UnixMicro()+shift).UTC()
	}
	if m := r.Facts.Member; m != nil {
		shifted := *m
		shifted.Started += shift
		r.Facts.Member = &shifted
	}
	if s := r.Facts.ScheduledSnapshot; s != nil {
		r.Facts.ScheduledSnapshot = &fitness.ScheduledSnapshot{Next: s.Next + shift, Running: s.Running}
	}
	r.Facts.Paths = slices.Clone(r.Facts.Paths)
	for i := range r.Facts.Paths {
		if p := &r.Facts.Paths[i]; p.Since != 0 {
			p.Since += shift
		}
	}
	for _, at := range []*int64{&r.Facts.OverlayExpires, &r.Facts.CertificateExpires, &r.Facts.System.Booted, &r.Facts.Started, &r.Facts.K3sStarted} {
		if *at != 0 {
			*at += shift
		}
	}
	r.Series = nil
	t.last, t.report, t.received, t.fresh = r.Last, r, p.received, true
}

// Series gives copies of what a host's agent has reported: the newest samples of each signal.
// It may be called while Gather runs.
func (g *Gatherer) Series(host string) []fitness.Series {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := g.reports[host]
	if t == nil {
		return nil
	}
	var out []fitness.Series
	for _, s := range t.series {
		c := *s
		c.Samples, c.Bounds, c.Summaries = slices.Clone(s.Samples), slices.Clone(s.Bounds), slices.Clone(s.Summaries)
		out = append(out, c)
	}
	return out
}

// newest keeps the last n elements. It moves them within the array, so that the array does not
// grow.
func newest[T any](s []T, n int) []T {
	if len(s) <= n {
		return s
	}
	copy(s, s[len(s)-n:])
	return s[:n]
}
