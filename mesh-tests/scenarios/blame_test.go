package scenarios

import (
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// Two voters of three behind one bad access point, through which they reach each
// other too. Without candidates that is refused. With two, both votes move.
func TestTwoSlowVoters(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	p := five
	p.StallTime = fitness.Duration(25 * time.Second) // joining takes 10 s beside a slow quorum
	f := beginFit(t, p)
	standbys := []string{"h4", "h5"}
	for _, host := range standbys {
		f.eventually(f.seat, "host", "ineligible", host)
	}
	for _, near := range []string{"h2", "h3"} {
		for _, other := range []string{"h1", "h4", "h5"} {
			f.do(f.Between(near, other, slow))
		}
	}
	f.fault("slow links around h2 and h3, and between them", f.Between("h2", "h3", slow))
	f.until("more are to blame than may fail", func(s lab.Status) bool { return s.RefusesAny(membership.ManyUnfit) && s.Decision.Plan == nil })
	f.came()
	f.planless(2 * f.window) // each is unfit for a whole one by then
	f.quiet()
	for _, host := range standbys {
		f.eventually(f.seat, "host", "eligible", host)
	}
	f.waitSwaps(2, []string{"h2", "h3"})
	f.heal()
	f.well("h1", "h4", "h5")
}

// All links of the host with the controller that leads are slow, and it does not
// vote: what is slow from there is its own affair, and no voter is to blame.
func TestControllerIsFarAway(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	p := four
	p.Controllers = []string{"h4"}
	f := beginFit(t, p)
	f.fault("slow links around h4, whose controller leads", f.Around("h4", slow))
	f.until("h4 is unfit for a whole window, the voters are fit", func(s lab.Status) bool {
		return s.Is(fitness.Unfit, "h4") && s.Fit("h1", "h2", "h3")
	})
	f.planless(2 * f.window)
	f.came()
	f.heal()
	f.well("h1", "h2", "h3")
	f.quiet()
}
