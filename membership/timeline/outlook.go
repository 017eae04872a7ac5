package timeline

import (
	"encoding/json"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// Outlook is what a moment says about placement, with the fields of a Decision. A timeline keeps
// its outlooks in files of their own.
type Outlook struct {
	// At is the time of the moment.
	At          time.Time               `json:"at"`
	Destination *membership.Destination `json:"destination,omitempty"`
	WithBest    *membership.Destination `json:"with_best,omitempty"`
	Shared      []fitness.Signal        `json:"shared,omitempty"`
	// SlowReads are the decision's Reads that are slow.
	SlowReads []membership.ReadCheck `json:"slow_reads,omitempty"`
	// Placement is the one that was set. Stored outlooks may lack it.
	Placement membership.Placement `json:"placement,omitempty"`
}

// Line returns the outlook as one line, or nil if it has no destination, no shared signal and no slow read.
func (o Outlook) Line() ([]byte, error) {
	if o.same(Outlook{}) {
		return nil, nil
	}
	line, err := json.Marshal(o)
	return append(line, '\n'), err
}

// same reports whether two outlooks name the same voters and signals, and have as many slow reads.
func (o Outlook) same(other Outlook) bool {
	sameVoters := func(a, b *membership.Destination) bool {
		return a == b || a != nil && b != nil && slices.Equal(a.Voters, b.Voters)
	}
	return sameVoters(o.Destination, other.Destination) && sameVoters(o.WithBest, other.WithBest) && slices.Equal(o.Shared, other.Shared) &&
		len(o.SlowReads) == len(other.SlowReads)
}
