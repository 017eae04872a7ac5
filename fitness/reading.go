package fitness

import (
	"strings"
	"time"
)

// Reading is the judgement on one signal: its figure compared with the limit.
type Reading struct {
	Signal Signal `json:"signal"`
	// Host is the one that measured, Peer the other end of a pair.
	Host string `json:"host"`
	Peer string `json:"peer,omitempty"`
	// Band is how the figure compares with the limit.
	Band Band `json:"band"`
	// Held is how many evaluations in a row gave this band. It counts to 200, "a whole window",
	// and is 0 while the band is unknown.
	Held int `json:"held"`
	// Since is the time of the first of these evaluations, as far as the samples reach back.
	// For an unknown band it is the first evaluation without a result, or the last sample
	// before a silence, or the time of the decision if there is no sample.
	Since time.Time `json:"since"`
	// Count is how many samples the window has, up to 100. Failed ones do not count.
	Count int `json:"count"`
	// Lost is how many of them are lost pings. LostNow is how many pings were lost in a row up
	// to the newest.
	Lost    int `json:"lost,omitempty"`
	LostNow int `json:"lost_now,omitempty"`
	// Over is how many samples are past the voters' limit. It is set only while the band is
	// unknown.
	Over int `json:"over,omitempty"`
	// Least is the lowest memory so far. It is set only beside Over.
	Least Figure `json:"least,omitempty"`
	// Figure is what is compared with the limit: the p99, the lowest memory, the most restarts,
	// or the median. It is 0 until the window is full. If etcd's histogram overrules the probe,
	// it is the edge of the bucket that decided.
	Figure Figure `json:"figure"`
	// Probe is the probe's p99 if etcd's histogram overruled it.
	Probe *Figure `json:"probe,omitempty"`
	// P50 is the median.
	P50 Figure `json:"p50"`
	// Mean is the mean of the window. Only stalls have it, because they come in bursts that the median misses.
	Mean Figure `json:"mean,omitempty"`
	// Lately are the medians of the newest ten samples and of the ten before, or for stalls their means. If both agree,
	// they show in a minute what the p99 may show only five minutes later.
	Lately [2]Figure `json:"lately,omitzero"`
	Limit  Limit     `json:"limit"`
	// DecidedBy is "probe" or "histogram". It is empty while the band is unknown.
	DecidedBy string `json:"decided_by,omitempty"`
	// Histogram is what etcd's own histogram says.
	Histogram *Bound `json:"histogram,omitempty"`
	// Newest is the time of the newest sample that counts.
	Newest time.Time `json:"newest"`
	// Note is why the band is unknown, or why the newest ping was lost.
	Note string `json:"note,omitempty"`
	// Record is what the last two days say; absent if the agent has recorded nothing.
	Record *Record `json:"record,omitempty"`
}

// Whole reports whether the band has held "for a whole window".
func (r Reading) Whole() bool { return r.Band != Unknown && r.Held >= Whole }

// Usual returns the time that a measurement usually takes.
func (r Reading) Usual() Figure { return max(r.P50, r.Mean) }

// Doomed reports whether the window already has too many samples past the limit, although it is not full
// yet. Its band stays unknown until it is full, because etcd's histogram may still overrule the probe.
func (r Reading) Doomed() bool { return r.Over > r.Signal.Spec().allowedOutliers() }

// ByRecord is the DecidedBy of a reading that counts as over its limit because of the record. Its
// Note says why. Only a decision makes such readings.
const ByRecord = "record"

// ProbeFails begins the note of a reading whose probe is broken. Waiting does not fill that
// window.
const ProbeFails = "probe fails: "

// brokenProbeNote returns the note of a reading whose probe fails with this error.
func brokenProbeNote(err string) string { return ProbeFails + err }

// HasBrokenProbe reports whether the reading is unknown because its probe fails. Older agents and recorded
// inputs say so only in the note.
func (r Reading) HasBrokenProbe() bool { return strings.HasPrefix(r.Note, ProbeFails) }

// Context is what Read needs besides the series.
type Context struct {
	Host string
	// Now is the time by which the age of the samples is judged, by the same clock as theirs.
	// For a host that answered in this round, it is when its report arrived. For one that did
	// not, it is the time of the round: its old samples have to grow old.
	Now time.Time
	// Period is the time between two samples.
	Period time.Duration
	// NotBefore is the time up to which samples do not count, such as that of a membership change.
	NotBefore time.Time
	// WarmUp is the time right after the newest start of the member, or zero. Read says which samples it leaves out.
	// Stability counts the starts, so it ignores WarmUp.
	WarmUp Span
	Limit  Limit
	// Former are the limits from before the owner's changes.
	Former []FormerLimit
	// Standstills are those of the host, and of the peer if the series has one.
	Standstills []Standstill
}

// staleAfter returns the age from which the newest sample is too old to judge by: three periods, and at
// least a second. The demo has periods of a few milliseconds, and the scheduler alone can pause for longer
// than three of those.
func (c Context) staleAfter() time.Duration { return max(3*c.Period, time.Second) }

// Read judges a series by replaying it. Each sample that counts completes a window, and that
// window is evaluated. These samples do not count:
//
//   - those up to NotBefore;
//   - those that the agent took late, by more than the limit;
//   - all from before a silence, since nobody saw what happened meanwhile;
//   - all from before the clock was set, since nobody knows how old they are.
//
// The window also starts again after WarmUp. There are two exceptions, which lose only the samples of WarmUp itself:
//
//   - A slow disk or link makes etcd exit. So the time over the limit carries over, once the probe has shown that
//     the trouble goes on.
//   - A link within the limit stays known, because a restart at one end must not leave the other end unmeasured.
//
// A delay that one of the Standstills explains counts as a quick sample.
//
// After a change of the limit, a band that the former limit did not give has held only since that change.
//
// The order of the samples does not matter, nor do duplicates. Only the newest SeriesSize
// samples are read.
func Read(s Series, c Context) Reading {
	s.Samples = newestSamples(s.Samples)
	s = withoutStandstills(s, c)
	return shortenHold(readByLimit(s, c), s, c)
}

// readByLimit is Read for samples that are in order, as if the limit had never changed.
func readByLimit(s Series, c Context) Reading {
	if s.Signal == Stability || !c.WarmUp.To.After(c.NotBefore) {
		c.WarmUp = Span{}
		return replaySeries(s, c)
	}

	afterStart := c
	afterStart.NotBefore, afterStart.WarmUp = c.WarmUp.To, Span{}
	fresh := replaySeries(s, afterStart)

	goesOn := fresh.Band == Over || fresh.Doomed()
	hasEarlierSamples := len(s.Samples) > 0 && s.Samples[0].At <= c.WarmUp.From.UnixMicro()
	mayCarry := s.Signal == RTT || goesOn && s.Signal.Spec().Slows()
	if !hasEarlierSamples || !mayCarry {
		return fresh
	}

	carried := replaySeries(s, c)
	if carried.Band == Unknown || (carried.Band == Over) != goesOn {
		return fresh
	}
	return carried
}

// replaySeries reads a series whose samples are in order. It skips those of the warm-up, and keeps the earlier ones.
func replaySeries(s Series, c Context) Reading {
	p := newReplay(s, c)
	for _, m := range s.Samples {
		p.addSample(m)
	}
	return p.buildReading(s, c)
}
