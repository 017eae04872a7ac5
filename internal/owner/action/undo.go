package action

import (
	"context"
	"fmt"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// Undo asks the controller to undo the open operation. That works in every mode, and during a pause.
type Undo struct {
	Actor
	// ID is that of the operation. If it is empty, Prepare fills in the open one.
	ID string
}

// Prepare says what the undo does, or why the operation has to finish. The commit stores the request, and returns the
// operation as it was then.
func (a *Undo) Prepare(ctx context.Context, f *fleet.Client, read StateFunc) (p Preview, _ Commit[membership.Operation], err error) {
	state, err := read(ctx)
	if err != nil {
		return p, nil, err
	}
	in := state.Inputs
	if err := a.check(in); err != nil {
		return p, nil, err
	}
	op := *in.Open
	a.ID = op.ID
	p.Effects = a.describe(in)
	for _, line := range p.Effects {
		p.Report += view.Wrap(line, "") + "\n"
	}
	p.Report += "\n" + controllerWarning(state)
	p.Question, p.Digest = fmt.Sprintf("Operation %s will be undone.", op.ID), Digest(op.ID)
	return p, func() (membership.Operation, error) { return op, a.store(ctx, f) }, nil
}

// check refuses unless the operation is open and can be undone.
func (a *Undo) check(in membership.Inputs) error {
	switch op := in.Open; {
	case in.View.Error != "":
		return advice.Errorf("nothing was requested: %s: %s", in.View.Error, advice.Run("suffrage status"))
	case a.ID != "" && (op == nil || op.ID != a.ID):
		return config.Invalid(advice.Errorf("no operation %.60q is open: %s shows them", a.ID, advice.Run("suffrage operations list")))
	case op == nil:
		return advice.Errorf("nothing was requested: no operation is open; to hold a rollout and start nothing new: %s", advice.Run("suffrage pause"))
	}
	if why := membership.WhyNotUndo(in); why != nil {
		return advice.Errorf("nothing was requested: operation %s (%s): %s", in.Open.ID, in.Open.Title(), diagnosis.Finish(in, why))
	}
	return nil
}

// describe returns sentences about what the undo does, what it waits for, and what may follow it.
func (a *Undo) describe(in membership.Inputs) []string {
	op, paused := in.Open, isPaused(in)
	var results []string
	if op.Out != "" {
		results = append(results, op.Out+" keeps its vote")
	}
	if op.In != "" {
		results = append(results, op.In+" ends as a standby")
	}
	if op.Regrade != "" {
		results = append(results, "K3s on "+op.Regrade+" ends with its earlier grade, which may take a restart")
	}
	lines := []string{fmt.Sprintf("Suffrage undoes %s: %s.", op.Title(), strings.Join(results, ", and "))}
	if op.In != "" && in.Policy.Distro().Regrades {
		lines = append(lines, "If "+op.In+" votes, its clients move away first, which restarts K3s there.")
	}
	if len(op.MembersBefore) == 2 {
		lines = append(lines, "Two voters remain, and etcd stops when either is lost.")
	}
	if paused {
		lines = append(lines, "Suffrage is paused, but that does not delay an undo.")
	}
	requested := in
	requested.Policy.Undo = &membership.Stop{Operation: op.ID, By: a.By, At: in.Now}
	for _, r := range diagnosis.FinishRefusals(in, membership.Decide(requested).Refusals) {
		lines = append(lines, fmt.Sprintf("The undo has to wait: %s → %s", r, r.NextStep()))
	}
	switch q := in.Request; {
	case q != nil && q.Change() == membership.Resize:
		lines = append(lines, fmt.Sprintf("This request stays, and begins the next operation: %s; %s.", q, pendingRequestHint(*q)))
	case op.By == membership.ByController && in.Policy.Mode == membership.Active && !paused:
		lines = append(lines, fmt.Sprintf("Suffrage may plan such a change again after the cooldown. To prevent that: %s", advice.Run("suffrage pause")))
	}
	return lines
}

// store writes the request. It cancels an earlier stop of the same operation, which the mode may still hold back.
// Otherwise the undo would permit that stop, and leave the members as they are.
func (a *Undo) store(ctx context.Context, f *fleet.Client) error {
	s := a.stamp(true)
	_, err := updatePolicy(ctx, f, func(p *etcd.Policy) {
		p.Undo = &etcd.Said[string]{Value: a.ID, By: s.By, At: s.At, Reason: s.Reason}
		if p.Stop != nil && p.Stop.Operation == a.ID {
			p.Stop = nil
		}
	})
	return err
}

// Wait reports the progress of the applied request, and returns the operation once it has ended.
func (a *Undo) Wait(ctx context.Context, f *fleet.Client) (membership.Operation, error) {
	w := &follower{f: f, id: a.ID}
	w.report("requested; the leading controller begins the undo in its next round")
	for began := time.Now(); poll.Sleep(ctx, followInterval); {
		call, cancel := f.Limit(ctx)
		op, err := etcd.FindOperation(call, f.KV, f.Lease, a.ID)
		cancel()
		switch {
		case ctx.Err() != nil:
		case err != nil: // while its leader moves etcd does not answer for a moment
			w.report("etcd cannot be read now: " + f.Explain(err).Error())
		case !op.Open():
			w.reportProgress(op)
			return op, nil
		case op.Permitted() && op.TurnedBack != "": // the controller has accepted the request
			w.reportProgress(op)
		case time.Since(began) > quietWait:
			w.report(describeUndoDelay(ctx, f, op))
		}
	}
	return membership.Operation{}, w.interruptedError()
}

// describeUndoProgress names the operation's step, and what delayed it last.
func describeUndoProgress(op membership.Operation) string {
	for _, s := range op.Steps {
		if s.Ended.IsZero() && s.Note != "" {
			return view.OperationStep(op) + "; last obstacle: " + s.Note
		}
	}
	return view.OperationStep(op)
}

// describeUndoDelay says why the operation is not being undone yet.
func describeUndoDelay(ctx context.Context, f *fleet.Client, op membership.Operation) string {
	if op.Permitted() { // the removal may have come first
		return describeUndoProgress(op)
	}
	return describeStartDelay(ctx, f)
}
