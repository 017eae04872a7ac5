package founding

import (
	"context"
	"fmt"

	"suffrage/internal/base/procedure"
	"suffrage/internal/datastore/offline"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// resetter is one run of Reset.
type resetter struct {
	Founder
	plan     Plan
	options  ResetOptions
	progress func(string)
	// making holds the lock of the data directory, from the step "lock" on.
	making *host.Founding
}

// Reset makes the datastore of the planned cluster. It surveys the hosts again at its start, and once
// more before it moves anything. It returns ErrChanged if the plan is out of date. step gets progress.
//
// It runs as the services' user, who cannot write root's journal. The cluster's record shows an interrupted reset.
func (f Founder) Reset(ctx context.Context, p Plan, o ResetOptions, step func(string)) (Plan, error) {
	r := &resetter{Founder: f, plan: p, options: o, progress: step}
	defer func() {
		if r.making != nil {
			r.making.Close()
		}
	}()
	err := procedure.Procedure{Steps: r.steps()}.RunAsPart(ctx)
	return r.plan, err
}

// ListResetSteps returns what Reset would do, for a dry run.
func (f Founder) ListResetSteps(p Plan) (lines []string) {
	for _, step := range (&resetter{Founder: f, plan: p}).steps() {
		lines = append(lines, step.Details...)
	}
	return lines
}

func (r *resetter) steps() (steps []procedure.Step) {
	add := func(name string, do func(context.Context) error, dryRun ...string) {
		steps = append(steps, procedure.Step{Name: name, Details: dryRun, Do: do})
	}
	add("survey", r.checkPlan)
	if r.plan.From == Own {
		add("copy", r.copyOwnDatastore, "copy this host's datastore to "+r.Snapshots)
	}
	add("lock", r.lockAndSurvey)
	if r.plan.Aside {
		add("aside", r.moveDatastoreAside, "move the datastore aside")
	}
	add("make", r.makeDatastore, "make the new datastore in "+r.Datastore)
	return steps
}

// checkPlan plans again. With ErrChanged it keeps the new plan, which has the refusals.
func (r *resetter) checkPlan(ctx context.Context) error {
	again, err := r.planReset(ctx, r.options, r.verifiedFacts())
	if err != nil {
		return err
	}
	if !r.plan.isConfirmedBy(again) || r.plan.From != again.From {
		r.plan = again
		return ErrChanged
	}
	return nil
}

func (r *resetter) copyOwnDatastore(ctx context.Context) error {
	r.progress("copying this host's datastore to " + r.Snapshots + ", and reading it to its end")
	saved, err := offline.Rescue(ctx, r.Datastore, r.Host, r.Snapshots, r.progress)
	if err != nil {
		return fmt.Errorf("%w; nothing was moved: begin with a snapshot: --from latest", err)
	}
	r.plan.From, r.plan.Snapshot = saved.Path, &saved.Facts
	return snapshots.Room(r.Datastore, saved.Size)
}

// lockAndSurvey takes the lock, and surveys all hosts once more. To read and copy a datastore takes minutes, in which
// other hosts may have come back. Once this reset is recorded, their members ask for it before they start.
func (r *resetter) lockAndSurvey(ctx context.Context) (err error) {
	f, p, o := r.Founder, r.plan, r.options
	r.making, err = f.lockAndRecheck(ctx, func(l host.Standing) []membership.Refusal {
		if !p.GoesOn && l.Datastore != p.Aside {
			// Make would take a new datastore for its own, and mark it as the new cluster's.
			return []membership.Refusal{newRefusal(membership.DatastorePresent, f.Host, "look again", "a datastore has come or gone here since it was looked at")}
		}
		return localResetRefusals(f.Host, l, o.Aside || o.From == Own)
	})
	if err != nil {
		return err
	}
	again, _, err := f.planResetWithoutSource(ctx, o)
	if err != nil {
		return err
	}
	if r.lacksChecksum() { // this plan did not read the backup
		again.Confirm += "; " + NoChecksum
	}
	if !p.isConfirmedBy(again) {
		r.plan = again
		return ErrChanged
	}
	return nil
}

func (r *resetter) lacksChecksum() bool { return r.verifiedFacts().NoChecksum }

// verifiedFacts are empty if the plan has read no snapshot.
func (r *resetter) verifiedFacts() snapshots.Facts {
	if r.plan.Snapshot == nil {
		return snapshots.Facts{}
	}
	return *r.plan.Snapshot
}

func (r *resetter) moveDatastoreAside(context.Context) error {
	r.progress("moving the datastore aside")
	local, err := host.StandingOf(r.Data, r.Datastore, Identity)
	if err != nil {
		return err
	}
	r.plan.AsideAs, err = r.making.Aside(local.Member)
	return err
}

func (r *resetter) makeDatastore(ctx context.Context) error {
	p := &r.plan
	return r.making.Make(p.clusterRecord(), func(dir string) error {
		r.progress("making the datastore of cluster " + p.Cluster + " from " + p.From)
		options := snapshots.RestoreOptions{Dir: dir, Name: r.Host, Cluster: p.Members, Token: p.Token, Bump: p.bump, Verified: r.verifiedFacts()}
		if r.lacksChecksum() {
			options.Confirm = func(snapshots.Facts) error { return nil } // the plan's text was confirmed
		}
		made, err := snapshots.Restore(ctx, p.From, options)
		p.Revision = made.Revision
		procedure.CrashPoint(ctx, "within make")
		return err
	})
}
