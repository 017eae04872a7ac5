package fitness

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// replay is the state of one Read, which goes through the samples of a series from the oldest to the
// newest. Times are microseconds since 1970, and durations are microseconds.
type replay struct {
	signal     *Spec
	limit      Limit
	bounds     []Bound
	notBefore  int64 // samples up to this time do not count; 0 if all count
	staleAfter int64 // a longer time without any sample is a silence
	windowSpan int64 // a longer time without a sample that counts is a silence too
	now        int64

	warmFrom, warmTo int64 // samples between these times are skipped; 0 if there is no warm-up

	tally         tally
	lastSeenAt    int64 // time of the newest sample, whether it counts or not; 0 if there is none
	lastCountedAt int64 // time of the newest sample that counts; 0 if there is none
	lostNow       int   // pings lost in a row, up to the newest

	boundIndex     int   // the newest of the bounds at lastCountedAt; -1 if there is none
	usedBoundIndex int   // the bound that last decided the band; -1 if none has
	maxBoundAge    int64 // an older bound does not count, because the next one is overdue

	band      Band
	held      int
	pending   int // evaluations that count only if the next read of the histogram confirms them
	bandSince int64
	decidedBy string
}

// newReplay returns a replay of the series that has not seen a sample yet.
func newReplay(s Series, c Context) replay {
	stale := c.staleAfter().Microseconds()
	p := replay{
		signal:         s.Signal.Spec(),
		limit:          c.Limit,
		now:            c.Now.UnixMicro(),
		staleAfter:     stale,
		windowSpan:     max(stale, WindowSize*c.Period.Microseconds()),
		boundIndex:     -1,
		usedBoundIndex: -1,
	}
	p.maxBoundAge = stale + BoundEvery*c.Period.Microseconds()
	if !c.NotBefore.IsZero() {
		p.notBefore = max(0, c.NotBefore.UnixMicro())
	}
	if !c.WarmUp.To.IsZero() {
		p.warmFrom, p.warmTo = c.WarmUp.From.UnixMicro(), c.WarmUp.To.UnixMicro()
	}
	if p.signal.Disk {
		// Of two bounds with the same time, the one with fewer observations counts. Their order
		// in the report must not decide.
		p.bounds = sortedUnique(s.Bounds, func(b *Bound) int64 { return b.At }, func(a, b *Bound) int {
			return cmp.Or(cmp.Compare(a.N, b.N), cmp.Compare(a.Lo, b.Lo), cmp.Compare(a.Hi, b.Hi))
		})
	}
	return p
}

// newestSamples returns the newest SeriesSize samples, oldest first and without duplicates.
func newestSamples(samples []Sample) []Sample {
	samples = sortedUnique(samples, func(s *Sample) uint64 { return s.Seq }, func(a, b *Sample) int {
		return cmp.Or(
			cmp.Compare(a.At, b.At),
			cmp.Compare(a.State, b.State),
			cmp.Compare(a.Value, b.Value),
			cmp.Compare(a.Late, b.Late),
		)
	})
	return samples[max(0, len(samples)-SeriesSize):]
}

// sortedUnique returns the list sorted by key, with each key once. Among entries with the same key it keeps
// the one that ties sorts first. It never changes the list. A working agent sends a sorted list, and that
// is returned without a copy.
func sortedUnique[T any, K cmp.Ordered](list []T, key func(*T) K, ties func(a, b *T) int) []T {
	for i := 1; i < len(list); i++ {
		if key(&list[i-1]) >= key(&list[i]) {
			list = slices.Clone(list)
			slices.SortFunc(list, func(a, b T) int { return cmp.Or(cmp.Compare(key(&a), key(&b)), ties(&a, &b)) })
			return slices.CompactFunc(list, func(a, b T) bool { return key(&a) == key(&b) })
		}
	}
	return list
}

// maxJSONTime is the last microsecond that JSON can write as a date. Without this check, one agent with
// a wrong time would make the whole inputs file unwritable.
const maxJSONTime = 253402300799_999_999

// addSample adds one sample, unless it does not count, and evaluates the window that it completes. After a
// silence, or a clock that was set, the window starts empty.
func (p *replay) addSample(m Sample) {
	if m.At <= p.notBefore || m.At > maxJSONTime {
		return
	}
	// The time that the measurement itself took is no silence. Otherwise the slowest disks
	// would never be judged, and a host that has just gone would be unknown until its first
	// ping timed out.
	began := m.At - p.signal.timeToMeasure(m).Microseconds()
	if p.lastSeenAt != 0 && (began-p.lastSeenAt > p.staleAfter || p.lastSeenAt-m.At > p.staleAfter) {
		p.resetWindow()
	}
	p.lastSeenAt = m.At
	if isWarmingUp := p.warmFrom < m.At && m.At <= p.warmTo; isWarmingUp || p.signal.isTooLate(m, p.limit) {
		return
	}
	if p.lastCountedAt != 0 && began-p.lastCountedAt > p.windowSpan {
		p.resetWindow()
	}
	p.lastCountedAt = m.At
	v := p.signal.windowValue(m)
	band := Unknown
	if !math.IsNaN(v) {
		band = p.signal.bandOf(Figure(v), p.limit)
	}
	p.tally.add(v, band)
	if m.State == Lost && !math.IsNaN(v) {
		p.lostNow++
	} else {
		p.lostNow = 0
	}
	p.evaluateWindow()
}

// resetWindow drops all samples so far, and makes the band unknown. It follows a silence, or a clock that
// was set.
func (p *replay) resetWindow() {
	p.tally = tally{}
	p.lostNow, p.pending = 0, 0
	p.boundIndex, p.usedBoundIndex = -1, -1
	if p.band != Unknown {
		p.band, p.bandSince = Unknown, p.lastCountedAt
		p.held, p.decidedBy = 0, ""
	}
}

// evaluateWindow sets the band of the current window, and counts for how many evaluations in a row that
// band has held.
func (p *replay) evaluateWindow() {
	band, by, supported := p.decideBand()
	if band != p.band || p.bandSince == 0 {
		p.band, p.bandSince = band, p.lastCountedAt
		p.held, p.pending = 0, 0
	}
	p.decidedBy = by
	switch {
	case band == Unknown:
	case !supported:
		p.pending++
	default:
		p.held = min(p.held+p.pending+1, Whole)
		p.pending = 0
	}
}

// decideBand returns the band of the current window, and whether the "probe" or the "histogram" decided it.
// etcd's histogram overrules the probe if it can tell.
//
// supported tells whether this evaluation counts at once. It does if the probe's own window agrees, or if
// the histogram was read again since it last decided. Otherwise the band stands, but the evaluation counts
// only when the next read confirms it. So a burst of 99 bad samples never holds for a whole window: the
// first and the last read that show it are at most 197 samples apart.
func (p *replay) decideBand() (band Band, by string, supported bool) {
	for p.boundIndex+1 < len(p.bounds) && p.bounds[p.boundIndex+1].At <= p.lastCountedAt {
		p.boundIndex++
	}
	probe := p.tally.figureBand(p.signal.allowedOutliers())
	if probe == Unknown {
		return Unknown, "", false
	}
	if b := p.currentBound(); b != nil {
		if d, can := b.decideBand(p.limit); can {
			fresh := p.boundIndex != p.usedBoundIndex
			p.usedBoundIndex = p.boundIndex
			return d, "histogram", fresh || d == probe
		}
	}
	return probe, "probe", true
}

// currentBound returns the newest bound from etcd's histogram, if it describes the current window. It
// returns nil if the next bound is overdue, or if this one covers time before NotBefore or of the warm-up.
func (p *replay) currentBound() *Bound {
	if p.boundIndex < 0 {
		return nil
	}
	b := &p.bounds[p.boundIndex]
	if p.lastCountedAt-b.At > p.maxBoundAge || (p.notBefore != 0 && b.At-p.notBefore < p.windowSpan) {
		return nil
	}
	if p.warmTo != 0 && b.At > p.warmFrom && b.At-p.warmTo < p.windowSpan {
		return nil
	}
	return b
}

// buildReading returns the Reading after the last sample was added. Its band is unknown if the newest
// sample is stale.
func (p *replay) buildReading(s Series, c Context) Reading {
	w := p.tally.sortedWindow()
	r := Reading{Signal: s.Signal, Host: c.Host, Peer: s.Peer, Limit: c.Limit,
		Band: p.band, Held: p.held, DecidedBy: p.decidedBy,
		Count: w.Count(), Lost: w.Lost(), LostNow: p.lostNow, P50: w.P50()}
	if w.Full() {
		r.Figure = p.signal.Figure(&w)
	}
	if p.signal.measuresDuration() && !p.isStale(p.lastCountedAt) {
		r.Lately = p.tally.recent(s.Signal)
	}
	if s.Signal == Stall && !p.isStale(p.lastCountedAt) {
		r.Mean = meanOfBursts(w.sorted[:w.numbers])
	}
	if b := p.currentBound(); b != nil {
		bound := *b
		r.Histogram = &bound
		if p.decidedBy == "histogram" && w.Full() && p.signal.bandOf(r.Figure, c.Limit) != p.band {
			probe := r.Figure
			r.Probe, r.Figure = &probe, b.decidingEdge(p.band)
		}
	}
	if p.lastCountedAt != 0 {
		r.Newest = time.UnixMicro(p.lastCountedAt).UTC()
	}
	if p.band == Unknown && !p.isStale(p.lastCountedAt) {
		r.Over = p.tally.perSeverity[severity(Over)]
		if r.Over > 0 && p.signal.Judged == Lowest {
			r.Least = w.Min()
		}
	}
	if p.band != Unknown && p.isStale(p.lastCountedAt) {
		p.band, p.bandSince = Unknown, p.lastCountedAt
	}
	if p.band == Unknown {
		r.Band, r.Held, r.DecidedBy = Unknown, 0, ""
		r.Note = p.explainUnknown(s, c, &w)
	} else if p.lostNow > 0 {
		r.Note = s.Error
	}
	r.Since = c.Now.UTC()
	if p.bandSince != 0 {
		r.Since = time.UnixMicro(p.bandSince).UTC()
	}
	return r
}

// isStale reports whether a time is too long ago to judge by. A time equally far in the future is stale
// too: only a clock that was set can cause it.
func (p *replay) isStale(at int64) bool { return p.now-at > p.staleAfter || at-p.now > p.staleAfter }

// explainUnknown returns the note that says why the band is unknown.
func (p *replay) explainUnknown(s Series, c Context, w *Window) string {
	switch {
	case s.Error != "" && !w.Full():
		return brokenProbeNote(s.Error)
	case p.isStale(p.lastCountedAt) && !p.isStale(p.lastSeenAt):
		return "the agent on " + c.Host + " runs late, what it measures meanwhile weighs nothing"
	case p.lastCountedAt == 0:
		return "no sample counts yet"
	case p.lastCountedAt-p.now > p.staleAfter:
		return "the clock of " + c.Host + " was set: its newest sample is in the future"
	case p.isStale(p.lastCountedAt):
		return fmt.Sprintf("newest sample is older than %s", c.staleAfter())
	case w.Failed() > 0:
		return fmt.Sprintf("%d of the last %d samples failed, the window must hold none", w.Failed(), w.Count()+w.Failed())
	}
	return fmt.Sprintf("have %d samples, need %d", w.Count(), WindowSize)
}
