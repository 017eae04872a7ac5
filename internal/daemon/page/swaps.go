package page

// Swaps are what the form for a swap offers.
type Swaps struct {
	Out, In []string
	// None says why no swap is possible now.
	None string
}

// Swaps leaves out what would be refused because of the owner's marks or of a host's verdict.
// What else may hold back a swap is said when one is asked for.
func (m Model) Swaps() Swaps {
	var s Swaps
	down := ""
	for _, h := range m.Hosts {
		switch {
		case h.OnPurpose && h.Votes():
			down = h.Name
		case h.OnPurpose:
		case h.Votes() && h.Mark != "pinned" && h.Mark != "unmanaged":
			s.Out = append(s.Out, h.Name)
		case h.Role == "standby" && h.Mark == "eligible" && h.State == "fit":
			s.In = append(s.In, h.Name)
		}
	}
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
