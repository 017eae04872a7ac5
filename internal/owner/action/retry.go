package action

import (
	"context"
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/nextstep"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// Retry requests the change of an undone or stopped operation again. The request is an ordinary one, and
// its reason names the first try: older controllers reject a request or an operation with a new field.
type Retry struct {
	Actor
	// ID is that of the first try.
	ID string
	// Permitted allows the change in every mode. The permission of the first try does not carry over.
	Permitted bool
	// Operation gets its request from the first try.
	Operation
}

// Prepare says why the first try failed, and plans its change with the present guards.
func (a *Retry) Prepare(ctx context.Context, f *fleet.Client, read StateFunc) (p Preview, _ Commit[string], err error) {
	state, err := read(ctx) // before the history, so that an operation that ends meanwhile is in one of them
	if err != nil {
		return p, nil, err
	}
	first, later, err := a.findFirstTry(ctx, f, state.Inputs.Open)
	if err != nil {
		return p, nil, err
	}
	p.Report = describeFailure(first)
	if err := checkNotSuperseded(first, later, state.Inputs.View); err != nil {
		return p, nil, err
	}
	if a.Request, err = a.newRequest(first, state.Inputs); err != nil {
		return p, nil, err
	}
	planned, commit, err := a.Operation.Prepare(ctx, f, func(context.Context) (fleet.State, error) { return state, nil })
	planned.Report = p.Report + planned.Report
	return planned, commit, err
}

// findFirstTry returns the failed operation, and those that ended after it, newest first.
func (a *Retry) findFirstTry(ctx context.Context, f *fleet.Client, open *membership.Operation) (first membership.Operation, later []membership.Operation, err error) {
	if open != nil && open.ID == a.ID {
		return first, nil, advice.Errorf("nothing was requested: operation %s is still open: %s", a.ID, advice.Run("suffrage operations show %s", a.ID))
	}
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	ended, err := etcd.Operations(ctx, f.KV, etcd.MaxOperations)
	if err != nil {
		return first, nil, f.Explain(err)
	}
	i := slices.IndexFunc(ended, func(op membership.Operation) bool { return op.ID == a.ID })
	if i < 0 {
		return first, nil, config.Invalid(advice.Errorf("there is no operation %.60q; to see all, run: %s", a.ID, advice.Run("suffrage operations list")))
	}
	if !ended[i].Failed() {
		return first, nil, fmt.Errorf("nothing was requested: operation %s has completed, so it needs no retry", a.ID)
	}
	return ended[i], ended[:i], nil
}

// describeFailure returns a paragraph that says how and why an operation ended.
func describeFailure(op membership.Operation) string {
	text := fmt.Sprintf("Operation %s (%s) was %s at %s", op.ID, op.Title(), op.Outcome, view.Timestamp(op.Ended))
	who, why := op.StoppedBy(), membership.StoredAdvice(op.TurnedBack).String()
	switch {
	case who != "" && why != "":
		text += " by " + who + "; it was being undone: " + why
	case who != "":
		text += " by " + who
	case why != "":
		text += ": " + why
	}
	text = view.Wrap(text, "") + "\n"
	for _, step := range op.Steps { // a stopped operation has no other record of its trouble
		if step.Note != "" && step.Name != membership.RecordStep {
			text += view.Wrap(fmt.Sprintf("step %s was held up by %s", step.Name, step.Note), "  ") + "\n"
		}
	}
	return text + "\n"
}

// checkNotSuperseded refuses if the first try was planned for a fleet that has changed: a later operation
// has moved a vote or involved one of its hosts, or the cluster or the outgoing member is another one.
func checkNotSuperseded(first membership.Operation, later []membership.Operation, v membership.View) error {
	for _, op := range later {
		sharesHost := slices.ContainsFunc(op.About(), func(h string) bool { return slices.Contains(first.About(), h) })
		changedMembers := !slices.Equal(op.MembersBefore, op.MembersAfter)
		if sharesHost || changedMembers {
			return advice.Errorf("nothing was requested: operation %s (%s, %s) has superseded it: %s",
				op.ID, op.Title(), op.Outcome, advice.Run("suffrage operations show %s", op.ID))
		}
	}
	isOutgoing := func(m membership.Member) bool { return m.ID == first.OutMember }
	switch {
	case v.Error != "":
		return advice.Errorf("nothing was requested: %s: %s", v.Error, advice.Run("suffrage status"))
	case first.ClusterID != v.ClusterID:
		return advice.Errorf("nothing was requested: the cluster was restored or reset after operation %s; to see what it needs now, run: %s",
			first.ID, advice.Run("suffrage plan"))
	case first.OutMember != "" && !slices.ContainsFunc(v.Members, isOutgoing):
		return advice.Errorf("nothing was requested: member %s of %s is gone already; to see the voters, run: %s",
			first.OutMember, first.Out, advice.Run("suffrage status"))
	}
	return nil
}

// newRequest returns the request for the same change. No request can name one step of a target, or a clean-up.
func (a *Retry) newRequest(first membership.Operation, in membership.Inputs) (membership.Request, error) {
	q := membership.Request{By: a.By, At: in.Now, Reason: "retry of " + first.ID, Permitted: a.Permitted}
	if a.Reason != "" {
		q.Reason += ": " + a.Reason
	}
	switch kind := first.Change(); {
	case kind == membership.Swap:
		q.Out, q.In = first.Out, first.In
	case kind.Regrades():
		q.Regrade, q.To = first.Regrade, first.To
	case kind == membership.RemoveDead && first.OutMember != "":
		q.Dead, q.Member = first.Out, first.OutMember
	case kind == membership.RemoveDead:
		return q, advice.Errorf("nothing was requested: the controller cleans up %s by itself; to see what it waits for, run: %s",
			first.Out, advice.Run("suffrage plan"))
	default:
		return q, advice.Errorf("nothing was requested: that was one step to a number of voters; to continue, run: %s",
			nextstep.Permit(in, advice.Run("suffrage target %d", in.Policy.Target)))
	}
	if err := q.Validate(); err != nil {
		return q, config.Invalid(advice.Errorf("%s: %w", advice.Run("suffrage operations retry"), err))
	}
	return q, nil
}
