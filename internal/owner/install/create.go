package install

import (
	"context"
	"fmt"
	"strings"

	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/show/view"
)

// CreateByHand makes this host's datastore of a new cluster, in a fleet that is set up by hand. It starts nothing,
// and needs no client and no state.
type CreateByHand struct {
	Founder founding.Founder
	// Members are the peer URLs of the first members, by name.
	Members  map[string]string
	Progress fleet.Progress

	// shown keeps the random ID of the new cluster. Founder.Create compares all else with a new plan.
	shown *founding.Plan
}

// FoundingError is a creation or a reset that was refused or has failed. Its plan has the refusals.
type FoundingError struct {
	Err  error
	Plan founding.Plan
}

func (e FoundingError) Error() string { return e.Err.Error() }
func (e FoundingError) Unwrap() error { return e.Err }

// Plan asks all hosts whether they have a cluster.
func (a *CreateByHand) Plan(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, err error) {
	if a.shown == nil {
		defer a.Progress.IfSlow("Waiting for the other hosts")()
		plan, err := a.Founder.PlanCreate(ctx, a.Members)
		if err != nil {
			return p, err
		}
		if len(plan.Refusals) > 0 {
			return p, FoundingError{fmt.Errorf("nothing was changed: %s", plan.Refusals[0]), plan}
		}
		a.shown = &plan
	}
	var report strings.Builder
	view.PrintCreatePlan(&report, a.Founder, *a.shown)
	p.Report, p.Phrase = report.String(), a.shown.Confirm
	p.Digest = action.Digest(a.shown.Cluster, p.Phrase)
	return p, nil
}

// Apply asks all hosts again, and makes the datastore.
func (a *CreateByHand) Apply(ctx context.Context, f *fleet.Client) (founding.Plan, error) {
	if _, err := a.Plan(ctx, f, nil); err != nil {
		return founding.Plan{}, err
	}
	defer a.Progress.IfSlow("Checking all hosts again and creating the datastore")()
	plan, err := a.Founder.Create(ctx, *a.shown)
	if err != nil {
		return plan, FoundingError{err, plan}
	}
	return plan, nil
}
