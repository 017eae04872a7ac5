package page

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/event"
)

// maxSeen is how many events History keeps.
const maxSeen = 300

// maxOvertaking bounds how much later than a newer round an older one can arrive. Beyond that, the clock was set back.
const maxOvertaking = 5 * time.Minute

// History keeps the events that this process saw and etcd does not keep. It is safe for concurrent use.
type History struct {
	mu     sync.Mutex
	events []change // oldest first
	key    string
	stream event.Stream
	newest time.Time
}

// change is an event that can stand for several: see flapping.
type change struct {
	event.Event
	since time.Time
	times int
}

// Take adds the events of a round.
func (h *History) Take(r event.Round) {
	h.mu.Lock()
	defer h.mu.Unlock()
	d := r.Decision
	if age := h.newest.Sub(d.At); age >= 0 && age < maxOvertaking {
		return // a newer round came first
	}
	h.newest = d.At
	for _, e := range h.stream.Take(r) {
		switch kind := eventKinds[e.Kind]; {
		case kind == "verdict":
			e.Text = fmt.Sprintf("was %s, is %s", e.Verdict.Was, short(e.Verdict.Verdict))
			h.merge(e)
		case kind == "decision" && d.Key() != h.key:
			h.key, e.Text = d.Key(), describeDecision(r)
			h.merge(e)
		case kind == "destination" && d.Destination != nil && d.Operation == nil: // during a swap its figures mix old and new voters
			h.merge(e)
		case kind == "maintenance", kind == "rollout": // etcd keeps only the newest
			h.events = append(h.events, change{Event: e})
		}
	}
	h.events = slices.Delete(h.events, 0, max(0, len(h.events)-maxSeen))
}

// describeDecision is the paragraph of the answer in which Suffrage responds to something.
func describeDecision(r event.Round) string {
	x := diagnosis.Explain(diagnosis.Facts{Inputs: r.Inputs, Decision: r.Decision, Quorum: diagnosis.Quorum(r.Inputs), Rollout: r.Rollout})
	if item := x.Find(func(i diagnosis.Item) bool { return i.Response != "" }); item.Response != "" {
		return item.Text().String()
	}
	return "No vote moves."
}

// short is a verdict with the reason that the table of hosts has.
func short(v fitness.Verdict) string {
	if why := diagnosis.Brief(v); why != "" && v.Status != fitness.StatusUnknown {
		return fmt.Sprintf("%s: %s", v.Status, why)
	}
	return v.Status.String()
}

// flapping is the time in which the third and every later change of one thing shares a line,
// so that it pushes nothing else out of the list.
const flapping = 10 * time.Minute

func (h *History) merge(e event.Event) {
	now, newest, n := change{e, e.At, 1}, -1, 0
	for i, old := range h.events {
		if old.Kind == e.Kind && old.Host == e.Host && e.At.Sub(old.At).Abs() < flapping {
			newest, n = i, n+old.times
		}
	}
	if n > 1 {
		now.since, now.times = h.events[newest].since, h.events[newest].times+1
		now.Text += fmt.Sprintf(" (%d changes since %s)", now.times, now.since.Format("15:04:05"))
		h.events = slices.Delete(h.events, newest, newest+1)
	}
	h.events = append(h.events, now)
}

// Seen are the events so far, oldest first.
func (h *History) Seen() []event.Event {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := make([]event.Event, len(h.events))
	for i, c := range h.events {
		out[i] = c.Event
	}
	return out
}
