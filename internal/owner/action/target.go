package action

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/nextstep"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// SetTarget changes the number of voters.
type SetTarget struct {
	Request membership.Request
}

// Prepare shows the first step. Going down to one voter needs a typed phrase. The commit stores the target, and waits
// until the fleet has reached it.
func (a *SetTarget) Prepare(ctx context.Context, f *fleet.Client, read StateFunc) (p Preview, _ Commit[view.Target], err error) {
	state, err := read(ctx)
	if err != nil {
		return p, nil, err
	}
	before, q := state.Inputs, &a.Request
	if q.Target == 1 && q.Keep == "" { // a second plan keeps the confirmed voter
		q.Keep = membership.Keeper(before)
	}
	var w strings.Builder
	changes, err := planTarget(&w, before, *q)
	if err != nil {
		return p, nil, err
	}
	commit := func() (view.Target, error) { return reachTarget(ctx, f, *q, before, changes) }
	if !changes {
		return p, commit, nil
	}
	p.Report = w.String() + controllerWarning(state)
	// The first step is left out: the controller chooses each host by the measurements of that moment.
	p.Digest = Digest(q.Target, q.Keep, sortedVoters(before.View), describeOpenRequest(before))
	if q.Keep == "" {
		p.Question = fmt.Sprintf("The fleet will go from %d to %d voters, one at a time.", state.Decision.Voters, q.Target)
	} else {
		p.Report += "One voter tolerates no failure: when its host is down, etcd stops, and when its disk is lost, only snapshots are left.\n"
		p.Phrase = "keep only " + q.Keep
	}
	return p, commit, nil
}

// reachTarget stores the target, and follows the controller if the number of voters changes.
func reachTarget(ctx context.Context, f *fleet.Client, q membership.Request, before membership.Inputs, changes bool) (view.Target, error) {
	q.At = time.Now().UTC() // the state may be some seconds old
	result := view.Target{Target: q.Target, Voters: q.Target, From: "owner", By: q.By, At: q.At, Reason: q.Reason}
	call, cancel := f.WithTimeout(ctx)
	err := explainRequestError(f, etcd.SetTarget(call, f.KV, q, changes))
	cancel()
	var done []membership.Operation
	switch {
	case err != nil:
	case changes:
		done, err = followTarget(ctx, f, q, before.Operations)
	case before.Request != nil:
		f.Progress.Printf("taken back: %s", before.Request)
	}
	for _, op := range done {
		result.Operations = append(result.Operations, view.NewOperationRecord(op, time.Now()))
	}
	return result, err
}

// planTarget shows what is next for a number of voters, or what it waits for,
// or ends with why it is refused. changes is false if the fleet has this number.
func planTarget(w io.Writer, in membership.Inputs, q membership.Request) (changes bool, err error) {
	before, open := in, in.Open
	switch {
	case in.View.Error != "":
		return false, advice.Errorf("nothing was requested: %s: %s", in.View.Error, advice.Run("suffrage status"))
	case in.Request != nil && in.Request.Change() != membership.Resize:
		return false, fmt.Errorf("nothing was requested: there is already a request since %s: %s; %s", view.Timestamp(in.Request.At), in.Request, pendingRequestHint(*in.Request))
	}
	in.Open, in.Request, in.Policy.Target = nil, &q, q.Target
	d := membership.Decide(in)
	rejected := d
	rejected.Refusals = slices.DeleteFunc(slices.Clone(d.Refusals), func(r membership.Refusal) bool { return r.Kind != membership.Reject })
	switch {
	case len(rejected.Refusals) > 0:
		return false, refuseRequest(q, rejected, before)
	case open == nil && d.Voters == q.Target:
		return false, nil
	case !d.MayAct():
		return false, refuseByMode(q, d, before)
	}
	switch {
	case open != nil:
		fmt.Fprintf(w, "operation %s (%s) is open; the next step is decided when it ends\n\n", open.ID, open.Title())
	case d.Plan != nil:
		view.PrintSteps(w, d.Plan)
	default:
		fmt.Fprintln(w, "not now; it would wait for this:")
		view.PrintRefusals(w, diagnosis.FinishRefusals(before, d.Refusals), d.At)
		fmt.Fprintln(w)
	}
	return true, nil
}

// targetFollower tracks a change of the number of voters.
type targetFollower struct {
	follower
	gatherer *control.Gatherer
	done     []membership.Operation
	waits    string // the key of what was last said that it waits for
	looked   time.Time
}

// followTarget reports progress until the target is reached, and returns the operations that ended.
func followTarget(ctx context.Context, f *fleet.Client, q membership.Request, ended []membership.Operation) ([]membership.Operation, error) {
	w := &targetFollower{follower: follower{f: f, request: q, ended: ended}, gatherer: f.NewGatherer(nil)}
	w.report("requested; the leading controller goes there step by step")
	for {
		over, err := w.poll(ctx)
		switch {
		case ctx.Err() != nil:
			return w.done, w.interruptedError()
		case over || err != nil:
			return w.done, err
		}
		if !poll.Sleep(ctx, followInterval) {
			return w.done, w.interruptedError()
		}
	}
}

// poll reports progress once. over is true when the target is reached.
func (w *targetFollower) poll(ctx context.Context) (over bool, err error) {
	reads, cancel := w.f.Limit(ctx)
	defer cancel()
	// The request is read first: what is open then was begun before it went.
	there, err := etcd.LoadRequest(reads, w.f.KV)
	var open *membership.Operation
	if err == nil {
		open, _, err = w.f.Lease.Open(reads)
	}
	var ended []membership.Operation
	if err == nil {
		ended, err = etcd.Operations(reads, w.f.KV, fleet.RecentOperations)
	}
	if err != nil { // while its leader moves etcd does not answer for a moment
		w.report("etcd cannot be read now: " + w.f.Explain(err).Error())
		return false, nil
	}
	w.reportEnded(ended)
	recorded := open != nil && slices.ContainsFunc(ended, func(op membership.Operation) bool { return op.ID == open.ID })
	switch {
	case there != nil && !there.Same(w.request):
		return false, fmt.Errorf("this request was replaced by %s", there)
	case recorded:
		return false, nil
	case open != nil:
		w.waits = ""
		w.report(fmt.Sprintf("operation %s: %s: %s", open.ID, open.Title(), cmp.Or(view.OperationStep(*open), "begun")))
		return false, nil
	case there == nil:
		return w.checkReached(ctx)
	}
	return false, w.reportWait(ctx)
}

// reportEnded tells of operations that ended since, the first one first.
func (w *targetFollower) reportEnded(newest []membership.Operation) {
	for _, op := range slices.Backward(newest) {
		if slices.ContainsFunc(w.ended, func(o membership.Operation) bool { return o.ID == op.ID }) {
			continue
		}
		w.ended, w.done = append(w.ended, op), append(w.done, op)
		text := fmt.Sprintf("operation %s: %s %s", op.ID, op.Title(), op.Outcome)
		if op.TurnedBack != "" {
			text += ": " + membership.StoredAdvice(op.TurnedBack).String()
		}
		w.report(text)
	}
}

// gatherInterval is the time between two looks at what a number of voters waits for:
// each asks all agents.
const gatherInterval = 3 * time.Second

// reportWait says what it waits for, when that is something else than before.
func (w *targetFollower) reportWait(ctx context.Context) error {
	if time.Since(w.looked) < gatherInterval {
		return nil
	}
	w.looked = time.Now()
	in, err := w.gatherer.Gather(ctx)
	if err != nil {
		return err
	}
	mode := in.Policy.Mode
	in.Request = &w.request
	d := membership.Decide(in)
	if key := mode + d.Key(); key != w.waits {
		w.waits = key
		w.report(describeWait(in, d))
	} else if d.Plan != nil && d.MayAct() {
		w.report(describeStartDelay(ctx, w.f))
	}
	return nil
}

// checkReached asks, once the request is gone, whether the voters are as many.
func (w *targetFollower) checkReached(ctx context.Context) (over bool, err error) {
	in, err := w.gatherer.Gather(ctx)
	switch {
	case err != nil:
		return false, err
	case in.View.Error != "":
		w.report("etcd cannot be read now: " + in.View.Error)
		return false, nil
	case len(in.View.Voters()) == w.request.Target:
		return true, nil
	}
	in.Request = &w.request
	d := membership.Decide(in)
	return false, Refuse(d.Refusals, in,
		"%s were refused or cancelled, and there are %d; the log of the leading controller has the reason",
		describeRequest(w.request), d.Voters)
}

// interruptedError says what continues after Ctrl-C.
func (w *targetFollower) interruptedError() error {
	return advice.Errorf("this report ended; the controller continues to %s: %s shows the progress",
		describeRequest(w.request), advice.Run("suffrage target"))
}

// describeWait is what a number of voters that is not reached yet waits for.
func describeWait(in membership.Inputs, d membership.Decision) string {
	switch {
	case !d.MayAct() && d.Mode != membership.UnknownMode:
		return fmt.Sprintf("waiting, because the mode is %s; to make this one change, run: %s",
			d.Mode, nextstep.Permit(in, in.Request.CommandLine()))
	case d.Plan != nil:
		return "next: " + d.Plan.String() + "; a controller starts it in its next round"
	case len(d.Refusals) == 0:
		return ""
	}
	causes := diagnosis.WithoutConsequences(d.Refusals)
	r := causes[0]
	text := fmt.Sprintf("waits: %s → %s", r, diagnosis.FinishRefusal(in, r))
	if more := len(causes) - 1; more > 0 {
		text += fmt.Sprintf(" (and %d more: %s)", more, advice.Run("suffrage plan"))
	}
	return text
}
