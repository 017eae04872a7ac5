package page

import (
	"slices"

	"suffrage/membership"
)

// Swaps are what the form for a swap offers.
type Swaps struct {
	Out, In []Host
	// FirstOut and FirstIn are selected at first. They are empty if nothing speaks for one host, and the owner has to choose.
	FirstOut, FirstIn string
	// None says why no swap is possible now.
	None string
}

// Swaps offers every voter and every standby. Only the preview judges a pair: a standby's verdict depends on the voters
// that would stay.
func (m Model) Swaps() Swaps {
	var s Swaps
	var unfit, fit []string
	for _, h := range m.Hosts {
		switch {
		case h.Votes():
			s.Out = append(s.Out, h)
			if h.Word() == "unfit" && h.Mark != "pinned" {
				unfit = append(unfit, h.Name)
			}
		case h.Role == "standby":
			s.In = append(s.In, h)
			if h.State == "fit" && h.Mark == "eligible" && !h.OnPurpose {
				fit = append(fit, h.Name)
			}
		}
	}

	out, in := m.wantedSwap()
	s.FirstOut, s.FirstIn = preselect(s.Out, out, unfit), preselect(s.In, in, fit)

	switch {
	case m.Mode == membership.UnknownMode:
		s.None = "the state of the fleet cannot be read"
	case m.Decision.Operation != nil:
		s.None = "an operation is under way"
	case m.Request != nil:
		s.None = "another request comes first"
	case len(s.In) == 0:
		s.None = "no host is a standby"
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

// preselect returns the wanted host if it is offered, or else the only likely one.
func preselect(offers []Host, wanted string, likely []string) string {
	switch {
	case slices.ContainsFunc(offers, func(h Host) bool { return h.Name == wanted }):
		return wanted
	case len(likely) == 1:
		return likely[0]
	}
	return ""
}
