package authority

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
)

// Rotate replaces the fleet's CA while all hosts stay connected.
type Rotate struct {
	// Without is a host to take out of the fleet first, or "".
	Without string
}

// Rotated is the CA's last answer.
type Rotated struct {
	admission.Replacement
	// Next is what the operator must still do.
	Next string
}

// Prepare refuses during an operation, and if the host that is to leave has a vote. It names the hosts that the steps
// would wait for.
func (a *Rotate) Prepare(ctx context.Context, f *fleet.Client, read action.StateFunc) (p action.Preview, _ action.Commit[Rotated], err error) {
	r := &rotator{f: f}
	steps := procedure.Procedure{
		Name: unfinished.RotationName, Resume: advice.Sudo("suffrage authority replace"),
		Journal: unfinished.Journal(f.Settings), Progress: f.Progress, Steps: r.steps(),
	}
	if _, listed := f.Roster().ByName(a.Without); listed {
		if _, err := checkRemovable(ctx, f.Progress, f.Settings, a.Without); err != nil {
			return p, nil, fmt.Errorf("nothing was changed: %w", err)
		}
		steps.Resume = advice.Sudo("suffrage authority replace --without %s", a.Without)
		steps.Steps = slices.Insert(steps.Steps, 0, r.removalStep(a.Without))
	} else if a.Without != "" {
		p.Report = text.Line(a.Without) + " is not in the fleet\n"
	}
	steps.Resume = unfinished.WithConfig(steps.Resume, f.Settings.Path)
	if open, err := f.OpenOperation(ctx); err == nil && open != nil { // the first step judges an unreadable journal
		return p, nil, errOperationOpen(open)
	}
	clients, _ := clientNames(ctx, f) // the operator asked for it, also without etcd
	if clients != "" {
		p.Report += fmt.Sprintf("warning: these clients cannot connect again until they get the new ca.crt: %s\n  → as soon as %s has it, for each: %s\n",
			clients, f.Settings.Etcd.CA, advice.Run("suffrage client add"))
	}
	if state, err := read(ctx); err == nil {
		p.Report += WarnOfSilentHosts(state.Inputs.View, a.Without)
	}
	p.Question = rotationQuestion(f.Settings.Distro())
	p.Steps, err = action.ListSteps(ctx, f.Settings.Host, steps)
	p.Digest = action.Digest(p.Steps, clients)
	return p, func() (Rotated, error) { return r.runForOperator(ctx, steps, clients) }, err
}

// runForOperator runs the steps, and adds to the result what the clients need.
func (r *rotator) runForOperator(ctx context.Context, steps procedure.Procedure, clients string) (Rotated, error) {
	given := r.f
	err := steps.Run(ctx)
	if r.f != given { // removalStep has opened it
		r.f.Close()
	}
	if errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
		err = fmt.Errorf("only root may do that: put sudo before the command: %w", fs.ErrPermission)
	}
	if err == nil && clients != "" {
		r.result.Next += fmt.Sprintf("\nThese clients need the new ca.crt before they can connect again: %s"+
			"\n  → now, for each: %s", clients, advice.Run("suffrage client add NAME --prefix PREFIX --dir DIR"))
	}
	return r.result, err
}

// removalStep takes a host out of the fleet. It gives the later steps a client with the new host list.
func (r *rotator) removalStep(host string) procedure.Step {
	remove := func(ctx context.Context) error {
		path, progress := r.f.Settings.Path, r.f.Progress
		if _, err := removeHost(ctx, path, progress, host, KeepCA); err != nil {
			return procedure.Refuse(err) // it names its own next step
		}
		f, err := fleet.Open(path, progress)
		if err == nil {
			r.f = f
		}
		return err
	}
	return procedure.Step{Name: "without", Title: "take " + host + " out of the fleet", Do: remove, Always: true}
}
