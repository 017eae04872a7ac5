package page

import (
	"suffrage/internal/fleet"
	"suffrage/membership/quorum"
)

// Quorum is whether etcd works, how many voters it can lose, and how many are fit.
type Quorum struct {
	quorum.Service
	// Voters is how many there are, Target how many there should be.
	Voters int `json:"voters"`
	Target int `json:"target"`
	// Responding is how many voters answer, Fit how many of them are fit or marginal. Tolerance is
	// how many more can be lost if only those count.
	Responding int `json:"responding"`
	Fit        int `json:"fit"`
	Tolerance  int `json:"tolerance"`
}

func quorumOf(l fleet.State) Quorum {
	d, s := l.Decision, l.Quorum()
	return Quorum{Service: s, Voters: d.Voters, Target: l.Inputs.Policy.Target,
		Responding: len(s.Answering), Fit: d.FitVoters, Tolerance: d.Tolerance}
}
