// Package incidentlog remembers what has gone wrong on this host in the last two days, for explain and the web UI.
//
// Each agent keeps its own record, so it needs no etcd. Only the times of crashes are in its report and in a decision's inputs.
// The rest moves no vote, and costs traffic only while somebody looks.
package incidentlog

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/text"
	"suffrage/internal/rules/cause"
)

const (
	// MaxBytes limits a record as JSON, on the disk and on the network.
	MaxBytes = 64 << 10

	maxIncidents = 100
	maxName      = 40
	maxText      = 240
	// maxQuote has room for three lines of a log.
	maxQuote = 800
)

// Record is what a host's agent remembers.
type Record struct {
	// Since is when the agent began to record. It is absent if that is more than two days ago.
	Since time.Time `json:"since,omitzero"`
	// Dropped is the end of the newest incident that had to make room for others. It is absent if the list is complete.
	Dropped time.Time `json:"dropped,omitzero"`
	// Unsaved is why the agent cannot write the record to its disk. A restart would then lose the newest incidents.
	Unsaved string `json:"unsaved,omitempty"`
	// Error is why the record is unknown.
	Error string `json:"error,omitempty"`
	// List is the incidents of the last two days, the newest first.
	List []Incident `json:"list"`
}

// Incident is one trouble. It includes the returns of its cause within ten minutes.
type Incident struct {
	// From and To are when the agent saw it first and last, by its host's clock.
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// Ongoing: the agent still sees it.
	Ongoing bool `json:"ongoing,omitempty"`
	// Cause is that of a finding, or one that K3s's log shows: "disk-fails", "database-full", "damaged-data", "not-a-member" or
	// "sleep". It is "restarts" for exits that nothing explains. Later versions may add causes.
	Cause cause.Cause `json:"cause"`
	// Summary is one sentence with the host and the cause.
	Summary string `json:"summary"`
	// Evidence is the figures of its worst moment, in whole sentences. It is absent if the agent has seen only exits.
	Evidence string `json:"evidence,omitempty"`
	// Exits are absent unless K3s or etcd exited during it.
	Exits *Exits `json:"exits,omitempty"`

	severity float64 // of Evidence
	stored   []byte  // its fields in the file, also those of later versions
}

// Exits are the times that a program has ended by itself.
type Exits struct {
	// Program is "K3s" or "etcd".
	Program string `json:"program"`
	// Count is how often it exited.
	Count int `json:"count"`
	// First is the time of the first exit.
	First time.Time `json:"first"`
	// Last is the time of the last one.
	Last time.Time `json:"last"`
	// Error is the newest reason from its log, without secrets. It is absent if the agent has found none.
	Error string `json:"error,omitempty"`
	// Quote is what else the log says before that exit, in whole sentences without secrets. It may be absent if the cause is known.
	Quote string `json:"quote,omitempty"`
}

// Describe tells what happened, in whole sentences with times in UTC.
func (i Incident) Describe() string {
	said := i.Summary
	if i.Evidence != "" {
		said += " " + i.Evidence
	}
	if i.Exits == nil {
		return said
	}

	e := i.Exits
	switch isAboutExit := i.Evidence == ""; {
	case isAboutExit && e.Count > 1:
		said += fmt.Sprintf(" That happened %d times, last at %s.", e.Count, i.clock(e.Last))
	case e.Count > 1:
		said += fmt.Sprintf(" %s exited %d times between %s and %s.", e.Program, e.Count, i.clock(e.First), i.clock(e.Last))
	case !isAboutExit:
		said += fmt.Sprintf(" %s exited at %s.", e.Program, i.clock(e.First))
	}
	if e.Error != "" {
		said += ` The log says: "` + strings.TrimSuffix(e.Error, ".") + `".`
	}
	if e.Quote != "" {
		said += " " + e.Quote
	}
	return said
}

// clock leaves out the day on which the incident began.
func (i Incident) clock(t time.Time) string {
	if t.UTC().YearDay() == i.From.UTC().YearDay() {
		return t.UTC().Format("15:04:05 MST")
	}
	return t.UTC().Format("Jan 2 15:04:05 MST")
}

// Length returns "for 40 s", "for 3 min so far", or "" for a moment.
func (i Incident) Length() string {
	length := i.To.Sub(i.From)
	switch {
	case length < time.Second:
		return ""
	case i.Ongoing:
		return "for " + text.Estimate(length) + " so far"
	}
	return "for " + text.Estimate(length)
}

// Notes says in whole sentences what the list alone does not: that it is empty, incomplete or in danger.
func (r Record) Notes() (notes []string) {
	switch {
	case r.Error != "":
		return []string{"Its incidents are unknown: " + r.Error}
	case len(r.List) == 0 && r.Since.IsZero():
		notes = append(notes, "No incident in the last two days.")
	case len(r.List) == 0:
		notes = append(notes, "No incident since "+text.UTCMinute(r.Since)+", when its agent began to record.")
	}

	if !r.Dropped.IsZero() {
		notes = append(notes, "The record is full, so some incidents up to "+text.UTCMinute(r.Dropped)+" are missing.")
	}
	if r.Unsaved != "" {
		notes = append(notes, "A restart of its agent would lose the newest incidents: "+r.Unsaved)
	}
	return notes
}

// Clean applies the limits to a record from a file or another host, and makes each text one harmless line.
func (r Record) Clean() Record {
	r.Unsaved, r.Error = clip(r.Unsaved, maxText), clip(r.Error, maxText)

	list := []Incident{}
	for _, i := range r.List[:min(len(r.List), maxIncidents)] {
		list = append(list, i.clean())
	}
	slices.SortStableFunc(list, func(a, b Incident) int { return b.From.Compare(a.From) })
	r.List = list
	return r
}

func (i Incident) clean() Incident {
	i.Cause = cause.Cause(clip(string(i.Cause), maxName))
	i.Summary, i.Evidence = clip(i.Summary, maxText), clip(i.Evidence, maxText)
	if i.Exits != nil {
		e := *i.Exits
		e.Program, e.Error, e.Quote = clip(e.Program, maxName), clip(e.Error, maxText), clip(e.Quote, maxQuote)
		i.Exits = &e
	}
	return i
}

func clip(s string, most int) string { return text.Clip(text.Line(s), most) }
