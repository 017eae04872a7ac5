package control

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/rules/request"
	"suffrage/membership"
)

// Journal stores the open operation in the Lease's record. So a controller that takes the Lease gets the
// unfinished work with it.
type Journal interface {
	// Save writes the operation, or that there is none if op is nil. It writes only while the
	// Lease is held.
	Save(ctx context.Context, op *membership.Operation) error
	// Check has to be called right before each change. After an error the Lease may be lost, so
	// nothing may be changed.
	Check(ctx context.Context) error
	// Term is the Lease's term. It goes with every order.
	Term() uint64
}

// Members changes etcd's members. If a call ends without an answer, the error is ErrUnknown: it
// may have been carried out.
type Members interface {
	AddLearner(ctx context.Context, peerURL string) error
	Promote(ctx context.Context, id string) error
	// MoveLeader also says which hosts did not hold their writes meanwhile, and why.
	MoveLeader(ctx context.Context, to string) (unheld string, err error)
	Remove(ctx context.Context, id string) error
	// Spare changes nothing. It gives an error if the other voters cannot do without this one
	// now. The decision may be too old to tell.
	Spare(ctx context.Context, id string) error
}

// Hosts gives an order to the agent on a host. The agent refuses a Term that is lower than one
// it has seen. Orders can be repeated.
type Hosts interface {
	Order(ctx context.Context, host string, o membership.Order) error
}

// Removals keeps the annotations that request removals. It writes a request only while the
// Lease is held with the request's Term.
//
// Another program carries out the requests: etcd.Remover, or K3s itself. It ignores a request
// that is Held. It reads the request again right before the removal, and its call ends within
// 20 seconds after that. etcd.Remover also checks that the removal is safe. K3s does not, so
// kube.Requester checks it before it writes the request.
type Removals interface {
	Request(ctx context.Context, term uint64, r membership.Removal) error
	Withdraw(ctx context.Context, host, operation string) error
	// Demote removes the label that says that a host has an API server.
	Demote(ctx context.Context, host string) error
}

// History keeps ended operations by their ID. Recording one again replaces it. It is written
// only while the Lease is held with its Term.
type History interface {
	Record(ctx context.Context, term uint64, op membership.Operation) error
}

// ErrUnknown: the call ended without an answer and may have been carried out. Nothing is
// repeated blindly: the next round looks first.
var ErrUnknown = errors.New("control: no answer; it may have been done")

// Operator carries out decisions, one step a round. It remembers only how its newest step and its drain
// ended. This controller or the next one decides the next step from the current state.
type Operator struct {
	Journal  Journal
	Members  Members
	Hosts    Hosts
	Removals Removals
	History  History
	Leaders  LeaderHistory
	// Workloads is nil unless etcd runs inside Kubernetes.
	Workloads Workloads
	// By is who starts the operations of this operator, unless the owner requested them.
	By string
	// ClearRequest removes the owner's request, and records its end, which may be nil. It writes only while the
	// Lease is held. A request that is gone already is no error.
	ClearRequest func(ctx context.Context, r membership.Request, end *request.End) error
	// Peer gives the peer URL that a host will have as a member.
	Peer func(host string) string
	// Failed describes the newest step if it failed. The next decision needs it.
	Failed *membership.Failure
	// Drained is the ID of the operation whose drain it has finished.
	Drained string
	// Point is called at each named place where a process may die. Tests stop the process
	// there. Otherwise it is nil.
	Point func(name string)

	draining *drainRun
}

// Act carries out one decision. After an error the next round looks again. If the Lease is
// lost, the context ends. That has to be so: a process that was frozen between the check and
// the call then makes no call.
func (o *Operator) Act(ctx context.Context, in membership.Inputs, d membership.Decision) error {
	o.Failed = nil
	if d.Step == nil || d.Step.Verb != membership.Drain {
		o.stopDrain()
	}
	switch {
	case dueLeaderMove(d) != nil:
		_, err := o.MoveLeader(ctx, *dueLeaderMove(d))
		return err
	case !d.MayAct():
		return o.recordFigures(ctx, in)
	case d.Operation == nil:
		return o.beginOperation(ctx, in, d)
	case d.Step == nil || d.Step.Verb == membership.Wait:
		return o.saveJournal(ctx, in.Open, d.Operation)
	case d.Step.Verb == membership.Finish:
		return o.finishOperation(ctx, in, d)
	}
	// Write the intent first. The next controller has to know what may have been done.
	if err := o.saveJournal(ctx, in.Open, d.Operation); err != nil {
		return err
	}
	if err := o.Journal.Check(ctx); err != nil {
		return err
	}
	o.passCrashPoint("before " + string(d.Step.Verb))
	err := o.executeStep(ctx, in, d)
	o.passCrashPoint("after " + string(d.Step.Verb))
	o.Failed = describeFailure(*d.Operation, *d.Step, err)
	if err != nil {
		return fmt.Errorf("control: operation %s: %s: %w", d.Operation.ID, d.Step, err)
	}
	return nil
}

// maxErrorBytes is how many bytes of an error are kept. An error may quote a long one from another
// host.
const maxErrorBytes = 500

// clipError returns the text of an error, cut to maxErrorBytes.
func clipError(err error) string {
	text := err.Error()
	if len(text) > maxErrorBytes {
		text = strings.ToValidUTF8(text[:maxErrorBytes], "") + "…"
	}
	return text
}

// describeFailure returns the record of a failed step for the next decision, or nil if err is nil.
func describeFailure(op membership.Operation, act membership.Act, err error) *membership.Failure {
	if err == nil {
		return nil
	}
	return &membership.Failure{Operation: op.ID, Verb: act.Verb, Host: act.Host, Error: clipError(err), Unknown: errors.Is(err, ErrUnknown)}
}

// recordFigures adds the measured effect of ended operations to the history.
func (o *Operator) recordFigures(ctx context.Context, in membership.Inputs) error {
	for _, op := range findMeasured(in) {
		if err := o.recordInHistory(ctx, op); err != nil {
			return err
		}
	}
	return nil
}

// beginOperation opens an operation for a plan. It also records the figures of ended operations, once
// they are known.
func (o *Operator) beginOperation(ctx context.Context, in membership.Inputs, d membership.Decision) error {
	if err := o.recordFigures(ctx, in); err != nil {
		return err
	}
	if d.Kind != membership.Planned {
		return nil
	}
	peer := ""
	if d.Plan.Change().Gives() {
		peer = o.Peer(d.Plan.In)
	}
	op := membership.Begin(in, *d.Plan, o.Journal.Term(), o.By, peer)
	return o.saveJournal(ctx, nil, &op)
}

// saveJournal writes the operation into the journal, if it has changed.
func (o *Operator) saveJournal(ctx context.Context, was, op *membership.Operation) error {
	if was != nil && op != nil && reflect.DeepEqual(was, op) {
		return nil
	}
	o.passCrashPoint("before journal")
	err := o.Journal.Save(ctx, op)
	o.passCrashPoint("after journal")
	return err
}

// finishOperation cleans up the host's Node, records the operation in the history, and then clears the
// journal. If the controller dies before the last step, the operation is finished again. In the other
// order it would be forgotten.
func (o *Operator) finishOperation(ctx context.Context, in membership.Inputs, d membership.Decision) error {
	if err := o.uncordonAfterOperation(ctx, in, *d.Operation, d.Step.Outcome); err != nil {
		return err
	}
	// The Demote after the restart may have failed.
	if h, _ := in.View.HostNamed(d.Operation.Regrade); h.Grade() == fitness.EtcdOnly && h.Node != nil && h.Node.ControlPlane {
		if err := o.Removals.Demote(ctx, h.Name); err != nil {
			return err
		}
	}
	if err := o.recordInHistory(ctx, membership.End(in, *d.Operation, d.Step.Outcome)); err != nil {
		return err
	}
	return o.saveJournal(ctx, in.Open, nil)
}

// These limit the recording of an ended operation. It takes four calls, and two more for each
// renewal of the Lease that comes between. If it fails, a later round tries again.
const recordTimeout, recordTrips = 10 * time.Second, 8 * rtt.Quorum

// recordInHistory checks the Lease, and writes an ended operation into the history.
func (o *Operator) recordInHistory(ctx context.Context, ended membership.Operation) error {
	if err := o.Journal.Check(ctx); err != nil {
		return err
	}
	o.passCrashPoint("before record")
	recording, cancel := rtt.WithTimeout(ctx, recordTimeout, recordTrips)
	defer cancel()
	err := o.History.Record(recording, o.Journal.Term(), ended)
	o.passCrashPoint("after record")
	if err != nil {
		return fmt.Errorf("control: record operation %s: %w", ended.ID, err)
	}
	return nil
}

// executeStep sends the decision's step to etcd, Kubernetes or an agent. The caller has saved the
// journal and checked the Lease.
func (o *Operator) executeStep(ctx context.Context, in membership.Inputs, d membership.Decision) error {
	op, a := *d.Operation, *d.Step
	order := membership.Order{Verb: a.Verb, Term: o.Journal.Term(), Operation: op.ID, Member: a.Member}
	order.Deadline = in.OrderDeadline(a.Verb)
	switch a.Verb {
	case membership.Drain:
		return o.continueDrain(ctx, op, a.Host)
	case membership.AddLearner:
		return o.Members.AddLearner(ctx, a.Peer)
	case membership.Promote:
		return o.Members.Promote(ctx, a.Member)
	case membership.MoveLeader:
		return o.moveLeaderFor(ctx, op, a.Member)
	case membership.RemoveMember:
		return o.Members.Remove(ctx, a.Member)
	case membership.AnnounceRemoval, membership.RequestRemoval:
		removal := membership.Removal{Host: a.Host, Member: a.Member, Operation: op.ID, At: in.Now}
		removal.Held = a.Verb == membership.AnnounceRemoval
		return o.Removals.Request(ctx, o.Journal.Term(), removal)
	case membership.WithdrawRemoval:
		return o.Removals.Withdraw(ctx, a.Host, op.ID)
	case membership.StartMember:
		order.Peers = startedPeerURLs(in.View)
		if in.Policy.Distro().JoinsItself {
			carry, _ := in.View.PlanCarry(a.Host, op.Out)
			order.Peers, order.SettingsFrom = chooseJoinServers(in.View, d), carry.From
		}
		order.Peers[a.Host] = a.Peer
		return o.Hosts.Order(ctx, a.Host, order)
	case membership.Retire:
		if in.Policy.Distro().JoinsItself { // as a standby, it needs servers to join
			order.Peers = chooseJoinServers(in.View, d)
			if err := o.Hosts.Order(ctx, a.Host, order); err != nil {
				return err
			}
			return o.Removals.Withdraw(ctx, a.Host, op.ID) // this also removes what K3s left on the Node
		}
		return o.Hosts.Order(ctx, a.Host, order)
	case membership.Regrade:
		if err := o.Members.Spare(ctx, a.Member); err != nil {
			return err
		}
		order.To, order.WatchesKubelet = a.To, true
		if err := o.Hosts.Order(ctx, a.Host, order); err != nil || a.To != fitness.EtcdOnly {
			return err
		}
		return o.Removals.Demote(ctx, a.Host) // it starts without an API server now
	case membership.SaveSnapshot, membership.StoreSwap, membership.Fence, membership.Unfence:
		return o.Hosts.Order(ctx, a.Host, order)
	}
	panic("control: no such verb: " + string(a.Verb))
}

// Restart orders the restart of a voter's etcd, if all other voters answer and it does not lead. why
// names the owner's command in the host's log.
func (o *Operator) Restart(ctx context.Context, host, member, why string) error {
	if err := o.Journal.Check(ctx); err != nil {
		return err
	}
	if err := o.Members.Spare(ctx, member); err != nil {
		return err
	}
	order := membership.Order{Verb: membership.Restart, Term: o.Journal.Term(), Operation: why, Member: member}
	// An agent answers after 45 seconds although a slow restart still goes on. If it gets the same order again, it
	// answers when that ends.
	for end := time.Now().Add(restartTimeout); ; {
		err := o.Hosts.Order(ctx, host, order)
		if !errors.Is(err, ErrUnknown) || !time.Now().Before(end) {
			return err
		}
		if !poll.Sleep(ctx, restartTimeout/1000) { // soon, because a restart that ends before that is carried out twice
			return err
		}
		if o.Journal.Check(ctx) != nil || o.Members.Spare(ctx, member) != nil {
			return err
		}
	}
}

// restartTimeout is when an agent gives up a restart.
const restartTimeout = 2 * time.Minute

// startedPeerURLs returns the peer URLs of all members that have started, by name.
func startedPeerURLs(v membership.View) map[string]string {
	out := map[string]string{}
	for _, m := range v.Members {
		if m.Name != "" && len(m.PeerURLs) > 0 {
			out[m.Name] = m.PeerURLs[0]
		}
	}
	return out
}

// passCrashPoint lets a test stop the process at this named place. Otherwise it does nothing.
func (o *Operator) passCrashPoint(name string) {
	if o.Point != nil {
		o.Point(name)
	}
}
