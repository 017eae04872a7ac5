package membership

import (
	"slices"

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

// goal returns the operation's goal. It is the zero value if the operation has none.
func (o Operation) goal() Goal { return o.facts().goal }

// Destination returns the voters that the operation leads towards, or nil if it recorded none.
func (o Operation) Destination() []string { return o.goal().Voters }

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
