package page

import "slices"

// Swaps are what the form for a swap offers.
type Swaps struct {
	Out, In []string
	// FirstOut and FirstIn are selected at first. They are empty if nothing speaks for one host, and the owner has to choose.
	FirstOut, FirstIn string
	// None says why no swap is possible now.
	None string
}

// Swaps leaves out what would be refused because of the owner's marks or of a host's verdict.
// What else may hold back a swap is said when one is asked for.
func (m Model) Swaps() Swaps {
	var s Swaps
	var unfit []string
	down := ""
	for _, h := range m.Hosts {
		switch {
		case h.OnPurpose && h.Votes():
			down = h.Name
		case h.OnPurpose:
		case h.Votes() && h.Mark != "pinned" && h.Mark != "unmanaged":
			s.Out = append(s.Out, h.Name)
			if h.Word() == "unfit" {
				unfit = append(unfit, h.Name)
			}
		case h.Role == "standby" && h.Mark == "eligible" && h.State == "fit":
			s.In = append(s.In, h.Name)
		}
	}

	out, in := m.wantedSwap()
	if out == "" && len(unfit) == 1 {
		out = unfit[0]
	}
	s.FirstOut, s.FirstIn = preselect(s.Out, out), preselect(s.In, in)

	switch {
	case m.Paused != nil && m.Paused.Value:
		s.None = "Suffrage is paused"
	case down != "":
		s.None = down + " is in maintenance"
	case m.Decision.Operation != nil:
		s.None = "an operation is under way"
	case len(s.Out) == 0:
		s.None = "every voter is pinned, or has no mark"
	case len(s.In) == 0:
		s.None = "no standby is eligible and fit"
	}
	return s
}

// wantedSwap returns the swap that the answer names first, if there is one.
func (m Model) wantedSwap() (out, in string) {
	switch d := m.Decision; {
	case d.Plan != nil && d.Plan.Out != "" && d.Plan.In != "":
		return d.Plan.Out, d.Plan.In
	case d.Destination != nil && len(d.Destination.Swaps) > 0:
		return d.Destination.Swaps[0].Out, d.Destination.Swaps[0].In
	case d.WithBest != nil && len(d.WithBest.Swaps) > 0:
		return d.WithBest.Swaps[0].Out, d.WithBest.Swaps[0].In
	}
	return "", ""
}

// preselect returns the wanted host if it is offered, or else the only offer.
func preselect(offers []string, wanted string) string {
	switch {
	case slices.Contains(offers, wanted):
		return wanted
	case len(offers) == 1:
		return offers[0]
	}
	return ""
}
