package memtest

import (
	"time"

	"suffrage/membership"
)

// SoundSwap is a swap in which nothing goes wrong. The slow leader h3 gives its vote to h4.
type SoundSwap struct {
	K3s bool
	// NameLate is how long the new member follows the log before the member list has its name. PortLate is how much longer it
	// takes to answer clients.
	NameLate, PortLate time.Duration
}

// Watch runs the swap, and returns what a command would have read: once a second, and after each round of the controller.
// The first inputs have the open operation. The last ones are from some seconds after its end.
func (w SoundSwap) Watch() (moments []membership.Inputs) {
	s := newSim(1, 3, 2)
	s.Leader, s.Host("h4").Late = "m-h3", w.PortLate
	if w.K3s {
		s.useK3s()
	}
	controller, viewer := s.Controllers[0], newController(s.Cluster, "viewer")
	look := func() {
		if s.Lease.Open != nil || len(s.History) > 0 {
			viewer.term, viewer.previous = controller.term, controller.previous
			viewer.members, viewer.hosts, viewer.read = nil, nil, nil // the caller keeps them
			moments = append(moments, viewer.gatherInputs())
		}
	}

	const longest, afterEnd = 600, 10 // seconds
	unnamed, ended := time.Duration(0), 0
	for second := 0; second < longest && ended < afterEnd; second++ {
		s.Step(time.Second)
		s.Actor.Step()
		if m := s.Member(s.Host("h4").Data); m != nil && m.Published && unnamed < w.NameLate {
			m.Published, unnamed = false, unnamed+time.Second
		}
		look()

		if second%2 == 0 {
			controller.Round(roundTime)
			look()
		}
		if len(s.History) > 0 {
			ended++
		}
	}
	return moments
}
