package page

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
)

// Actions is the Owner of a real fleet. It maps each order to the action that its command uses.
type Actions struct {
	Fleet  *fleet.Client
	Source Source
}

// plan returns the preview of an order, with the action's own digest.
func (a Actions) plan(ctx context.Context, o Order) (q Question, err error) {
	if err := a.checkHosts(o); err != nil {
		return q, err
	}
	act, err := actionFor(o, action.Actor{By: "the owner"})
	if err != nil {
		return q, err
	}
	p, err := act.plan(ctx, a.Fleet, a.Source.Look)
	if p.Plan != nil { // the steps are shown even if the mode forbids them
		q = Question{Digest: p.Digest, Not: err}
		q.Lines = []string{cmp.Or(p.Question, p.Plan.String()), "Because " + p.Plan.Reason().String() + "."}
		for _, s := range p.Plan.Steps {
			q.Lines = append(q.Lines, fmt.Sprintf("%d %s: %s", s.Number, s.Name, s.Text))
		}
		q.Lines = append(q.Lines, p.Plan.Notes...)
		return q, nil
	}
	return Question{Lines: p.Effects, Digest: p.Digest}, addRefusals(err)
}

// addRefusals adds the reasons and next steps of a RefusedError to its text.
func addRefusals(err error) error {
	if refusal, ok := errors.AsType[*action.RefusedError](err); ok {
		for _, shared := range diagnosis.ShareRefusals(refusal.Decision.Refusals) {
			err = fmt.Errorf("%w; %s → %s", err, shared.First, shared.First.NextStep())
			if shared.Others != "" {
				err = fmt.Errorf("%w (%s)", err, shared.Others)
			}
		}
	}
	return err
}

// checkHosts refuses an order for a host that is not in the fleet.
func (a Actions) checkHosts(o Order) error {
	for _, h := range []string{o.Host, o.In} {
		if _, ok := a.Fleet.Roster().ByName(h); h != "" && !ok {
			return fmt.Errorf("the host list has no host %.70q", h)
		}
	}
	return nil
}

// apply applies the action if its plan still has the action's own digest.
func (a Actions) apply(ctx context.Context, c Confirmation, digest string) (string, error) {
	if err := a.checkHosts(c.Order); err != nil {
		return "", err
	}
	act, err := actionFor(c.Order, action.Actor{By: c.By.String(), Reason: c.Reason})
	if err != nil {
		return "", err
	}
	return act.applyConfirmed(ctx, a.Fleet, a.Source.Look, digest)
}

// actionFor decodes an order.
func actionFor(o Order, actor action.Actor) (textAction, error) {
	switch o.Verb {
	case "swap":
		q := membership.Request{Out: o.Host, In: o.In, By: actor.By, At: time.Now().UTC(), Reason: actor.Reason}
		return formatted[string]{&action.Operation{Request: q}, func(what string) string {
			return fmt.Sprintf("requested: %s, by %s; the leading controller carries it out or refuses it", what, actor.By)
		}}, q.Validate()
	case "undo":
		return formatted[membership.Operation]{&action.Undo{Actor: actor}, func(op membership.Operation) string {
			return fmt.Sprintf("requested: undo %s, by %s; the leading controller carries it out", op.Title(), actor.By)
		}}, nil
	case "pause", "resume":
		return formatted[membership.Say]{action.SetPause{Actor: actor, Paused: o.Verb == "pause"}, func(s membership.Say) string {
			return o.Verb + "d by " + s.By
		}}, nil
	}
	kind, err := markKindOf(o.Verb)
	if err == nil && o.Host == "" {
		err = fmt.Errorf("%s: name a host", o.Verb)
	}
	return formatted[action.MarkResult]{action.SetMark{Actor: actor, Host: o.Host, Kind: kind}, func(r action.MarkResult) string {
		if r.Overridden != nil {
			return "the mark is stored, but " + r.Overridden.Error()
		}
		if r.NodeErr != nil {
			r.NodeNote = r.NodeErr.Error()
		}
		return strings.TrimSuffix(fmt.Sprintf("%s is %s, set by %s; %s", o.Host, r.Mark.Word(), actor.By, r.NodeNote), "; ")
	}}, err
}

// textAction is an action whose result is the sentence that the web UI shows.
type textAction interface {
	plan(context.Context, *fleet.Client, action.StateFunc) (action.Preview, error)
	applyConfirmed(ctx context.Context, f *fleet.Client, read action.StateFunc, digest string) (string, error)
}

// formatted makes a textAction of any action.
type formatted[R any] struct {
	action.Action[R]
	format func(R) string
}

func (a formatted[R]) plan(ctx context.Context, f *fleet.Client, read action.StateFunc) (action.Preview, error) {
	return action.Plan(ctx, f, a.Action, read)
}

func (a formatted[R]) applyConfirmed(ctx context.Context, f *fleet.Client, read action.StateFunc, digest string) (string, error) {
	result, err := action.ApplyConfirmed(ctx, f, a.Action, read, digest)
	if err != nil {
		return "", err
	}
	return a.format(result), nil
}

func markKindOf(verb string) (action.MarkKind, error) {
	i := slices.IndexFunc(action.MarkKinds, func(m action.MarkKind) bool { return m.Verb == verb })
	if i < 0 {
		return action.MarkKind{}, fmt.Errorf("page: nobody does %q", verb)
	}
	return action.MarkKinds[i], nil
}
