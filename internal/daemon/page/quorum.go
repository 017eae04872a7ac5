package page

import (
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// Quorum is whether etcd works, how many voters it can lose, and how many are fit.
type Quorum struct {
	membership.Service
	// Voters is how many there are, Target how many there should be.
	Voters int `json:"voters"`
	Target int `json:"target"`
	// Responding is how many voters answer, Fit how many of them are fit or marginal. Tolerance is
	// how many more can be lost if only those count.
	Responding int `json:"responding"`
	Fit        int `json:"fit"`
	Tolerance  int `json:"tolerance"`

	marginal int  // how many of Fit are only marginal
	unfit    bool // each voter that answers is measured, and is unfit
}

func quorumOf(l fleet.State) Quorum {
	d, s := l.Decision, l.Quorum()
	marginal := 0
	for _, voter := range s.Answering {
		if view.VerdictOf(d, voter).Status == fitness.Marginal {
			marginal++
		}
	}
	return Quorum{Service: s, Voters: d.Voters, Target: l.Inputs.Policy.Target, Responding: len(s.Answering), Fit: d.FitVoters, Tolerance: d.Tolerance,
		marginal: min(marginal, d.FitVoters),
		unfit: len(s.Answering) > 0 &&
			!slices.ContainsFunc(s.Answering, func(voter string) bool { return view.VerdictOf(d, voter).Status != fitness.Unfit })}
}

// Verdicts counts the voters as the table of hosts judges them: "2 fit, 1 marginal".
func (q Quorum) Verdicts() string {
	text := fmt.Sprintf("%d fit", q.Fit-q.marginal)
	if q.marginal > 0 {
		text += fmt.Sprintf(", %d marginal", q.marginal)
	}
	return text
}

// AllUnfit reports whether each voter that answers is unfit. etcd may still work.
func (q Quorum) AllUnfit() bool { return q.unfit }
