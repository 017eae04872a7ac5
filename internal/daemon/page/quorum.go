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

	unfit bool // each voter that answers is measured, and is unfit
}

func quorumOf(l fleet.State) Quorum {
	d, s := l.Decision, l.Quorum()
	return Quorum{Service: s, Voters: d.Voters, Target: l.Inputs.Policy.Target, Responding: len(s.Answering), Fit: d.FitVoters, Tolerance: d.Tolerance,
		unfit: len(s.Answering) > 0 &&
			!slices.ContainsFunc(s.Answering, func(voter string) bool { return view.VerdictOf(d, voter).Status != fitness.Unfit })}
}

// Sentence says how many voters answer, and what that means. The template adds the silent ones.
func (q Quorum) Sentence() string {
	if q.State == membership.ServiceSafe && len(q.Silent) == 0 {
		return fmt.Sprintf("All %d voters answer, and etcd can lose %d of them.", q.Responding, q.CanLose)
	}
	return sentence(q.Line())
}

// OnlyMaintenance reports whether etcd works, and its only silent voter is in maintenance. The notice
// of the maintenance then has the next step.
func (q Quorum) OnlyMaintenance() bool {
	return q.State == membership.ServiceEdge && len(q.Silent) == 1 && q.Silent[0].OnPurpose
}

// AllUnfit reports whether each voter that answers is unfit. etcd may still work.
func (q Quorum) AllUnfit() bool { return q.unfit }
