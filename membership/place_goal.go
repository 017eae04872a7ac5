package membership

import (
	"slices"
	"strings"

	"suffrage/fitness"
)

// Goal is what a swap is for. The operation judges its new voter by it. Otherwise the slow voters that
// have not left yet would make the new one look unfit.
type Goal struct {
	// Voters are those of the destination.
	Voters []string `json:"voters"`
	// Beside are the hosts against which the new voter's round trips are judged.
	Beside []string `json:"beside,omitempty"`
	// Tolerated are the signals whose limit the new voter may miss.
	Tolerated []fitness.Signal `json:"tolerated,omitempty"`
	// Gain: the vote moves for faster writes or more memory, not because its voter is unfit.
	Gain bool `json:"gain,omitempty"`
	// Partial: slow voters remain after this swap.
	Partial bool `json:"partial,omitempty"`
	// Best: the destination was chosen under the placement "best".
	Best bool `json:"best,omitempty"`
}

// An operation stores its goal among its figures, under these names. Older versions reject an operation
// with a new field, and they have to be able to finish it.
const (
	goalPrefix    = "goal_"
	goalVoter     = goalPrefix + "voter"
	goalBeside    = goalPrefix + "beside"
	goalGain      = goalPrefix + "gain"
	goalPartial   = goalPrefix + "partial"
	goalBest      = goalPrefix + "best"
	goalTolerates = goalPrefix + "tolerates_"
	goalAccepted  = goalPrefix + "accepted_memory" // see acceptedShortfallFigures
)

// goalDatum is one stored fact of a goal. The host may be empty.
func goalDatum(name, host string) Datum { return Datum{Name: name, Value: 1, Unit: "1", Peer: host} }

// figures returns the goal as an operation stores it.
func (g Goal) figures() (out []Datum) {
	add := func(name, host string) { out = append(out, goalDatum(name, host)) }
	for _, host := range g.Voters {
		add(goalVoter, host)
	}
	for _, host := range g.Beside {
		add(goalBeside, host)
	}
	for _, s := range g.Tolerated {
		add(goalTolerates+string(s), "")
	}
	if g.Gain {
		add(goalGain, "")
	}
	if g.Partial {
		add(goalPartial, "")
	}
	if g.Best {
		add(goalBest, "")
	}
	return out
}

// goal returns the operation's goal. It is the zero value if the operation has none.
func (o Operation) goal() (g Goal) {
	for _, d := range o.Figures {
		switch s, tolerated := strings.CutPrefix(d.Name, goalTolerates); {
		case tolerated:
			g.Tolerated = append(g.Tolerated, fitness.Signal(s))
		case d.Name == goalVoter:
			g.Voters = append(g.Voters, d.Peer)
		case d.Name == goalBeside:
			g.Beside = append(g.Beside, d.Peer)
		case d.Name == goalGain:
			g.Gain = true
		case d.Name == goalPartial:
			g.Partial = true
		case d.Name == goalBest:
			g.Best = true
		}
	}
	return g
}

// Destination returns the voters that the operation leads towards, or nil if it recorded none.
func (o Operation) Destination() []string { return o.goal().Voters }

// Reasons returns the operation's measured figures, without those that store its goal.
func (o Operation) Reasons() []Datum {
	return only(slices.Clone(o.Figures), func(d Datum) bool { return !strings.HasPrefix(d.Name, goalPrefix) })
}

// unfinishedGoal returns the goal of the controller's last swap if it has not been reached, or the zero value.
// A goal ends after a day, and when somebody else changes the voters.
func (a *assessment) unfinishedGoal() Goal {
	for _, op := range slices.Backward(a.history) {
		if op.Outcome != Completed || op.Change().Regrades() {
			continue
		}
		g := op.goal()
		if g.Voters == nil || op.By != ByController || slices.Equal(g.Voters, a.voters) ||
			a.in.Now.Sub(op.Ended) > futileTime || !slices.Equal(op.MembersAfter, a.in.View.memberIDs()) {
			break
		}
		return g
	}
	return Goal{}
}
