package recovery

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/offline"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/install"
	"suffrage/internal/show/view"
)

// ResetByHand makes the datastore of a new cluster, in a fleet that was set up by hand. It starts nothing, and needs
// no client and no state.
type ResetByHand struct {
	Founder  founding.Founder
	Options  founding.ResetOptions
	Progress fleet.Progress

	// shown keeps the random ID of the new cluster. Founder.Reset compares all else with a new plan.
	shown *founding.Plan
}

// Prepare asks all hosts, and verifies the snapshot.
func (a *ResetByHand) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, _ action.Commit[founding.Plan], err error) {
	if a.shown == nil {
		if a.shown, err = a.planReset(ctx); err != nil {
			return p, nil, err
		}
	}
	plan := *a.shown
	var report strings.Builder
	view.PrintResetPlan(&report, a.Founder, plan)
	if plan.From == founding.Own {
		fmt.Fprintln(&report, describeLastWrite(offline.LastWrite(filepath.Join(a.Founder.Datastore, "member", "snap", "db"))))
	}
	p.Report, p.Phrase = report.String(), plan.Confirm
	p.Steps = action.Steps{Host: plan.Host, Lines: a.Founder.ListResetSteps(plan)}
	p.Digest = action.Digest(plan.Cluster, plan.From, p.Phrase, p.Steps)
	return p, func() (founding.Plan, error) { return a.runReset(ctx, plan) }, nil
}

func (a *ResetByHand) planReset(ctx context.Context) (*founding.Plan, error) {
	defer a.Progress.IfSlow("Waiting for the other hosts and reading the snapshot")()
	plan, err := a.Founder.PlanReset(ctx, a.Options)
	if err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	if len(plan.Refusals) > 0 {
		return nil, install.FoundingError{Err: fmt.Errorf("nothing was changed: %s", plan.Refusals[0]), Plan: plan}
	}
	return &plan, nil
}

func (a *ResetByHand) runReset(ctx context.Context, plan founding.Plan) (founding.Plan, error) {
	defer a.Progress.IfSlow("Checking all hosts again and reading the snapshot")()
	began := time.Now()
	plan, err := a.Founder.Reset(ctx, plan, a.Options, func(step string) {
		a.Progress.Printf("%5.1fs %s", time.Since(began).Seconds(), step)
	})
	if err != nil {
		return plan, install.FoundingError{Err: err, Plan: plan}
	}
	return plan, nil
}
