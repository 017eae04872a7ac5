package event

import (
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// changes are what one round has to report.
type changes struct {
	Verdicts []Verdict
	// Decision covers the plan, the step, the leader move and the refusals.
	Decision bool
	// These are the decision's fields of the same names.
	Destination, WithBest, Shared bool
	// Reads is set if reads have become slow without a known cause, or if that has ended.
	Reads bool
}

// Verdict is a new verdict. Was is the status that was reported before.
type Verdict struct {
	fitness.Verdict
	Was fitness.Status
}

// filter picks the lasting changes, because a figure near its limit changes a verdict hundreds of
// times a day. take never writes to the old map, so a copy of a filter is independent.
type filter struct {
	verdicts                                map[string]topic[fitness.Status]
	decision, destination, withBest, shared topic[string]
	slowReads                               topic[bool]
	reported                                membership.Decision
}

// take returns the lasting changes of a round. The first round reports its decision and no verdict.
func (f *filter) take(d membership.Decision, window time.Duration) changes {
	var c changes
	if c.Decision = f.decision.update(key(d), d.At, window, f.isUrgent(d)); c.Decision {
		f.reported = d
	}
	c.Destination = f.destination.update(route(d.Destination), d.At, window, c.Decision)
	c.WithBest = f.withBest.update(route(d.WithBest), d.At, window, c.Decision)
	shared := ""
	if len(d.Shared) > 0 {
		shared = fmt.Sprint(d.Shared)
	}
	c.Shared = f.shared.update(shared, d.At, window, false)

	verdicts := make(map[string]topic[fitness.Status], len(d.Verdicts)) // without hosts that left
	for _, v := range d.Verdicts {
		t, known := f.verdicts[v.Host]
		was := t.reported
		explainsPlan := d.Plan != nil && v.Status == fitness.Unfit && (v.Host == d.Plan.Out || v.Host == d.Plan.Regrade)
		firstFit := was == fitness.StatusUnknown && v.Status == fitness.Fit
		if t.update(v.Status, d.At, window, !known || explainsPlan || firstFit) && known {
			c.Verdicts = append(c.Verdicts, Verdict{v, was})
		}
		verdicts[v.Host] = t
	}
	f.verdicts = verdicts
	return c
}

// isUrgent reports whether a decision is news at once. Only unsteady refusals have to last first.
func (f *filter) isUrgent(d membership.Decision) bool {
	now, before := withoutUnsteady(d), withoutUnsteady(f.reported)
	switch {
	case f.reported.Kind == "", key(now) == key(d):
		return true
	case now.Kind == membership.Steady && now.LeaderKey() == "":
		// The end of a fault or an operation is urgent. A plan may only be interrupted.
		return before.Kind == membership.Refused || before.Kind == membership.StepNext
	}
	return key(now) != key(before)
}

// withoutUnsteady removes the refusals that come and go with the measurements.
func withoutUnsteady(d membership.Decision) membership.Decision {
	d.Refusals = slices.DeleteFunc(slices.Clone(d.Refusals), func(r membership.Refusal) bool {
		return r.Code.AboutWindows() || r.Code == membership.NoCandidate || r.Code == membership.ManyUnfit || r.Code == membership.NoTolerance
	})
	if d.Kind == membership.Refused && len(d.Refusals) == 0 {
		d.Kind = membership.Steady
	}
	if d.Leadership != nil {
		d.Leadership = &membership.Leadership{Move: d.Leadership.Move}
	}
	return d
}

func key(d membership.Decision) string { return d.Key() + d.LeaderKey() }

// route is a destination without its figures.
func route(d *membership.Destination) string {
	if d == nil {
		return ""
	}
	return fmt.Sprint(d.Voters, d.Swaps)
}

// A change has to last minWindows, because one burst stays in a window for a whole window. Each
// further flip adds a window, up to maxWindows. By default these are 10 minutes and an hour.
const minWindows, maxWindows = 2, 12

// topic is one value whose changes are reported.
type topic[T comparable] struct {
	reported, current T
	since             time.Time // when current began
	flips             int       // since a value last held for maxWindows
}

// update takes the value of a round, and reports whether it is news.
func (t *topic[T]) update(value T, now time.Time, window time.Duration, urgent bool) bool {
	if value != t.current || now.Before(t.since) { // the clock may be set back
		if t.flips++; now.Sub(t.since) >= maxWindows*window {
			t.flips = 0
		}
		t.current, t.since = value, now
	}
	wait := time.Duration(min(minWindows+t.flips, maxWindows)) * window
	if value == t.reported || !urgent && now.Sub(t.since) < wait {
		return false
	}
	t.reported = value
	return true
}
