package membership

import (
	"encoding/json"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// Outlook is what a moment says about placement, with the fields of a Decision. Older versions
// reject a moment with unknown fields, so a timeline keeps its outlooks in files of their own.
type Outlook struct {
	// At is the time of the moment.
	At          time.Time        `json:"at"`
	Destination *Destination     `json:"destination,omitempty"`
	WithBest    *Destination     `json:"with_best,omitempty"`
	Shared      []fitness.Signal `json:"shared,omitempty"`
	// Placement is the one that was set. Older controllers leave it out.
	Placement Placement `json:"placement,omitempty"`
}

// Line returns the outlook as one line, or nil if it has neither a destination nor a shared signal.
func (o Outlook) Line() ([]byte, error) {
	if o.same(Outlook{}) {
		return nil, nil
	}
	line, err := json.Marshal(o)
	return append(line, '\n'), err
}

// same reports whether two outlooks name the same voters and signals.
func (o Outlook) same(other Outlook) bool {
	sameVoters := func(a, b *Destination) bool {
		return a == b || a != nil && b != nil && slices.Equal(a.Voters, b.Voters)
	}
	return sameVoters(o.Destination, other.Destination) && sameVoters(o.WithBest, other.WithBest) && slices.Equal(o.Shared, other.Shared)
}

// BestCommand is the command that sets the placement "best" and keeps the mode.
func BestCommand(mode string) string { return BestAdvice(mode).Plain() }

// BestAdvice is BestCommand as a value.
func BestAdvice(mode string) advice.Command {
	return advice.Run("suffrage mode %s --placement best", mode)
}

// SteadyText puts a steady decision into words. It says "nothing needs doing" only if all voters
// are fit, the leader stays, and no other voters would make writes clearly faster.
func (d Decision) SteadyText() string {
	switch {
	case d.hasNote(BestBlocked):
		return "no vote moves, and the way to better voters is blocked"
	case d.WithBest != nil && d.WithBest.Gain() != "":
		return "no vote moves, but --placement best would make writes faster"
	case d.WithBest != nil:
		return "no vote moves, but --placement best would choose better voters"
	case d.hasNote(GainBlocked):
		return "no vote moves, because the way to faster voters is blocked"
	case d.NeedsMarks():
		return "no vote moves, because hosts have no mark"
	case d.hasNote(RecordsShort):
		return "no vote moves yet, because the records are too short"
	}
	if d.FitVoters < d.Voters || len(d.Shared) > 0 || d.Leadership != nil && d.Leadership.Move != nil {
		return "no vote moves"
	}
	return "nothing needs doing"
}

// OnlyShared reports whether a verdict has reasons, and all are about Shared signals. Views do not
// repeat such reasons for each host.
func (d Decision) OnlyShared(v fitness.Verdict) bool {
	return len(v.Reasons) > 0 && !slices.ContainsFunc(v.Reasons, func(r fitness.Reason) bool {
		return r.Band == fitness.Unknown || !slices.Contains(d.Shared, r.Signal)
	})
}
