// Package event derives what happened from a controller's rounds. The log, the web UI and the
// Events on Nodes all report these events. No decision depends on them.
//
// The package uses no clock and does no I/O. A consumer that may be slow takes the events of a
// round from its Stream, and delivers them from a bounded queue of its own.
package event

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// Kind is the kind of an event. The values are stable: many are the reasons of Events on Nodes.
type Kind string

// The kinds of events.
const (
	VerdictChanged     Kind = "VerdictChanged"
	DecisionChanged    Kind = "DecisionChanged"
	DestinationChanged Kind = "DestinationChanged"
	WithBestChanged    Kind = "WithBestChanged"
	SharedChanged      Kind = "SharedChanged"
	ReadsChanged       Kind = "ReadsChanged"
	RefusalLasts       Kind = "RefusalLasts"
	OperationBegun     Kind = "OperationBegun"
	StepBegun          Kind = "StepBegun"
	OperationEnded     Kind = "OperationEnded"
	MarkChanged        Kind = "MarkChanged"
	MarkMistaken       Kind = "MarkMistaken"
	PauseChanged       Kind = "PauseChanged"
	VotersChanged      Kind = "VotersChanged"
	MaintenanceBegun   Kind = "MaintenanceBegun"
	MaintenanceEnded   Kind = "MaintenanceEnded"
	RolloutBegun       Kind = "RolloutBegun"
	RolloutProgressed  Kind = "RolloutProgressed"
	RolloutEnded       Kind = "RolloutEnded"
	DatabaseRepaired   Kind = "DatabaseRepaired"
)

// ID identifies an event. An event that follows from stored data has the same ID on every
// controller. Verdicts and destinations are not stored, so their IDs contain the time of the round.
type ID struct {
	Kind Kind
	Key  string
}

// Event is something that happened.
type Event struct {
	ID
	At time.Time
	// Host is the subject of Text. It is empty if Text stands alone.
	Host, Text string
	// Hosts are the hosts that the event concerns.
	Hosts []string
	// Warning is set if something failed or waits for the owner.
	Warning bool
	// Series is the same for all repeats of an event. It is empty if the event cannot repeat.
	Series string
	// Minor marks a DecisionChanged in which only the leader move or the next step is new, or
	// with which a new controller merely starts.
	Minor bool
	// Verdict is set for VerdictChanged.
	Verdict Verdict
}

// Round is what a controller saw and decided.
type Round struct {
	Inputs   membership.Inputs
	Decision membership.Decision
	// Rollout is the newest rollout. It is nil if there is none, or if it could not be read.
	Rollout *rollout.Rollout
	// Repaired is the newest unattended repair of a full database, or nil.
	Repaired *membership.UnattendedRepair
	// BackupSent is the time of the fleet's newest scheduled bundle. It is zero if there is none, and nil if that
	// is unknown.
	BackupSent *time.Time
	// NoController is true if etcd says that no controller leads.
	NoController bool
	// OtherCluster has the Text and the Next about a cluster on the other side of a restore. It is nil if there is none.
	OtherCluster *Notice
	// FormerServers is set after the last swap, if they still run pods.
	FormerServers *FormerServers
	// EtcdctlFlags name this host's certificate files to etcdctl.
	EtcdctlFlags []string
}

// State is a round together with what must be remembered of earlier rounds. The zero value is the
// state before the first round.
type State struct {
	round    Round
	filter   filter
	changes  changes
	reported string // the SummaryKey of the newest lasting decision
	recorded []Event
	known    map[ID]bool
}

// recent is how long a recorded event is news. A new controller reports no older ones.
const recent = 10 * time.Minute

// Next returns the state after one more round. It does not change s.
func (s State) Next(r Round) State {
	known := map[ID]bool{}
	if r.Inputs.View.Error != "" { // records that cannot be read have not ended
		r.Inputs.Downtime, r.Inputs.StandbysDown = s.round.Inputs.Downtime, s.round.Inputs.StandbysDown
		maps.Copy(known, s.known)
	}
	if r.Rollout == nil {
		r.Rollout = s.round.Rollout
	}
	knownBefore := s.known
	s.round, s.known = r, known
	if s.changes = s.filter.take(r.Decision, r.Inputs.Policy.Window()); s.changes.Decision {
		s.reported = SummaryKey(r.Decision)
	}
	hasSlowReads := len(diagnosis.FindUnexplainedReads(r.Inputs, r.Decision)) > 0 // they have lasted a whole window already
	s.changes.Reads = s.filter.slowReads.update(hasSlowReads, r.Decision.At, r.Inputs.Policy.Window(), hasSlowReads)
	s.recorded = slices.Concat(r.Recorded(r.Inputs.Now.Add(-recent)), r.lastingRefusals(knownBefore), r.markMistakes())
	for _, e := range s.recorded {
		known[e.ID] = true
	}
	return s
}

// Between returns the events from a state to the next one.
func Between(before, after State) []Event {
	events := append(decisionEvents(before, after), transitions(before.round, after.round)...)
	for _, e := range after.recorded {
		if !before.known[e.ID] {
			events = append(events, e)
		}
	}
	return events
}

// Stream turns rounds into events. The zero value is ready to use, by one goroutine at a time.
type Stream struct{ last State }

// Take returns the events since the previous round.
func (s *Stream) Take(r Round) []Event {
	before := s.last
	s.last = before.Next(r)
	return Between(before, s.last)
}

// decisionEvents returns the lasting changes of the verdicts and the decision.
func decisionEvents(before, after State) (events []Event) {
	d, c := after.round.Decision, after.changes
	for _, v := range c.Verdicts {
		e := hostEvent(VerdictChanged, keyAt(v.Host, d.At), d.At, v.Host, fmt.Sprintf("%s; it was %s", v.Verdict, v.Was))
		e.Verdict, e.Series, e.Warning = v, v.Status.String(), v.Status == fitness.Unfit
		events = append(events, e)
	}
	if c.Decision {
		e := newEvent(DecisionChanged, keyAt(key(d), d.Since), d.At, Summary(d), after.round.Concerned()...)
		if d.Plan != nil {
			e.Text += ": " + d.Plan.Why
		}
		if d.Destination != nil {
			e.Text += "; " + d.Destination.String()
		}
		previous := after.round.Inputs.Previous
		e.Minor = before.reported == after.reported || before.reported == "" && (previous == nil || previous.Key == d.Key())
		e.Series = after.reported
		e.Warning = slices.ContainsFunc(d.Refusals, func(r membership.Refusal) bool { return r.Kind == membership.Owner })
		events = append(events, e)
	}
	if c.Destination {
		events = append(events, newEvent(DestinationChanged, keyAt("", d.At), d.At, destinationText(d.Destination)))
	}
	if c.WithBest {
		events = append(events, newEvent(WithBestChanged, keyAt("", d.At), d.At, destinationText(d.WithBest)))
	}
	if c.Shared {
		events = append(events, newEvent(SharedChanged, keyAt("", d.At), d.At, fmt.Sprint(d.Shared)))
	}
	if c.Reads {
		events = append(events, newReadsEvent(after.round))
	}
	return events
}

// transitions returns the events that leave no record, so that only two rounds show them.
func transitions(before, after Round) (events []Event) {
	for _, was := range before.Inputs.Downtimes() {
		if after.Inputs.DowntimeOf(was.Host) != nil {
			continue
		}
		events = append(events, hostEvent(MaintenanceEnded, was.Host+was.ID(), after.Inputs.Now, was.Host, "maintenance ended"))
	}
	if was, is := before.Rollout, after.Rollout; was != nil && was.ID == is.ID && was.State == rollout.Stopped && is.State == rollout.Running {
		events = append(events, newEvent(RolloutBegun, keyAt(is.ID, was.Ended), is.Moved, is.String()+" continued"+byWhom(is.By, is.Reason), after.voters()...))
	}
	return events
}

func newEvent(kind Kind, key string, at time.Time, text string, hosts ...string) Event {
	return Event{ID: ID{kind, key}, At: at, Text: text, Hosts: hosts}
}

func hostEvent(kind Kind, key string, at time.Time, host, text string) Event {
	return Event{ID: ID{kind, key}, At: at, Text: text, Host: host, Hosts: []string{host}}
}

func keyAt(key string, at time.Time) string { return key + at.UTC().String() }

func destinationText(d *membership.Destination) string {
	if d == nil {
		return "none"
	}
	return d.String()
}
