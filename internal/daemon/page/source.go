package page

import (
	"context"

	"suffrage/internal/fleet"
	"suffrage/internal/rules/event"
)

// RoundOf returns the part of a state from which events are derived.
func RoundOf(l fleet.State) event.Round {
	return event.Round{Inputs: l.Inputs, Decision: l.Decision, Rollout: l.Rollout}
}

// Source gives the newest look. It may take seconds where the fleet has to be
// looked at first; the context bounds it. Errors say what would help.
type Source interface {
	Look(ctx context.Context) (fleet.State, error)
}
