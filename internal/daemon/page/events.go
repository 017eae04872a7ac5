package page

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/rules/event"
)

// Event is something that happened.
type Event struct {
	At time.Time `json:"at"`
	// Kind is "decision", "destination", "verdict", "operation", "step", "mark", "pause",
	// "membership", "maintenance", "rollout", "controller" or "incident".
	Kind string `json:"kind"`
	Host string `json:"host,omitempty"`
	Text string `json:"text"`
}

// Subject is the host, unless the text begins with it.
func (e Event) Subject() string {
	if strings.HasPrefix(e.Text, e.Host+" ") || strings.HasPrefix(e.Text, e.Host+"'") {
		return ""
	}
	return e.Host
}

// maxShown is how many events a Model has.
const maxShown = 200

// eventKinds maps the kinds of events that the web UI shows to Event.Kind.
var eventKinds = map[event.Kind]string{
	event.VerdictChanged: "verdict", event.DecisionChanged: "decision", event.DestinationChanged: "destination",
	event.OperationBegun: "operation", event.StepBegun: "step", event.OperationEnded: "operation",
	event.MarkChanged: "mark", event.PauseChanged: "pause", event.VotersChanged: "membership",
	event.MaintenanceBegun: "maintenance", event.MaintenanceEnded: "maintenance",
	event.RolloutBegun: "rollout", event.RolloutProgressed: "rollout", event.RolloutEnded: "rollout",
}

// eventsOf merges the events that this controller saw with the recorded ones, newest first.
func eventsOf(l fleet.State, seen []event.Event) []Event {
	out, listed := []Event{}, map[event.ID]bool{}
	for _, e := range slices.Concat(seen, RoundOf(l).Recorded(time.Time{})) {
		if !listed[e.ID] {
			listed[e.ID] = true
			out = append(out, Event{e.At, eventKinds[e.Kind], e.Host, e.Text})
		}
	}
	if c := l.Controller; c != nil && !c.Since.IsZero() {
		out = append(out, Event{c.Since, "controller", c.Host, "its controller was elected"})
	}
	for _, h := range l.Inputs.View.Hosts {
		for _, i := range l.Incidents[h.Name].List {
			out = append(out, Event{i.From, "incident", h.Name, i.Describe()})
		}
	}
	slices.Reverse(out)
	slices.SortStableFunc(out, func(a, b Event) int { return b.At.Compare(a.At) })
	return out[:min(len(out), maxShown)]
}

// maxRecent is how many events the first page has.
const maxRecent = 8

// RecentEvents are those for the first page. It leaves out earlier decisions, whose figures would contradict the answer, and
// the steps of operations.
func (m Model) RecentEvents() []Event {
	recent := slices.DeleteFunc(slices.Clone(m.Events), func(e Event) bool {
		return e.Kind == "decision" || e.Kind == "destination" || e.Kind == "step"
	})
	return recent[:min(len(recent), maxRecent)]
}

// HasMoreEvents reports whether older events may be left out.
func (m Model) HasMoreEvents() bool { return len(m.Events) == maxShown }

func (s *server) serveEvents(w http.ResponseWriter, r *http.Request) {
	if state, m, ok := s.look(w, r); ok {
		s.render(w, http.StatusOK, shown{Model: m, Page: "events", Title: "events", Requests: s.readRecentRequests(r.Context(), state)})
	}
}
