package fitness

import (
	"cmp"
	"slices"
	"time"
)

// Cause is why a host was absent.
type Cause string

const (
	// Stalled: the agent did not run, because the host slept or hung.
	Stalled Cause = "stall"
	// Restarted: the host or its etcd restarted.
	Restarted Cause = "restart"
	// NotReady: the host's Node was not Ready.
	NotReady Cause = "not-ready"
)

// Absence is a time in which a host could not serve.
type Absence struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// Cause is "stall" (the host slept or hung), "restart" or "not-ready".
	Cause Cause `json:"cause"`
}

// MaxAbsences is the number of absences that a host's record keeps.
const MaxAbsences = 100

// ShortestStall is the pause of an agent from which its host counts as absent. With 5 s even K3s's
// etcd gives up on a leader.
func ShortestStall(period time.Duration) time.Duration { return max(3*period, 5*time.Second) }

// ReadAbsences returns the absences that count, oldest first. It leaves out those that are too old,
// and those that overlap an excused span. Absences within a window of each other become one, because
// one reboot is also a restart of etcd and a Node that is not Ready.
func ReadAbsences(all []Absence, c Context, excused []Span) []Absence {
	window := WindowSize * c.Period
	oldest := c.Now.Add(-RecordSize * window)
	var out []Absence
	for _, a := range slices.SortedFunc(slices.Values(all), func(x, y Absence) int {
		return cmp.Or(x.From.Compare(y.From), cmp.Compare(x.Cause, y.Cause))
	}) {
		last := len(out) - 1
		switch {
		case a.To.Before(oldest) || slices.ContainsFunc(excused, Span{a.From, a.To}.Overlaps):
		case last < 0 || a.From.After(out[last].To) && a.From.Sub(out[last].From) > window:
			out = append(out, a)
		case a.To.After(out[last].To):
			out[last].To = a.To
		}
	}
	return out[max(0, len(out)-MaxAbsences):]
}
