package page

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/internal/news"
	"suffrage/membership"
)

// maxSeen is how many events History keeps.
const maxSeen = 300

// History keeps the lasting changes of decision and of verdicts that this process saw; the
// other events have their times in etcd. Safe for concurrent use.
type History struct {
	mu     sync.Mutex
	events []change // oldest first
	key    string
	news   news.Filter
	newest time.Time
}

// change is an event that can stand for several: see flapping.
type change struct {
	Event
	since time.Time
	times int
}

// Take sees one round. window is the time that a window of samples takes.
func (h *History) Take(d membership.Decision, window time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !d.At.After(h.newest) {
		return // a look that was overtaken
	}
	h.newest = d.At
	c := h.news.Take(d, window)
	for _, v := range c.Verdicts {
		h.add(Event{d.At, "verdict", v.Host, fmt.Sprintf("was %s, is %s", v.Was, short(v.Verdict))})
	}
	if c.Destination && d.Destination != nil {
		h.add(Event{d.At, "destination", "", d.Destination.String()})
	}
	if k := d.Key(); c.Decision && k != h.key {
		h.key = k
		h.add(Event{d.At, "decision", "", Headline(d)})
	}
}

// short is a verdict with its first reason.
func short(v fitness.Verdict) string {
	switch n := len(v.Reasons); n {
	case 0, 1:
		return v.String()
	default:
		return fmt.Sprintf("%s: %s; and %d more", v.Status, v.Reasons[0], n-1)
	}
}

// flapping is the time in which the third and every later change of one thing shares a line,
// so that it pushes nothing else out of the list.
const flapping = 10 * time.Minute

func (h *History) add(e Event) {
	now, newest, n := change{e, e.At, 1}, -1, 0
	for i, old := range h.events {
		if old.Kind == e.Kind && old.Host == e.Host && e.At.Sub(old.At) < flapping {
			newest, n = i, n+old.times
		}
	}
	if n > 1 {
		now.since, now.times = h.events[newest].since, h.events[newest].times+1
		now.Text += fmt.Sprintf(" (%d changes since %s)", now.times, now.since.Format("15:04:05"))
		h.events = slices.Delete(h.events, newest, newest+1)
	}
	if len(h.events) == maxSeen {
		h.events = slices.Delete(h.events, 0, 1)
	}
	h.events = append(h.events, now)
}

// Seen are the events so far, oldest first.
func (h *History) Seen() []Event {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := make([]Event, len(h.events))
	for i, c := range h.events {
		out[i] = c.Event
	}
	return out
}
