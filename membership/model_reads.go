package membership

import (
	"cmp"
	"slices"

	"suffrage/fitness"
)

// ReadCheck compares real reads through a voter with the predicted time of its writes. Each read needs the leader and a quorum, so a
// write takes at least as long. All times are in seconds.
type ReadCheck struct {
	Host string `json:"host"`
	// Read is the measured mean over a whole window, without the slowest tenth.
	Read fitness.Figure `json:"read"`
	// Predicted is how long a write through this voter should take.
	Predicted fitness.Figure `json:"predicted"`
	// Limit is the longest read that the measurements explain. It is infinite while some of them are unknown.
	Limit fitness.Figure `json:"limit"`
	// IsSlow is true if reads were over the limit throughout the window. The predicted times of writes are wrong then.
	IsSlow bool `json:"slow,omitempty"`
}

// SlowReads returns the checks of the voters whose reads are slow, the slowest first.
func (d Decision) SlowReads() []ReadCheck {
	slow := only(d.Reads, func(c ReadCheck) bool { return c.IsSlow })
	slices.SortStableFunc(slow, func(a, b ReadCheck) int { return cmp.Compare(b.Read, a.Read) })
	return slow
}
