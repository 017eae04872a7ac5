package setup

import (
	"context"
	"fmt"
	"io"

	"suffrage/internal/fleet"
	"suffrage/internal/identity"
	"suffrage/internal/view"
	"suffrage/membership"
)

// leastHostsForSwap is three voters and a standby.
const leastHostsForSwap = 4

// explainPlacements tells the owner of the choice that mode active has. A new fleet has no
// measurements, so only a repeated init can show the outcomes.
func (e *installer) explainPlacements(ctx context.Context, w io.Writer, list *identity.List) {
	var state fleet.State
	if len(list.Hosts) >= leastHostsForSwap {
		if f, err := fleet.Open(e.Config, e.Progress); err == nil {
			defer f.Close()
			state, _ = f.State(ctx) // the explanation is useful without it
		}
	}
	if state.Inputs.Policy.Placement != membership.PlaceBest {
		fmt.Fprintln(w)
		view.PrintPlacementChoice(w, e.s.Controller.Limits, state.Decision)
		fmt.Fprintln(w)
	}
}
