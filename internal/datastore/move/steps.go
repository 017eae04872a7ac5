package move

import (
	"context"
	"fmt"
	"slices"

	"suffrage/internal/base/procedure"
)

// Steps returns this host's part of the move, to run after Begin. With undo it asks for Undo.
//
// The State says which steps are done, and the procedure's journal does not. The finished steps are this host's vote,
// so they are stored with the decision.
func (r *Run) Steps(undo bool) (steps []procedure.Step) {
	isDecided := func() bool { return r.State.Decision != "" }
	isFinished := func() bool { return r.State.Finished }
	goesBack := func() bool { return r.State.Decision == Undo || undo && !isDecided() }
	hasDone := func(s Step) bool { return r.State.Finished || slices.Contains(r.State.Steps, s.Name) }
	add := func(s Step, skip func() bool, do func(context.Context) error) {
		step := procedure.Step{Name: s.Name, Title: s.Says, Do: do, Done: func(context.Context) (bool, error) { return skip(), nil }}
		if s.DryRun != "" {
			step.Details = []string{s.DryRun}
		}
		steps = append(steps, step)
	}
	addAfterCommit := func(all []Step) {
		for _, s := range all {
			skip := func() bool { return goesBack() || hasDone(s) }
			add(s, skip, func(ctx context.Context) error { return r.doAfterDecision(ctx, Commit, s) })
		}
	}

	for _, s := range r.Script.Prepare {
		skip := func() bool { return undo || isDecided() || hasDone(s) }
		add(Step{Name: "barrier-" + s.Name}, skip, func(ctx context.Context) error { return r.passBarrier(ctx, r.report()) })
		add(s, skip, func(ctx context.Context) error { return r.doBeforeDecision(ctx, s) })
	}
	add(Step{Name: "decide"}, isDecided, func(ctx context.Context) error { return r.awaitDecision(ctx, undo) })
	addAfterCommit(r.Script.Commit)
	for _, s := range r.Script.Undo {
		skip := func() bool { return !goesBack() || hasDone(s) }
		add(Step{Name: s.Name, DryRun: s.DryRun}, skip, func(ctx context.Context) error {
			r.Tell(s.Says) // a title would count among the steps of every move
			return r.doAfterDecision(ctx, Undo, s)
		})
	}
	add(Step{Name: "inform"}, isFinished, r.informAndStopBoard)
	addAfterCommit(r.Script.Finish)
	add(Step{Name: "close"}, isFinished, r.closeMove)
	return steps
}

// passBarrier waits until all hosts are as far as this one. If there is a decision, it stores that instead.
func (r *Run) passBarrier(ctx context.Context, report Report) error {
	if err := r.await(ctx, report, r.describeBarrier); err != nil || r.View.Decision == "" {
		return err
	}
	return r.storeDecision(r.View.Decision)
}

// awaitDecision stores the coordinator's decision. A host that is not prepared undoes without it.
func (r *Run) awaitDecision(ctx context.Context, undo bool) error {
	report := r.report()
	if report.WantsUndo = undo; undo && !report.Prepared {
		_, _ = r.Post(ctx, report) // inform repeats it
		return r.storeDecision(Undo)
	}
	return r.passBarrier(ctx, report)
}

func (r *Run) storeDecision(d Decision) error {
	next := r.State
	next.Decision = d
	return r.store(next)
}

// doBeforeDecision does a step of Script.Prepare, and stores that it is done, or that the move is undone.
func (r *Run) doBeforeDecision(ctx context.Context, step Step) error {
	report := r.report()
	switch undone, err := r.doUnlessUndone(ctx, step, report); {
	case undone:
		return r.storeDecision(Undo)
	case err != nil:
		return fmt.Errorf("the move is not complete on %s: %w", r.Host, err)
	}
	procedure.CrashPoint(ctx, "before the record of "+step.Name)
	next := r.State // the step may have set Log
	next.Steps, next.Done = append(slices.Clone(next.Steps), step.Name), report.Done+1
	return r.store(next)
}

// doAfterDecision does a step that needs a stored decision, and stores that it is done.
func (r *Run) doAfterDecision(ctx context.Context, needs Decision, step Step) error {
	if r.State.Decision != needs {
		return fmt.Errorf("the step %s needs the decision %q, and %s has %q", step.Name, needs, r.Host, r.State.Decision)
	}
	if err := step.Do(ctx); err != nil {
		return fmt.Errorf("the move is not complete on %s: %w", r.Host, err)
	}
	procedure.CrashPoint(ctx, "before the record of "+step.Name)
	next := r.State
	next.Steps, next.Ended = append(slices.Clone(next.Steps), step.Name), next.Ended+1
	return r.store(next)
}

// informAndStopBoard spreads the decision. The coordinator then frees its port for the CA.
func (r *Run) informAndStopBoard(ctx context.Context) error {
	r.inform(ctx)
	if r.Board != nil {
		r.StopBoard()
	}
	return nil
}

func (r *Run) closeMove(context.Context) error {
	next := r.State
	next.Finished = true
	return r.store(next)
}
