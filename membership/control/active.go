package control

import (
	"context"
	"errors"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll"
	"suffrage/internal/rules/request"
	"suffrage/membership"
)

// Acting is what a loop needs to change something. A loop without it only reports.
type Acting struct {
	// Take waits for the Lease and calls lead while it is held. lead gets an Operator whose
	// journal is in the Lease's record, and a function that reads that journal. The context of
	// lead ends before anybody else can take the Lease.
	Take func(ctx context.Context, purpose string, lead Lead) error
	// Peek reads the open operation without taking the Lease. It gives nil if there is none.
	Peek func(ctx context.Context) (*membership.Operation, error)
	// Expire removes a request that is too old, and records its end. It needs no Lease, because nobody may start that.
	Expire func(ctx context.Context, r membership.Request, end *request.End) error
	// Host is the host of this controller. The controller never takes that host's vote and
	// never restarts its server: another controller has to lead first.
	Host string
	// Away reports whether an error of the Book means that the API server of this controller
	// does not answer, or rejects its token. It is nil if the controller uses no API server.
	Away func(error) bool
	// Pace is the longest pause between two rounds while the Lease is held.
	Pace time.Duration
}

// Lead is the function that runs while the Lease is held. open reads the operation in the journal, and
// returns nil if there is none.
type Lead func(ctx context.Context, o *Operator, open func() (*membership.Operation, error)) error

// ErrHandOver ends a leader whose own host has to lose its vote or restart its server. The
// server may have the API server that the controller uses. So another controller has to lead.
var ErrHandOver = errors.New("control: this controller's own host is to lose its vote, or to be regraded; another controller has to lead")

// errNothingToDo makes the loop release the Lease, or stop waiting for it.
var errNothingToDo = errors.New("control: nothing to do")

// leasePurpose says what the round needs the Lease for, or returns "". That may be a leader move, an
// open operation, a request that is over and has to be cleared, a plan, or the missing figures
// of an ended operation. A request that still waits does not need the Lease.
func (l *Loop) leasePurpose(in membership.Inputs, d membership.Decision) string {
	switch {
	case l.Acting == nil, in.LeaseTaken(): // waiting for another program would stop the rounds
		return ""
	case dueLeaderMove(d) != nil:
		return dueLeaderMove(d).String()
	case !in.MayAct():
		isIdle := in.Open == nil && in.Request == nil
		if isIdle && len(findMeasured(in)) > 0 {
			return recordingFigures
		}
		return ""
	case in.Open != nil:
		return "operation " + in.Open.ID
	case in.Request != nil && in.Request.Over(d):
		return in.Request.String() // to clear it
	case d.Kind == membership.Planned:
		return d.Plan.String()
	case len(findMeasured(in)) > 0:
		return recordingFigures
	}
	return ""
}

// recordingFigures is a purpose of the Lease.
const recordingFigures = "figures of an ended operation"

// findMeasured returns the ended operations whose effect is measured, but not yet in the history. Outside mode active it
// returns only those that the owner permitted: their figures are the last part of that change.
func findMeasured(in membership.Inputs) (out []membership.Operation) {
	for _, ended := range in.Operations {
		if !in.MayAct() && !ended.Permitted() {
			continue
		}

		op, isNew := membership.Measured(in, ended)
		if isNew {
			out = append(out, op)
		}
	}
	return out
}

// expireHeldRequest ends a request that the mode has held for too long. No decision sees it, so none would refuse it,
// and it would block all later requests.
func (l *Loop) expireHeldRequest(ctx context.Context, now time.Time) {
	held := l.Gatherer.heldRequest
	if l.Acting == nil || held == nil {
		return
	}
	if end := request.Expiry(*held, now); end != nil {
		if err := l.Acting.Expire(ctx, *held, end); err != nil {
			l.Log.Warn("the owner's request not cleared", "request", held.String(), "err", err)
		}
	}
}

// actUnderLease takes the Lease, and runs rounds until nothing is left to do.
//
// After a step the next round follows at once, because it shows the result. If the same step is due
// again, there was no result yet, so the loop pauses. The result, such as a learner that has caught up,
// mostly comes soon. So the first pause is short, and each further one is twice as long, up to Pace.
func (l *Loop) actUnderLease(ctx context.Context, purpose string) error {
	taking, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	waitTimeout := time.AfterFunc(leaseWaitTimeout, func() { stop(errNothingToDo) })
	defer waitTimeout.Stop()
	l.leaseWaitBegan.Store(new(time.Now()))
	defer l.leaseWaitBegan.Store(nil)
	err := l.Acting.Take(taking, purpose, func(ctx context.Context, o *Operator, open func() (*membership.Operation, error)) error {
		l.leaseWaitBegan.Store(nil)
		if !waitTimeout.Stop() {
			return errNothingToDo
		}
		done, pause := map[string]bool{}, l.Acting.Pace
		for {
			did, err := l.runActiveRound(ctx, o, open)
			if err != nil {
				return err
			}
			if did != "" && !done[did] {
				done[did], pause = true, l.Acting.Pace/16
				continue
			}
			if !poll.Sleep(ctx, pause) {
				return context.Cause(ctx)
			}
			pause = min(2*pause, l.Acting.Pace)
		}
	})
	if errors.Is(err, errNothingToDo) || ctx.Err() == nil && errors.Is(context.Cause(taking), errNothingToDo) {
		return nil
	}
	return err
}

// WaitsForLease reports whether the loop has waited for the Lease for longer than a round. It runs no rounds meanwhile.
func (l *Loop) WaitsForLease() bool {
	began := l.leaseWaitBegan.Load()
	return began != nil && time.Since(*began) > l.Round
}

// leaseWaitTimeout is how long the loop waits for the Lease before it runs another round. It is longer
// than the 10 minutes for which a silent holder may keep the Lease. Without this limit, no round would
// run while the Lease's store does not answer.
const leaseWaitTimeout = 15 * time.Minute

// runActiveRound runs one round under the Lease, and names the change that it made, if any. It gathers
// and decides again, because the plan that led here may be out of date. An error makes the loop release
// the Lease.
func (l *Loop) runActiveRound(ctx context.Context, o *Operator, journal func() (*membership.Operation, error)) (did string, err error) {
	// The journal counts only while the Lease is held. If the Lease is lost, the context ends.
	// If it cannot be asked, for instance while etcd elects a leader, it may still be held.
	if err := o.Journal.Check(ctx); err != nil {
		if ctx.Err() != nil {
			return "", context.Cause(ctx)
		}
		l.Log.Warn("nothing is done in this round", "err", err)
		return "", nil
	}
	open, err := journal()
	if err != nil {
		return "", err
	}
	in, d, err := l.gatherAndDecide(ctx, l.Gatherer.Book.Read, open, o)
	if err != nil {
		return "", err
	}
	if in.Request != nil && in.Request.Over(d) {
		// The request was started or refused, or there are as many voters as it asks for. It
		// must not take effect later.
		end, why := request.EndOf(in, d), ""
		if end != nil {
			why = end.Why // the log of decisions leaves out a refusal that does not last
		}
		if err := o.ClearRequest(ctx, *in.Request, end); err != nil {
			l.Log.Warn("the owner's request not cleared", "request", in.Request.String(), "err", err)
		} else {
			l.Log.Info("the owner's request cleared", "request", in.Request.String(), "decision", string(d.Kind), "reason", why)
			in.Request = nil
		}
	}
	switch {
	case l.leasePurpose(in, d) == "":
		return "", errNothingToDo
	case dueLeaderMove(d) != nil: // first, because a slow leader would slow down everything else
	case !d.MayAct(): // only figures are recorded, so the plan disrupts nobody
	case open == nil && l.disruptsOwnHost(d.Plan):
		return "", ErrHandOver
	case l.stopsOwnAPIServer(in, d):
		return "", ErrHandOver
	}
	if err := o.Act(ctx, in, d); err != nil {
		if ctx.Err() != nil {
			return "", context.Cause(ctx)
		}
		// The step was refused, or its outcome is unknown. The next round shows which.
		if !isRepeatedDrainFailure(in.Failed, o.Failed) {
			l.Log.Warn("the step has failed, or its outcome is unknown", "err", err)
		}
		return "", nil
	}
	return describeChange(d), nil
}

// isRepeatedDrainFailure reports whether a drain still waits for the same reason. That may last an hour,
// so it is logged only once.
func isRepeatedDrainFailure(previous, current *membership.Failure) bool {
	return previous != nil && current != nil && previous.Verb == membership.Drain && *previous == *current
}

// disruptsOwnHost reports whether a plan takes the vote of this controller's host, or restarts its server.
// The removal of a dead member is exempt, because the controller cannot depend on that member.
func (l *Loop) disruptsOwnHost(p *membership.Plan) bool {
	if p == nil || p.Change() == membership.RemoveDead {
		return false
	}
	return p.Out == l.Acting.Host || p.Regrade == l.Acting.Host
}

// stopsOwnAPIServer reports whether the next step stops the API server on this controller's host,
// although another controller could give that order. That happens if this one took over an open
// operation.
func (l *Loop) stopsOwnAPIServer(in membership.Inputs, d membership.Decision) bool {
	a := d.Step
	return a != nil && a.Verb == membership.Regrade && a.To == fitness.EtcdOnly && a.Host == l.Acting.Host &&
		slices.ContainsFunc(in.Controllers, func(host string) bool { return host != a.Host })
}

// describeChange names the leader move, plan or step of a decision. It returns "" if the decision
// changes nothing.
func describeChange(d membership.Decision) string {
	switch {
	case dueLeaderMove(d) != nil:
		return dueLeaderMove(d).String()
	case d.Plan != nil:
		return d.Plan.String()
	case d.Step == nil || d.Step.Verb == membership.Wait:
		return ""
	}
	return string(d.Step.Verb) + " " + d.Step.Host
}
