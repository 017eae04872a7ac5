package control

import (
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// watcher is a controller with two clocks, in a fleet whose voter h3 is silent.
type watcher struct {
	SilenceWatch
	wall      time.Time
	monotonic time.Duration
	stored    SilenceRecord
}

func newWatcher() *watcher { return &watcher{wall: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)} }

func (w *watcher) inputs() membership.Inputs {
	in := membership.Inputs{Now: w.wall, Policy: membership.Policy{ReplaceSilentAfter: fitness.Duration(30 * time.Minute)}}
	for _, name := range []string{"h1", "h2", "h3"} {
		in.View.Members = append(in.View.Members, membership.Member{ID: "m-" + name, Host: name, Responding: name != "h3"})
		in.View.Hosts = append(in.View.Hosts, membership.Host{Name: name})
	}
	return in
}

// round runs one round after both clocks have moved, and returns h3's time.
func (w *watcher) round(wall, monotonic time.Duration, changes ...func(*membership.Inputs)) (t membership.SilentTime) {
	w.wall, w.monotonic = w.wall.Add(wall), w.monotonic+monotonic
	in := w.inputs()
	for _, change := range changes {
		change(&in)
	}
	w.Count(&in, w.monotonic)
	if r, isDue := w.TakeUnsaved(); isDue {
		w.stored = r
	}
	if len(in.SilentTimes) > 0 {
		t = in.SilentTimes[0]
	}
	return t
}

func TestSilentTimeIsOnlyWhatWasWatched(t *testing.T) {
	const step, watched = 10 * time.Second, 10 * time.Minute
	once := func(change func(*membership.Inputs)) func(*watcher) {
		return func(w *watcher) { w.round(step, step, change) }
	}
	handOver := func(later time.Duration) func(*watcher) {
		return func(w *watcher) {
			w.Resume(w.stored)
			w.round(later, -time.Hour)
		}
	}
	withoutQuorum := func(rounds int) func(*watcher) {
		return func(w *watcher) {
			for range rounds {
				w.round(step, step, func(in *membership.Inputs) { in.View.Error, in.Policy = "no quorum", membership.Policy{} })
			}
		}
	}

	for name, c := range map[string]struct {
		happens func(*watcher)
		// These are the times one round later.
		total, unbroken time.Duration
	}{
		"nothing":                        {func(*watcher) {}, watched + step, watched + step},
		"the clock is set a bit ahead":   {func(w *watcher) { w.round(2*time.Minute, 0) }, watched + step, watched + step},
		"the clock is set far ahead":     {func(w *watcher) { w.round(time.Hour, 0) }, step, step},
		"the clock is set far back":      {func(w *watcher) { w.round(-time.Hour, 0) }, step, step},
		"the controller's host sleeps":   {func(w *watcher) { w.round(8*time.Hour, step) }, step, step},
		"it freezes, and the clock lags": {func(w *watcher) { w.round(step, time.Hour) }, step, step},
		"another controller leads":       {handOver(time.Minute), watched + step, step},
		"another one leads much later":   {handOver(time.Hour), step, step},
		"another one with a slow clock":  {handOver(-time.Hour), step, step},
		"a short loss of the quorum":     {withoutQuorum(2), watched + 3*step, watched + 3*step},
		"a long loss of the quorum":      {withoutQuorum(30), 0, 0},
		"the voter answers once":         {once(func(in *membership.Inputs) { in.View.Members[2].Responding = true }), 0, 0},
		"it answers without a quorum": {once(func(in *membership.Inputs) {
			in.View.Members[2].Responding, in.View.Error = true, "the marks cannot be read"
		}), 0, 0},
		"it is in maintenance":   {once(func(in *membership.Inputs) { in.Downtime = &membership.Downtime{Host: "h3"} }), 0, 0},
		"the order is withdrawn": {once(func(in *membership.Inputs) { in.Policy.ReplaceSilentAfter = 0 }), 0, 0},
		"another host's endpoint uses it": {once(func(in *membership.Inputs) {
			in.View.Hosts[1].Reachable, in.View.Hosts[1].Facts.Endpoint = true, &fitness.EndpointFacts{Reads: "m-h3"}
		}), 0, 0},
	} {
		w := newWatcher()
		for range 1 + watched/step {
			w.round(step, step)
		}
		c.happens(w)
		if got := w.round(step, step); got.For.Std() != c.total || got.Unbroken.Std() != c.unbroken {
			t.Errorf("%s: silent for %s, %s of that unbroken; want %s and %s", name, got.For, got.Unbroken, c.total, c.unbroken)
		}
	}
}

func TestAnswerOfSilentVoterIsSavedAtOnce(t *testing.T) {
	w := newWatcher()
	w.round(0, 0)
	w.round(time.Minute, time.Minute)
	w.round(time.Second, time.Second, func(in *membership.Inputs) { in.View.Members[2].Responding = true })
	if len(w.stored.Times) > 0 {
		t.Errorf("the next controller would go on from %v", w.stored.Times)
	}
}

func TestLastVersionOutlastsItsController(t *testing.T) {
	w := newWatcher()
	w.round(0, 0, func(in *membership.Inputs) { in.View.Hosts[2].Software = "0.3.0" })
	w.Resume(w.stored)
	w.round(48*time.Hour, 0)

	var command SilenceWatch
	command.Resume(w.stored)
	in := w.inputs()
	if command.Show(&in); in.View.Hosts[2].LastSoftware != "0.3.0" {
		t.Errorf("h3 last reported %q", in.View.Hosts[2].LastSoftware)
	}
}
