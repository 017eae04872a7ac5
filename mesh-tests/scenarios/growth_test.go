package scenarios

import (
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/mesh-tests/part"
)

// The owner grows a fleet of one voter to three and to five, and shrinks it to
// three again: one vote at a time, none that no operation changed, and never two
// learners (the judge of recordings).
func TestGrowth(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	p := five
	p.Voters, p.StallTime = 1, fitness.Duration(10*time.Second)
	f := begin(t, p)
	for _, n := range []int{3, 5, 3} {
		f.target(n)
	}
	f.well(f.voters()...)
	f.same()
}
