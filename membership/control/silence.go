package control

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"suffrage/membership"
)

// SilenceRecord is what the controllers remember about hosts that do not answer.
type SilenceRecord struct {
	// At is when Times were counted, by the clock of that controller.
	At    time.Time               `json:"at"`
	Times []membership.SilentTime `json:"times,omitempty"`
	// Software has the version of Suffrage that each host last reported.
	Software map[string]string `json:"software,omitempty"`
}

// SilenceBook is a Book that also keeps a SilenceRecord. With another Book it lasts as long as the Gatherer.
type SilenceBook interface {
	Silence(ctx context.Context) (SilenceRecord, error)
	// SaveSilence replaces the record, if it may write.
	SaveSilence(ctx context.Context, r SilenceRecord) error
}

const (
	// maxUnwatched is the longest time without a round after which a silence goes on. It covers a change of controllers, with
	// the wait for the Lease. After a longer one the voter may have been back, so its time begins again.
	maxUnwatched = 3 * time.Minute
	// saveSilenceEvery is how often a time that grows is saved. The next controller loses at most that much of it.
	saveSilenceEvery = 20 * time.Second
)

// SilenceWatch counts for how long voters have been silent, over the rounds of one controller. It adds up what a monotonic
// clock shows, so no change of the wall clock can shorten the wait. Such a clock stops while its host sleeps, so the wall
// clock has to show that there was no long gap.
type SilenceWatch struct {
	record, saved SilenceRecord
	// counted is the monotonic time of record.At, if this controller has counted a round.
	counted    time.Duration
	hasCounted bool
}

// Resume begins with the record of an earlier controller.
func (w *SilenceWatch) Resume(stored SilenceRecord) { *w = SilenceWatch{record: stored, saved: stored} }

// Show adds the record to a round's inputs, and counts nothing. That is for a command, which sees only one round.
func (w *SilenceWatch) Show(in *membership.Inputs) { w.addTo(in, 0) }

// addTo gives the inputs the last known versions, and the times after so much more silence.
func (w *SilenceWatch) addTo(in *membership.Inputs, elapsed time.Duration) {
	for i, h := range in.View.Hosts {
		if h.Software == "" {
			in.View.Hosts[i].LastSoftware = w.record.Software[h.Name]
		}
	}
	in.SilentTimes = nil
	if in.Now.Sub(w.record.At).Abs() <= maxUnwatched {
		in.SilentTimes = w.record.Times
	}
	in.SilentTimes = membership.CountSilence(*in, elapsed)
}

// Count counts one round of the leading controller, and adds the result to its inputs. monotonic is the time since any
// fixed moment.
func (w *SilenceWatch) Count(in *membership.Inputs, monotonic time.Duration) {
	elapsed := monotonic - w.counted
	switch {
	case !w.hasCounted:
		elapsed, w.record.Times = 0, slices.Clone(w.record.Times)
		for i := range w.record.Times {
			w.record.Times[i].Unbroken = 0
		}
	case elapsed > maxUnwatched:
		w.record.Times = nil
	}

	w.addTo(in, elapsed)
	w.record.Times = in.SilentTimes
	if !in.View.IsUsable() { // such a round is a gap
		return
	}

	w.record.At, w.counted, w.hasCounted = in.Now, monotonic, true
	w.record.Software = map[string]string{}
	for _, h := range in.View.Hosts {
		if version := cmp.Or(h.Software, h.LastSoftware); version != "" {
			w.record.Software[h.Name] = version
		}
	}
}

// TakeUnsaved returns the record if it has to be saved, and counts it as saved.
func (w *SilenceWatch) TakeUnsaved() (r SilenceRecord, isDue bool) {
	goesOn := func(now, saved membership.SilentTime) bool { return now.Member == saved.Member && now.For >= saved.For }
	isOld := len(w.record.Times) > 0 && w.record.At.Sub(w.saved.At).Abs() >= saveSilenceEvery
	if !isOld && slices.EqualFunc(w.record.Times, w.saved.Times, goesOn) && maps.Equal(w.record.Software, w.saved.Software) {
		return r, false
	}
	w.saved = w.record
	return w.record, true
}

// processStart is the fixed moment for SilenceWatch.Count.
var processStart = time.Now()

// loadSilence reads the record. Only the leading controller changes it, so that reads it once. After an error the round
// knows less, and the next one tries again.
func (g *Gatherer) loadSilence(ctx context.Context) {
	b, keepsRecord := g.Book.(SilenceBook)
	switch {
	case g.leads && g.hasSilenceRecord:
	case !keepsRecord:
		g.hasSilenceRecord = true
	default:
		if r, err := b.Silence(ctx); err == nil {
			g.silence.Resume(r)
			g.hasSilenceRecord = true
		}
	}
}

// addSilence adds the silent times to a round's inputs. Nothing is counted before the record is read, because the next save
// would replace it.
func (g *Gatherer) addSilence(in *membership.Inputs) {
	if g.leads && g.hasSilenceRecord {
		g.silence.Count(in, time.Since(processStart))
	} else {
		g.silence.Show(in)
	}
}
