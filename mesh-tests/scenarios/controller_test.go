package scenarios

import (
	"testing"

	"suffrage/membership"
	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// The voter to go is the host of the only controller: it stays, and the owner is
// told what is missing. With a second controller, the one whose host is to go leaves
// it to the other one, which carries it out and leads from then on. Only what the host
// sends is slow: a round trip goes there and back, so that is a slow host, and to blame
// from whichever end one looks.
func TestControllersOwnHost(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	p := four
	p.Controllers = []string{"h3"}
	f := beginFit(t, p)
	for _, other := range []string{"h1", "h2", "h4"} {
		f.do(f.OneWay("h3", other, lab.Link{Delay: 2 * slow.Delay}))
	}
	f.fault("all that the host of the only controller sends is slow", nil)
	f.until("the owner is told", func(s lab.Status) bool { return s.Refuses(membership.OnlyController, "h3") && s.Decision.Plan == nil })
	f.quiet()
	f.do(f.Node("h1").Enable("controller"))
	op := f.swapped("h3")
	f.heal()
	f.well(f.after(op)...)
	f.until("the other one leads", func(s lab.Status) bool { return s.Controller != nil && s.Controller.Host == "h1" })
}
