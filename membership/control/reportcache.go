package control

import (
	"maps"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// reportCache is what one agent has reported so far. Its times are by the controller's clock.
type reportCache struct {
	instance  string
	last      uint64         // the next pull asks for what came after it
	report    fitness.Report // of the last pull, without series
	received  time.Time
	shift     int64 // the controller's clock minus the agent's, at the last full pull
	lastShift int64 // the same at the last pull
	fresh     bool  // pulled in this round
	series    map[seriesKey]*fitness.Series
}

// TakeOver continues with what the agents have reported to another Gatherer, which must not be used again. Otherwise
// the first round would pull each host's samples and its whole record.
func (g *Gatherer) TakeOver(from *Gatherer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reports, g.reachability, g.voters = from.reports, from.reachability, from.voters
}

// seriesKey identifies one of a host's series.
type seriesKey struct {
	signal fitness.Signal
	peer   string
}

// dropSamplesIfVotersChanged drops all samples if the voters have changed since the previous round. Samples from
// before a change of voters do not count. Summaries stay, because this round's pulls asked only for
// new ones.
func (g *Gatherer) dropSamplesIfVotersChanged(v membership.View, pulls []pullResult) {
	voters := map[string]string{}
	for _, m := range v.Voters() {
		voters[m.Host] = m.ID
	}
	if g.voters != nil && !maps.Equal(voters, g.voters) {
		answered := map[string]*reportCache{}
		g.mu.Lock()
		for _, p := range pulls {
			if cache := g.reports[p.host.Name]; cache != nil && p.err == nil {
				cache.dropSamples()
				answered[p.host.Name] = cache
			}
		}
		g.reports = answered
		g.mu.Unlock()
	}
	g.voters = voters
}

// dropSamples empties every series, but keeps its summaries.
func (c *reportCache) dropSamples() {
	for k, s := range c.series {
		c.series[k] = &fitness.Series{Signal: s.Signal, Peer: s.Peer, Summaries: s.Summaries}
	}
}

// appendSeries adds new samples and summaries to the cache, and drops the oldest. shift converts their
// times to the controller's clock.
func (c *reportCache) appendSeries(s fitness.Series, shift int64) {
	k := seriesKey{s.Signal, s.Peer}
	kept := c.series[k]
	if kept == nil {
		kept = &fitness.Series{Signal: s.Signal, Peer: s.Peer}
		c.series[k] = kept
	}
	kept.Samples, kept.Summaries = slices.Grow(kept.Samples, len(s.Samples)), slices.Grow(kept.Summaries, len(s.Summaries))
	for _, m := range s.Samples {
		m.At += shift
		kept.Samples = append(kept.Samples, m)
	}
	for _, w := range s.Summaries {
		w.At += shift
		kept.Summaries = append(kept.Summaries, w)
	}
	kept.Samples, kept.Summaries = keepNewest(kept.Samples, fitness.SeriesSize), keepNewest(kept.Summaries, fitness.RecordSize)
	kept.Bounds = kept.Bounds[:0]
	for _, b := range s.Bounds {
		b.At += shift
		kept.Bounds = append(kept.Bounds, b)
	}
	kept.Error = s.Error
}

// alignSamples moves the cached samples to the shift of a new report. A shift includes the time that the answer took, so one
// slow answer would otherwise look like a silence, and the windows would start again. What the pull's duration cannot explain
// stays a gap, such as the pause of a VM.
func (c *reportCache) alignSamples(shift int64, took time.Duration) {
	by := min(shift-c.lastShift, took.Microseconds())
	c.lastShift = shift
	for _, s := range c.series {
		for i := range s.Samples {
			s.Samples[i].At += by
		}
	}
}

// clockStep is the change between two clocks that no slow answer explains.
const clockStep = time.Minute

// cacheReport merges a report into the cache of its agent, with times by the controller's clock. If the
// cache cannot be continued, as after a restart of the agent, the next pull asks for everything.
func (g *Gatherer) cacheReport(p pullResult) {
	if p.err != nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	r := p.report
	shift := p.received.UnixMicro() - r.Now
	cache := g.reports[p.host.Name]
	switch {
	case cache == nil || cache.last == 0: // the pull asked for everything
		cache = &reportCache{instance: r.Instance, shift: shift, series: map[seriesKey]*fitness.Series{}}
		g.reports[p.host.Name] = cache
	case cache.instance != r.Instance:
		// The agent has restarted. It was asked only for what came after the last sample before
		// the restart. The next pull asks for everything, and the old summaries serve until then.
		cache.dropSamples()
		r.Series, r.Last = nil, 0
	case max(shift-cache.shift, cache.shift-shift) > clockStep.Microseconds():
		r.Last = 0 // a clock was set, and the summaries would have wrong times for two days
	}
	cache.alignSamples(shift, p.took)
	reported := make(map[seriesKey]bool, len(p.report.Series))
	for _, s := range p.report.Series {
		reported[seriesKey{s.Signal, s.Peer}] = true
	}
	maps.DeleteFunc(cache.series, func(k seriesKey, _ *fitness.Series) bool {
		isNoLongerPinged := k.peer != "" && !reported[k] && cache.instance == r.Instance
		return isNoLongerPinged || !g.needsSeries(p.host.Name, k)
	})
	for _, s := range r.Series {
		k := seriesKey{s.Signal, s.Peer}
		if !g.needsSeries(p.host.Name, k) {
			continue
		}
		if cache.last != 0 && cache.series[k] == nil && s.Signal.Spec().Recorded() {
			r.Last = 0 // earlier rounds left this pair out, so the next pull fetches its record
		}
		cache.appendSeries(s, shift)
	}
	r = shiftReportTimes(r, shift)
	r.Series = nil
	cache.last, cache.report, cache.received, cache.fresh = r.Last, r, p.received, true
}

// shiftReportTimes returns a copy of a report whose absences, crashes and facts have times by the controller's
// clock. shift is that clock minus the agent's, in microseconds.
func shiftReportTimes(r fitness.Report, shift int64) fitness.Report {
	r.Absences = slices.Clone(r.Absences)
	for i := range r.Absences {
		a := &r.Absences[i]
		a.From, a.To = time.UnixMicro(a.From.UnixMicro()+shift).UTC(), time.UnixMicro(a.To.UnixMicro()+shift).UTC()
	}
	r.Crashes = slices.Clone(r.Crashes)
	for i := range r.Crashes {
		r.Crashes[i] += shift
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
	return r
}

// Series gives copies of what a host's agent has reported: the newest samples of each signal.
// It may be called while Gather runs.
func (g *Gatherer) Series(host string) []fitness.Series {
	g.mu.Lock()
	defer g.mu.Unlock()
	cache := g.reports[host]
	if cache == nil {
		return nil
	}
	var out []fitness.Series
	for _, s := range cache.series {
		c := *s
		c.Samples, c.Bounds, c.Summaries = slices.Clone(s.Samples), slices.Clone(s.Bounds), slices.Clone(s.Summaries)
		out = append(out, c)
	}
	return out
}

// keepNewest keeps the last n elements. It moves them within the array, so that the array does not
// grow.
func keepNewest[T any](s []T, n int) []T {
	if len(s) <= n {
		return s
	}
	copy(s, s[len(s)-n:])
	return s[:n]
}
