package etcd

import (
	"testing"
	"time"

	"suffrage/membership"
)

// Otherwise a long copy would end with voter-down, or undo the swap in the seconds before the new voter answers.
func TestSilenceOfANewVoterCountsFromItsPromotion(t *testing.T) {
	type look struct {
		learner, responding bool
		since               int // the number of a look
	}
	for name, looks := range map[string][]look{
		"silent until after its promotion": {{true, false, 0}, {true, false, 0}, {false, false, 2}, {false, false, 2}, {false, true, 4}},
		"it answers as a learner":          {{true, false, 0}, {true, true, 1}, {false, true, 1}, {false, false, 3}},
	} {
		timeOf := func(look int) time.Time { return time.Date(2026, 3, 1, 12, look, 0, 0, time.UTC) }
		var o Observer
		for i, l := range looks {
			ob := Observation{At: timeOf(i), Members: []membership.Member{{ID: "a", Learner: l.learner, Responding: l.responding}}}
			o.trackSince(&ob)
			if got, want := ob.Members[0].Since, timeOf(l.since); !got.Equal(want) {
				t.Errorf("%s, look %d: since %v, want %v", name, i, got, want)
			}
		}
	}
}
