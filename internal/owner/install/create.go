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

// Prepare asks all hosts whether they have a cluster.
func (a *CreateByHand) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, _ action.Commit[founding.Plan], err error) {
	if a.shown == nil {
		defer a.Progress.IfSlow("Waiting for the other hosts")()
		plan, err := a.Founder.PlanCreate(ctx, a.Members)
		if err != nil {
			return p, nil, err
		}
		if len(plan.Refusals) > 0 {
			return p, nil, FoundingError{fmt.Errorf("nothing was changed: %s", plan.Refusals[0]), plan}
		}
		a.shown = &plan
	}
	var report strings.Builder
	view.PrintCreatePlan(&report, a.Founder, *a.shown)
	p.Report, p.Phrase = report.String(), a.shown.Confirm
	p.Digest = action.Digest(a.shown.Cluster, p.Phrase)
	return p, func() (founding.Plan, error) { return a.createDatastore(ctx) }, nil
}

// createDatastore asks all hosts again, and makes the datastore.
func (a *CreateByHand) createDatastore(ctx context.Context) (founding.Plan, error) {
	defer a.Progress.IfSlow("Checking all hosts again and creating the datastore")()
	plan, err := a.Founder.Create(ctx, *a.shown)
	if err != nil {
		return plan, FoundingError{err, plan}
	}
	return plan, nil
}
