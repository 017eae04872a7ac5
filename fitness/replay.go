package fitness

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// replay is the state of one Read. Times are microseconds since 1970.
type replay struct {
	signal *Spec
	limit  Limit
	bounds []Bound
	after  int64 // samples up to here do not count; 0: all do
	stale  int64 // a longer time without any sample is a silence
	window int64 // a longer time without a sample that counts is one too
	now    int64

	tally   tally
	seen    int64 // the newest sample, whether it counts or not; 0: none
	last    int64 // the newest sample that counts; 0: none
	lostNow int

	bound   int   // place of the newest bound at that time; -1: none
	used    int   // place of the bound that decided last; -1: none
	overdue int64 // a bound of this age is too old: the next one is missing

	band    Band
	held    int
	pending int // evaluations that count only if the next read of the histogram confirms them
	since   int64
	by      string
}

func newReplay(s Series, c Context) replay {
	stale := c.staleAfter().Microseconds()
	p := replay{
		signal: s.Signal.Spec(),
		limit:  c.Limit,
		now:    c.Now.UnixMicro(),
		stale:  stale,
		window: max(stale, WindowSize*c.Period.Microseconds()),
		bound:  -1,
		used:   -1,
	}
	p.overdue = stale + BoundEvery*c.Period.Microseconds()
	if !c.NotBefore.IsZero() {
		p.after = max(0, c.NotBefore.UnixMicro())
	}
	if p.signal.Disk {
		// Of two bounds with the same time, the one with fewer observations counts. Their order
		// in the report must not decide.
		p.bounds = inOrder(s.Bounds, func(b *Bound) int64 { return b.At }, func(a, b *Bound) int {
			return cmp.Or(cmp.Compare(a.N, b.N), cmp.Compare(a.Lo, b.Lo), cmp.Compare(a.Hi, b.Hi))
		})
	}
	return p
}

// newest gives the newest SeriesSize samples, oldest first and each once.
func newest(samples []Sample) []Sample {
	samples = inOrder(samples, func(s *Sample) uint64 { return s.Seq }, func(a, b *Sample) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.State, b.State), cmp.Compare(a.Value, b.Value), cmp.Compare(a.Late, b.Late))
	})
	return samples[max(0, len(samples)-SeriesSize):]
}

// inOrder gives the list in the order of its keys, with each key once. Of entries with the same
// key it keeps the first by ties. An agent that works sends a list in order, and that is
// returned without a copy.
func inOrder[T any, K cmp.Ordered](list []T, key func(*T) K, ties func(a, b *T) int) []T {
	for i := 1; i < len(list); i++ {
		if key(&list[i-1]) >= key(&list[i]) {
			list = slices.Clone(list)
			slices.SortFunc(list, func(a, b T) int { return cmp.Or(cmp.Compare(key(&a), key(&b)), ties(&a, &b)) })
			return slices.CompactFunc(list, func(a, b T) bool { return key(&a) == key(&b) })
		}
	}
	return list
}

// end is the last microsecond that JSON can write as a date. Without this check, one agent with
// a wrong time would make the whole inputs file unwritable.
const end = 253402300799_999_999

// take adds one sample and evaluates the window that it completes.
func (p *replay) take(m Sample) {
	if m.At <= p.after || m.At > end {
		return
	}
	// The time that the measurement itself took is no silence. Otherwise the slowest disks
	// would never be judged, and a host that has just gone would be unknown until its first
	// ping timed out.
	began := m.At - p.signal.took(m).Microseconds()
	if p.seen != 0 && (began-p.seen > p.stale || p.seen-m.At > p.stale) {
		p.forget()
	}
	p.seen = m.At
	if p.signal.spoilt(m, p.limit) {
		return
	}
	if p.last != 0 && began-p.last > p.window {
		p.forget()
	}
	p.last = m.At
	v := p.signal.number(m)
	band := Unknown
	if !math.IsNaN(v) {
		band = p.signal.band(Figure(v), p.limit)
	}
	p.tally.add(v, band)
	if m.State == Lost && !math.IsNaN(v) {
		p.lostNow++
	} else {
		p.lostNow = 0
	}
	p.evaluate()
}

// forget drops the samples from before a silence, or from before the clock was set.
func (p *replay) forget() {
	p.tally = tally{}
	p.lostNow, p.bound, p.used, p.pending = 0, -1, -1, 0
	if p.band != Unknown {
		p.band, p.held, p.by, p.since = Unknown, 0, "", p.last
	}
}

func (p *replay) evaluate() {
	band, by, supported := p.decide()
	if band != p.band || p.since == 0 {
		p.band, p.held, p.pending, p.since = band, 0, 0, p.last
	}
	p.by = by
	switch {
	case band == Unknown:
	case !supported:
		p.pending++
	default:
		p.held = min(p.held+p.pending+1, Whole)
		p.pending = 0
	}
}

// decide gives the band and what decided it. supported tells whether this evaluation counts at
// once. It does if the probe's own window agrees, or if the histogram was read again since it
// last decided. Otherwise the band stands, but the evaluation counts only when the next read
// confirms it. So a burst of 99 bad samples never holds whole: the first and the last read that
// show it are at most 197 samples apart.
func (p *replay) decide() (band Band, by string, supported bool) {
	for p.bound+1 < len(p.bounds) && p.bounds[p.bound+1].At <= p.last {
		p.bound++
	}
	probe := p.tally.band(p.signal.outliers())
	if probe == Unknown {
		return Unknown, "", false
	}
	if b := p.histogram(); b != nil {
		if d, can := b.decide(p.limit); can {
			fresh := p.bound != p.used
			p.used = p.bound
			return d, "histogram", fresh || d == probe
		}
	}
	return probe, "probe", true
}

// histogram is the newest bound, if it describes the current window. It does not if the next
// bound is overdue, or if a part of it is from before NotBefore.
func (p *replay) histogram() *Bound {
	if p.bound < 0 {
		return nil
	}
	b := &p.bounds[p.bound]
	if p.last-b.At > p.overdue || (p.after != 0 && b.At-p.after < p.window) {
		return nil
	}
	return b
}

func (p *replay) reading(s Series, c Context) Reading {
	w := p.tally.window()
	r := Reading{Signal: s.Signal, Host: c.Host, Peer: s.Peer, Limit: c.Limit,
		Band: p.band, Held: p.held, DecidedBy: p.by,
		Count: w.Count(), Lost: w.Lost(), LostNow: p.lostNow, P50: w.P50()}
	if w.Full() {
		r.Figure = p.signal.Figure(&w)
	}
	if p.signal.times() && !p.old(p.last) {
		r.Lately = p.tally.lately()
	}
	if b := p.histogram(); b != nil {
		said := *b
		r.Histogram = &said
		if p.by == "histogram" && w.Full() && p.signal.band(r.Figure, c.Limit) != p.band {
			probe := r.Figure
			r.Probe, r.Figure = &probe, b.edge(p.band)
		}
	}
	if p.last != 0 {
		r.Newest = time.UnixMicro(p.last).UTC()
	}
	if p.band == Unknown && !p.old(p.last) {
		r.Over = p.tally.count[severity(Over)]
		if r.Over > 0 && p.signal.Judged == Lowest {
			r.Least = w.Min()
		}
	}
	if p.band != Unknown && p.old(p.last) {
		p.band, p.since = Unknown, p.last
	}
	if p.band == Unknown {
		r.Band, r.Held, r.DecidedBy, r.Note = Unknown, 0, "", p.note(s, c, &w)
	} else if p.lostNow > 0 {
		r.Note = s.Error
	}
	r.Since = c.Now.UTC()
	if p.since != 0 {
		r.Since = time.UnixMicro(p.since).UTC()
	}
	return r
}

// old reports whether a time is too long ago to judge by. A time as far in the future counts as
// old too: only a clock that was set can cause it.
func (p *replay) old(at int64) bool { return p.now-at > p.stale || at-p.now > p.stale }

// note says why the band is unknown.
func (p *replay) note(s Series, c Context, w *Window) string {
	switch {
	case s.Error != "" && !w.Full():
		return brokenProbeNote(s.Error)
	case p.old(p.last) && !p.old(p.seen):
		return "the agent on " + c.Host + " runs late, what it measures meanwhile weighs nothing"
	case p.last == 0:
		return "no sample counts yet"
	case p.last-p.now > p.stale:
		return "the clock of " + c.Host + " was set: its newest sample is in the future"
	case p.old(p.last):
		return fmt.Sprintf("newest sample is older than %s", c.staleAfter())
	case w.Failed() > 0:
		return fmt.Sprintf("%d of the last %d samples failed, the window must hold none", w.Failed(), w.Count()+w.Failed())
	}
	return fmt.Sprintf("have %d samples, need %d", w.Count(), WindowSize)
}
