package event

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// Recorded returns the events after since that the round's stored records show. So it finds a step
// that was shorter than a round. An operation comes with all its steps, or not at all.
func (r Round) Recorded(since time.Time) []Event {
	in := r.Inputs
	events := append(r.markEvents(), r.rolloutEvents()...)
	for _, d := range in.Downtimes() {
		text := "in maintenance until " + d.Until.UTC().Format(time.RFC3339) + byWhom(d.By, d.Reason)
		events = append(events, hostEvent(MaintenanceBegun, d.Host+d.ID(), d.Since, d.Host, text))
	}
	if at := in.View.MembershipChanged; !at.IsZero() {
		events = append(events, newEvent(VotersChanged, keyAt("", at), at, "the voters changed"))
	}
	events = slices.DeleteFunc(events, func(e Event) bool { return e.At.Before(since) })
	if op := r.Open(); op != nil && !slices.ContainsFunc(in.Operations, func(o membership.Operation) bool { return o.ID == op.ID }) {
		open := *op
		open.Outcome = "" // it has ended only once it is in the history
		events = append(events, operationEvents(open, in.Now)...)
	}
	for _, op := range in.Operations {
		if op.Ended.After(since) {
			events = append(events, operationEvents(op, op.Ended)...)
		}
	}
	return events
}

// operationEvents dates the start of an undo at latest, because the record does not have its time.
func operationEvents(op membership.Operation, latest time.Time) (events []Event) {
	add := func(kind Kind, what string, at time.Time, warning bool, text string) {
		events = append(events, Event{ID: ID{kind, op.ID + what}, At: at, Text: op.Title() + text, Hosts: op.About(), Warning: warning})
	}
	add(OperationBegun, "", op.Begun, false, " begun, requested by "+op.By)
	for _, s := range op.Steps {
		add(StepBegun, s.Name, s.Begun, false, fmt.Sprintf(": %s (%s)", s.Name, op.ID))
	}
	why := ""
	if op.TurnedBack != "" {
		why = ": " + op.TurnedBack
		add(StepBegun, "back", latest, true, fmt.Sprintf(" is being undone%s (%s)", why, op.ID))
	}
	if !op.Open() {
		add(OperationEnded, "end", op.Ended, op.Failed(), fmt.Sprintf(" %s (%s)%s", op.Outcome, op.ID, why))
	}
	return events
}

func (r Round) rolloutEvents() []Event {
	ro := r.Rollout
	if ro == nil {
		return nil
	}
	events := []Event{newEvent(RolloutBegun, ro.ID, ro.Begun, ro.String()+" begun"+byWhom(ro.By, ro.Reason), r.voters()...)}
	for _, h := range ro.Hosts {
		if !h.Back.IsZero() {
			events = append(events, hostEvent(RolloutProgressed, keyAt(ro.ID+h.Host, h.Back), h.Back, h.Host, "healthy after "+ro.String()))
		}
	}
	if ro.State == rollout.Running {
		return events
	}
	e := newEvent(RolloutEnded, keyAt(ro.ID, ro.Ended), ro.Ended, fmt.Sprintf("%s %s: %s", ro, ro.State, ro.Progress()), r.voters()...)
	if e.Warning = ro.State == rollout.Stopped; e.Warning {
		e.Text += "; " + ro.Why
	}
	if h := ro.Current(); h != nil {
		e.Hosts = r.listed(append(e.Hosts, h.Host))
	}
	return append(events, e)
}

// markEvents returns the newest change of each mark, and of the pause.
func (r Round) markEvents() (events []Event) {
	add := func(kind Kind, host string, s *membership.Say, text, opposite string) {
		if s == nil {
			return
		}
		if !s.Value {
			text = opposite
		}
		e := newEvent(kind, keyAt(host+" "+text, s.At), s.At, text+byWhom(s.By, s.Reason), strings.Fields(host)...)
		e.Host = host
		events = append(events, e)
	}
	for _, h := range r.Inputs.View.Hosts {
		if h.Node != nil && h.Node.MarkMistake != nil { // the owner has not set these marks
			continue
		}
		add(MarkChanged, h.Name, h.Mark.Eligible, "eligible", "ineligible")
		add(MarkChanged, h.Name, h.Mark.Pinned, "pinned", "unpinned")
		add(MarkChanged, h.Name, h.Mark.Cleared, "quarantine cleared", "")
	}
	add(PauseChanged, "", r.Inputs.Policy.Paused, "paused", "resumed")
	return events
}

func byWhom(by, reason string) string { return strings.TrimSuffix(", by "+by+": "+reason, ": ") }

// repeatEvery is shorter than the hour after which an API server forgets an Event.
const repeatEvery = 30 * time.Minute

// lastingRefusals returns the refusals that outlast a cooldown. Each gets a new ID every half hour. The known ones are
// not reported again, so they get no next step, which is expensive.
func (r Round) lastingRefusals(known map[ID]bool) (events []Event) {
	for _, refusal := range diagnosis.WithoutConsequences(r.Decision.Refusals) {
		age := r.Inputs.Now.Sub(refusal.Since)
		if age <= r.Inputs.Policy.Cooldown() || refusal.Code == membership.NotHeld && age < repeatEvery { // bursts in a row prolong not-held
			continue
		}
		hosts := r.listed(strings.Split(refusal.Subject, ","))
		if len(hosts) == 0 { // it is about the cluster or a member
			hosts = r.voters()
		}
		series := keyAt(string(refusal.Code)+refusal.Subject, refusal.Since)
		e := newEvent(RefusalLasts, fmt.Sprint(series, int(age/repeatEvery)), r.Inputs.Now, refusal.String(), hosts...)
		if !known[e.ID] {
			e.Text += " → " + diagnosis.FinishRefusal(r.Inputs, refusal).Plain()
		}
		e.Series, e.Warning = series, refusal.Kind == membership.Owner
		events = append(events, e)
	}
	return events
}

// markMistakes returns the mistakes on the hosts' Nodes. Each gets a new ID every half hour.
func (r Round) markMistakes() (events []Event) {
	for _, h := range r.Inputs.View.Hosts {
		if h.Node == nil || h.Node.MarkMistake == nil {
			continue
		}
		m, now := h.Node.MarkMistake, r.Inputs.Now
		series := h.Name + m.String()
		e := newEvent(MarkMistaken, keyAt(series, now.Truncate(repeatEvery)), now, m.Warning(h.Name).Plain(), h.Name)
		e.Series, e.Warning = series, true
		events = append(events, e)
	}
	return events
}
