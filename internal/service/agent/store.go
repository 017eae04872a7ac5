package agent

import (
	"slices"
	"strings"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/text"
	"suffrage/internal/service/agent/reportcheck"
)

// store is everything that the agent knows. Readers get copies.
type store struct {
	now clock

	mu      sync.Mutex
	sampler Sampler
	seq     uint64
	rings   []*ring // hosts' signals first, then pairs by peer
	record  record
	lost    lostTime
	probes  []*probe
	facts   fitness.Facts
	ticks   fitness.Window // how late the newest ticks were
	ticked  int64          // when the newest one was
}

// probe is the state of one probe.
type probe struct {
	fitness.ProbeStatus
	runs uint64
}

func newStore(now clock) *store {
	r := &store{now: now, record: record{summaries: map[seriesKey][]fitness.Summary{}, urgent: make(chan struct{}, 1)}}
	r.lost.witnesses = map[string]*witness{}
	r.sampler = directSampler{}
	r.facts.Link.Class, r.facts.Started = fitness.UnknownLink, now()
	return r
}

// addRing creates and registers the ring for the samples of one signal and peer.
func (r *store) addRing(s fitness.Signal, peer string) *ring {
	n := &ring{store: r, signal: s, peer: peer}
	if s.Spec().Recorded() {
		n.summarizer = fitness.NewSummarizer(s)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rings = append(r.rings, n)
	slices.SortStableFunc(r.rings, func(a, b *ring) int { return strings.Compare(a.peer, b.peer) })
	return n
}

// dropPeer drops the rings of a peer. Samples that still arrive for them are lost.
func (r *store) dropPeer(peer string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rings = slices.DeleteFunc(r.rings, func(g *ring) bool { return g.peer == peer })
	delete(r.lost.witnesses, peer)
}

// addSample gives a probe's result to the sampler. err is why it was lost or failed, or "". It returns
// how many pings were lost in a row.
func (r *store) addSample(g *ring, value float64, late time.Duration, state fitness.State, err string) int {
	return r.addSampleAt(g, r.now(), value, late, state, err)
}

// addSampleAt is addSample with a given time.
func (r *store) addSampleAt(g *ring, at int64, value float64, late time.Duration, state fitness.State, err string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	g.err = clip(err)
	return r.sampler.Observe(g, fitness.Sample{At: at, Value: value, Late: late.Seconds(), State: state})
}

// flush lets the sampler add the samples that are due.
func (r *store) flush() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sampler.Flush(func(yield func(Series) bool) {
		for _, g := range r.rings {
			if !yield(g) {
				return
			}
		}
	})
}

// addBound adds one read of etcd's histogram to a ring.
func (r *store) addBound(g *ring, b fitness.Bound) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g.addBound(b)
}

// dropBounds forgets the reads of etcd's histograms, for a member that is gone.
func (r *store) dropBounds(rings ...*ring) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range rings {
		g.bounds = nil
		g.summarizer.AddBound(fitness.Bound{})
	}
}

// addProbe makes the state of a probe. The probe counts as broken until it has run.
func (r *store) addProbe(name string) *probe {
	p := &probe{ProbeStatus: fitness.ProbeStatus{Name: name, Error: "has not run yet"}}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.probes = append(r.probes, p)
	return p
}

// recordRun records how a probe's run ended. It reports whether the probe has just failed or recovered.
func (r *store) recordRun(p *probe, took time.Duration, err error) (changed bool) {
	text := ""
	if err != nil {
		text = clip(err.Error())
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.runs == 0 {
		changed = err != nil
	} else {
		changed = p.OK != (err == nil)
	}
	p.OK, p.Error, p.Seconds = err == nil, text, took.Seconds()
	p.runs++
	return changed
}

// recordHang marks a probe as broken because its run takes too long. It reports whether that is a change.
func (r *store) recordHang(p *probe, took time.Duration, text string) (changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	changed = p.OK || p.runs == 0
	p.OK, p.Error, p.Seconds = false, text, took.Seconds()
	p.runs = max(p.runs, 1)
	return changed
}

// updateFacts changes the facts of the report under the store's lock.
func (r *store) updateFacts(change func(*fitness.Facts)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.facts)
}

// setSymptoms replaces the symptoms of the report. Nobody changes s afterwards.
func (r *store) setSymptoms(s *fitness.Symptoms) {
	r.updateFacts(func(f *fitness.Facts) { f.Symptoms = s })
}

// recordTick records how late a tick came, and a stall if the previous one was too long ago.
func (r *store) recordTick(late, period time.Duration) {
	at := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ticks.Add(late.Seconds())
	r.record.updateAbsences(r.ticked, at, period)
	r.ticked = at
}

// report returns a copy of the samples and summaries above a sequence number, with the absences, the facts
// and the time.
func (r *store) report(after uint64) fitness.Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := fitness.Report{Version: fitness.ReportVersion, Facts: r.facts, Last: r.seq, Series: make([]fitness.Series, 0, len(r.rings))}
	for _, g := range r.rings {
		s := g.series(after)
		s.Summaries = r.record.summariesAfter(seriesKey{g.signal, g.peer}, after)
		out.Series = append(out.Series, s)
	}
	out.Absences = slices.Clone(r.record.absences)
	out.Facts.Paths = slices.Clone(r.facts.Paths)
	out.Facts.Symptoms = r.sampler.FilterSymptoms(r.facts.Symptoms)
	if m := r.facts.Member; m != nil {
		out.Facts.Member = new(*m)
	}
	if f := r.facts.Server; f != nil {
		c := *f
		c.Snapshots = slices.Clone(f.Snapshots)
		out.Facts.Server = &c
	}
	out.Facts.Probes = make([]fitness.ProbeStatus, 0, len(r.probes))
	for _, p := range r.probes {
		out.Facts.Probes = append(out.Facts.Probes, p.ProbeStatus)
	}
	// Read the clock last: no sample may be newer than the report.
	out.Now = r.now()
	return out
}

// pendingProbes names the probes that have not run yet.
func (r *store) pendingProbes() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var names []string
	for _, p := range r.probes {
		if p.runs == 0 {
			names = append(names, p.Name)
		}
	}
	return names
}

// clip puts an error on one line and limits its length.
func clip(s string) string { return text.Clip(text.Line(s), reportcheck.MaxText) }
