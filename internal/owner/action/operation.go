package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/nextstep"
	"suffrage/internal/rules/request"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// Operation requests one swap, one regrade or the removal of a dead member. For a removal, Prepare fills
// in the member's ID.
type Operation struct {
	Request membership.Request
	before  membership.Inputs // from just before the request was stored
}

// Prepare decides as the controller would with this request. The commit stores the request, and returns its description.
func (a *Operation) Prepare(ctx context.Context, f *fleet.Client, read StateFunc) (p Preview, _ Commit[string], err error) {
	state, err := read(ctx)
	if err != nil {
		return p, nil, err
	}
	in, q := state.Inputs, &a.Request
	q.At = in.Now // the request must not expire while the operator reads the plan
	if q.Dead != "" {
		if err := findDeadMember(f, in, q); err != nil {
			return p, nil, err
		}
	}
	if h, ok := in.View.HostNamed(q.Regrade); ok && h.Grade() == q.To && in.Open == nil {
		return Preview{Report: fmt.Sprintf("%s is %s already\n", q.Regrade, q.To)}, nil, ErrNothingToDo
	}
	if err := checkNotBusy(in, *q); err != nil {
		return p, nil, err
	}
	if in.Request != nil {
		p.Report = fmt.Sprintf("this replaces the open request: %s; repeat that one afterwards\n\n", in.Request)
	}
	in.Request = q
	d := f.NewGatherer(nil).Decide(ctx, &in)
	if d.Kind != membership.Planned {
		return p, nil, refuseRequest(*q, d, state.Inputs)
	}
	if p.Plan = d.Plan; !d.MayAct() {
		return p, nil, refuseByMode(*q, d, state.Inputs)
	}
	p.Digest = Digest(describeRequest(*q), sortedSteps(d.Plan), sortedVoters(in.View), describeOpenRequest(state.Inputs))
	var w strings.Builder
	view.PrintSteps(&w, d.Plan)
	w.WriteString(controllerWarning(state))
	switch {
	case q.Dead != "":
		view.PrintDeadVoter(&w, in, *q)
		p.Phrase = fmt.Sprintf("remove %s %s", q.Dead, q.Member)
	case q.Regrade != "":
		p.Question = fmt.Sprintf("K3s on %s will restart as %s. The other voters must manage without it meanwhile.", q.Regrade, q.To)
	default:
		p.Question = fmt.Sprintf("%s will lose its vote and %s will get it.", q.Out, q.In)
	}
	p.Report += w.String()
	return p, func() (string, error) { return a.storeRequest(ctx, f, state.Inputs) }, nil
}

// storeRequest stores the request. It keeps the inputs, so that Wait can tell older operations from this one.
func (a *Operation) storeRequest(ctx context.Context, f *fleet.Client, before membership.Inputs) (string, error) {
	a.before = before
	a.Request.At = time.Now().UTC() // the state may be some seconds old
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	return describeRequest(a.Request), explainRequestError(f, etcd.PutRequest(ctx, f.KV, a.Request))
}

// NextSteps returns what the operator should do after the completed operation, if anything.
func (a *Operation) NextSteps(op membership.Operation) string {
	var w strings.Builder
	if a.Request.Dead != "" {
		view.PrintAfterRemoval(&w, op, a.before)
	}
	return w.String()
}

// findDeadMember fills in the member of the dead host. If the request names a member, it accepts no other.
func findDeadMember(f *fleet.Client, in membership.Inputs, q *membership.Request) error {
	v := in.View
	if v.Error != "" {
		why := v.Error
		if v.QuorumState() != membership.QuorumServing {
			why += "; without a quorum no member can be removed"
		}
		return fmt.Errorf("nothing was requested: %s: docs/reference/refusals.md#membership-unknown", why)
	}
	i := slices.IndexFunc(v.Members, func(m membership.Member) bool { return in.HostToRemove(m) == q.Dead })
	if i < 0 {
		return cmp.Or(f.CheckHosts([]string{q.Dead}),
			fmt.Errorf("nothing was requested: no member of %s is listed, so there is none to remove", q.Dead))
	}
	if q.Member != "" && q.Member != v.Members[i].ID {
		return ErrPlanChanged
	}
	q.Member = v.Members[i].ID
	if err := q.Validate(); err != nil {
		return config.Invalid(advice.Errorf("%s: %w", advice.Run("suffrage remove-dead"), err))
	}
	return nil
}

// refuseRequest returns the error for a request that the guards refuse. before is the state without that request.
func refuseRequest(q membership.Request, d membership.Decision, before membership.Inputs) error {
	err := fmt.Errorf("nothing was requested: %s would be refused%s", describeRequest(q), askAgainClause(d.Refusals))
	return &RefusedError{err, diagnosis.FinishDecision(before, d)}
}

// askAgainClause is for refusals that end by themselves. They tell the owner to wait, but a request does not wait.
func askAgainClause(refusals []membership.Refusal) string {
	if slices.ContainsFunc(refusals, func(r membership.Refusal) bool { return r.Kind != membership.Hold }) {
		return ""
	}
	return "\n  → A request does not wait. Run the same command again later."
}

// checkNotBusy fails if an operation or another request comes first.
func checkNotBusy(in membership.Inputs, q membership.Request) error {
	switch {
	case in.Open != nil:
		return advice.Errorf("nothing was requested: operation %s (%s) by %s has been open since %s: %s",
			in.Open.ID, in.Open.Title(), in.Open.By, view.Timestamp(in.Open.Begun), advice.Run("suffrage operations show %s", in.Open.ID))
	case in.Request != nil && q.Displaces(*in.Request):
	case in.Request != nil:
		return fmt.Errorf("nothing was requested: there is already a request since %s: %s; %s", view.Timestamp(in.Request.At), in.Request, pendingRequestHint(*in.Request))
	}
	return nil
}

// explainRequestError says why a request was not stored. It returns nil for nil.
func explainRequestError(f *fleet.Client, err error) error {
	there, ok := errors.AsType[*etcd.RequestedError](err)
	if !ok {
		return f.ExplainWrite(err)
	}
	return fmt.Errorf("nothing was requested: %w; %s", err, pendingRequestHint(there.There))
}

// pendingRequestHint says how a stored request ends.
func pendingRequestHint(q membership.Request) string {
	if q.Change() == membership.Resize {
		return fmt.Sprintf("%s shows the progress, and how to cancel it", advice.Run("suffrage target"))
	}
	return "the controller takes it up first"
}

// refuseByMode returns the error for a request that the mode refuses. It advises no other mode, because mode active
// would let Suffrage make other changes too.
func refuseByMode(q membership.Request, d membership.Decision, before membership.Inputs) error {
	why := advice.Textf("the mode is %s; to make this one change, run: %s", d.Mode, nextstep.Permit(before, q.CommandLine()))

	permitted := before
	q.Permitted, permitted.Request = true, &q
	switch {
	case d.Mode == membership.UnknownMode:
		why = advice.Textf("etcd cannot be read; run: %s", advice.Run("suffrage status"))
	case q.Change() != membership.Resize: // more guards hold for a real change, and only a number of voters waits for them
		if refusals := diagnosis.FinishRefusals(before, membership.Decide(permitted).Refusals); len(refusals) > 0 {
			why = advice.Textf("the mode is %s, and with --%s it would be refused too: %s\n  → %s",
				d.Mode, nextstep.AnyMode, refusals[0].Summary, refusals[0].NextStep())
		}
	}
	return &RefusedError{advice.Errorf("nothing was requested: %s", why), diagnosis.FinishDecision(before, d)}
}

// describeRequest describes a request without its actor.
func describeRequest(q membership.Request) string {
	return q.Title()
}

// followInterval is the time between two looks at the operation that is followed.
const followInterval = 500 * time.Millisecond

// Wait reports the steps of the applied request, and returns its operation once that has ended.
func (a *Operation) Wait(ctx context.Context, f *fleet.Client) (membership.Operation, error) {
	w := &follower{f: f, request: a.Request, ended: a.before.Operations}
	w.report("requested; the leading controller starts it in its next round")
	for {
		op, err := w.poll(ctx)
		if ctx.Err() != nil {
			return op, w.interruptedError()
		}
		if err != nil || op.ID != "" && !op.Open() {
			return op, err
		}
		if !poll.Sleep(ctx, followInterval) {
			return op, w.interruptedError()
		}
	}
}

// follower tracks a stored request and reports its progress.
type follower struct {
	f       *fleet.Client
	request membership.Request
	// ended are the operations from before the request.
	ended     []membership.Operation
	id        string // of the operation, once it has begun
	lastLine  string
	undoLines int    // how many lines of the undo were reported
	obstacle  string // the last one that was reported
}

// poll reads the operation once. It returns an error if the request will not start one.
func (w *follower) poll(parent context.Context) (membership.Operation, error) {
	ctx, cancel := w.f.Limit(parent)
	defer cancel()
	if w.id == "" {
		gone, err := w.findOperation(ctx)
		if err != nil {
			w.report("etcd cannot be read now: " + w.f.Explain(err).Error())
			return membership.Operation{}, nil
		}
		if w.id == "" && gone {
			return membership.Operation{}, w.refusalError(parent)
		}
		if w.id == "" {
			return membership.Operation{}, w.reportWait(ctx)
		}
		w.report("operation " + w.id + " has begun")
	}
	op, err := etcd.FindOperation(ctx, w.f.KV, w.f.Lease, w.id)
	if err != nil { // while its leader moves etcd does not answer for a moment
		w.report("etcd cannot be read now: " + w.f.Explain(err).Error())
		return membership.Operation{}, nil
	}
	w.reportProgress(op)
	return op, nil
}

// reportProgress reports the operation's step or outcome. Of an undo it reports the reason, each stage, and what
// delays it.
func (w *follower) reportProgress(op membership.Operation) {
	if op.TurnedBack != "" {
		w.reportUndo(op)
	}
	if op.TurnedBack == "" || !op.Open() {
		w.report(view.OperationStep(op))
	}
}

func (w *follower) reportUndo(op membership.Operation) {
	op.Outcome = "" // its last stages may have ended between two looks
	lines := append([]string{view.OperationStep(op)}, op.UndoProgress()...)
	for ; w.undoLines < len(lines); w.undoLines++ {
		w.report(lines[w.undoLines])
	}
	for _, s := range op.Steps {
		if s.Ended.IsZero() && s.Note != "" && s.Note != w.obstacle {
			w.obstacle = s.Note
			w.report("last obstacle: " + s.Note)
		}
	}
}

// quietWait is how long a request waits without a word: some rounds.
const quietWait = 10 * time.Second

// reportWait reports why a request has not started, and cancels it when it expires.
func (w *follower) reportWait(ctx context.Context) error {
	switch end := request.Expiry(w.request, time.Now()); {
	case end != nil:
		if err := etcd.ClearRequest(ctx, w.f.KV, nil, w.request, end); err != nil {
			return w.f.ExplainWrite(err)
		}
		w.report("no controller started it, so the request was cancelled")
	case time.Since(w.request.At) > quietWait:
		w.report(describeStartDelay(ctx, w.f))
	}
	return nil
}

// findOperation looks for the operation that the request became. The request is read
// first: it goes after the operation has begun.
func (w *follower) findOperation(ctx context.Context) (gone bool, err error) {
	there, err := etcd.LoadRequest(ctx, w.f.KV)
	if err != nil {
		return false, err
	}
	open, _, err := w.f.Lease.Open(ctx)
	if err != nil {
		return false, err
	}
	if open != nil && w.isOurs(*open) {
		w.id = open.ID
		return false, nil
	}
	if there != nil && there.Same(w.request) {
		return false, nil
	}
	ended, err := etcd.Operations(ctx, w.f.KV, fleet.RecentOperations)
	if i := slices.IndexFunc(ended, w.isOurs); i >= 0 {
		w.id = ended[i].ID
	}
	return true, err
}

// isOurs reports whether the request started this operation. It compares IDs, because clocks differ.
func (w *follower) isOurs(op membership.Operation) bool {
	return request.IsFor(op, w.request) && !slices.ContainsFunc(w.ended, func(o membership.Operation) bool { return o.ID == op.ID })
}

// refusalError explains why the controller dropped the request.
func (w *follower) refusalError(ctx context.Context) error {
	l, err := w.f.Inspect(ctx)
	if err != nil {
		return err
	}
	var refusals []membership.Refusal
	if requested := l.Inputs; requested.Open == nil {
		requested.Request = &w.request
		refusals = membership.Decide(requested).Refusals
	} else {
		w.report("operation " + l.Inputs.Open.ID + " is open, and there is one at a time")
	}
	return Refuse(refusals, l.Inputs, "%s was refused, and nothing was changed; the log of the leading controller has the reason%s",
		describeRequest(w.request), askAgainClause(refusals))
}

// interruptedError says what continues after Ctrl-C.
func (w *follower) interruptedError() error {
	if w.id == "" {
		return advice.Errorf("this report ended; the controller still carries out the request: %s", advice.Run("suffrage operations list"))
	}
	return advice.Errorf("this report ended; the controller continues the operation: %s", advice.Run("suffrage operations show %s", w.id))
}

// report sends a line with the time, unless it repeats the last one.
func (w *follower) report(text string) {
	if text != "" && text != w.lastLine {
		w.f.Progress.Printf("%s  %s", time.Now().Format("15:04:05"), text)
		w.lastLine = text
	}
}

// describeStartDelay says why no controller has started an allowed request. It returns "" if that is unknown.
func describeStartDelay(ctx context.Context, f *fleet.Client) string {
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	leader, leaderErr := etcd.Leader(ctx, f.KV)
	seen, err := f.Lease.Get(ctx)
	switch wait := f.DescribeLeaseWait(seen); {
	case errors.Is(leaderErr, etcd.ErrNoLeader):
		return fmt.Sprintf("waiting for a controller: none leads; run: %s", advice.Run("suffrage status"))
	case err != nil || leaderErr != nil:
		return ""
	case wait != "":
		return wait
	}
	return fmt.Sprintf("waiting for the controller on %s; if this lasts, see its log there: %s",
		leader.Host, advice.Run("journalctl -u suffrage-controller").There())
}
