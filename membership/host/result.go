package host

import (
	"errors"
	"fmt"

	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// Outcome is how an order ended.
type Outcome string

const (
	// Done means that the order's effect is complete and on the disk.
	Done Outcome = "done"
	// Refused means that nothing was changed.
	Refused Outcome = "refused"
	// Failed means that the order stopped halfway. The same order continues from there.
	Failed Outcome = "failed"
	// UnderWay means that the order goes on, although its sender has stopped waiting.
	UnderWay Outcome = "under-way"
)

// Codes of refusals and failures, besides those that package membership has.
const (
	// StaleTerm: a newer holder of the Lease has spoken to this host.
	StaleTerm membership.Code = "stale-term"
	// LateOrder: its deadline has passed, or another order was begun since this one was made.
	LateOrder membership.Code = "late-order"
	// NotAuthorized: the Lease, the journal or the host list does not call for it.
	NotAuthorized membership.Code = "not-authorized"
	// LeaseUnreadable: the host cannot read the Lease, so it cannot check the order.
	LeaseUnreadable membership.Code = "lease-unreadable"
	// OrderUnderWay: one order at a time.
	OrderUnderWay membership.Code = "order-under-way"
	// NoServer: the agent there does not run an etcd server (agent.unit).
	NoServer membership.Code = "no-server"
	// NoReboot: the host does not allow that (agent.reboot), or it is not in maintenance.
	NoReboot membership.Code = "no-reboot"
	// NoRun: the program of the owner cannot run there, or the host is not in maintenance for it.
	NoRun membership.Code = "no-run"
	// BadOrder: it cannot be an order to this host.
	BadOrder membership.Code = "bad-order"
	// ServerRuns: the etcd server runs already, as another member.
	ServerRuns membership.Code = "server-runs"
	// DatastoreInUse: a process that the unit does not know holds the datastore.
	DatastoreInUse membership.Code = "datastore-in-use"
	// PeerAddressChanged: the members' list has another peer URL for this host
	// than its settings.
	PeerAddressChanged membership.Code = "peer-address-changed"
)

// Result is the answer to an order.
type Result struct {
	Outcome Outcome         `json:"outcome"`
	Code    membership.Code `json:"code,omitempty"`
	Reason  string          `json:"reason,omitempty"`
	// Term is the highest term that the host has seen, or 0 if it does not say.
	Term uint64 `json:"term,omitempty"`
}

// OrderError is the error for an order whose outcome is not Done.
type OrderError struct {
	Host   string
	Order  Order
	Result Result
}

func (e *OrderError) Error() string {
	code := ""
	if e.Result.Code != "" {
		code = string(e.Result.Code) + ": "
	}
	return fmt.Sprintf("host %s: %s: %s: %s%s", e.Host, e.Order, e.Result.Outcome, code, e.Result.Reason)
}

// Unwrap returns a *LowerTermError if the order's term was stale, and otherwise nil.
func (e *OrderError) Unwrap() error {
	if e.Result.Code == StaleTerm {
		return &LowerTermError{Seen: e.Result.Term, Got: e.Order.Term}
	}
	return nil
}

// Err returns nil if the order is done, and otherwise an *OrderError.
func (r Result) Err(host string, o Order) error {
	if r.Outcome == Done {
		return nil
	}
	return &OrderError{host, o, r}
}

// Refuse returns the Result of a refused order, with a code and a formatted reason.
func Refuse(c membership.Code, format string, args ...any) Result {
	return Result{Outcome: Refused, Code: c, Reason: fmt.Sprintf(format, args...)}
}

// codedError is a refusal or a failure with its code.
type codedError struct {
	outcome Outcome
	code    membership.Code
	err     error
}

func (e *codedError) Error() string { return e.err.Error() }
func (e *codedError) Unwrap() error { return e.err }

// newRefusal returns a coded error for an order that has changed nothing.
func newRefusal(c membership.Code, format string, args ...any) error {
	return &codedError{Refused, c, advice.Errorf(format, args...)}
}

// newFailure returns a coded error for an order that may have changed something.
func newFailure(c membership.Code, format string, args ...any) error {
	return &codedError{Failed, c, advice.Errorf(format, args...)}
}

// resultOf turns the error of an order into its Result. An error without a code is a failure.
//
// The journal stores the reason as text. So each command names this host, and has the form that works here.
func resultOf(err error, host string) Result {
	if err == nil {
		return Result{Outcome: Done}
	}
	if e, ok := err.(*OrderError); ok { // from a Restarter
		return e.Result
	}
	reason := advice.Of(err).On(host).String()
	if c, ok := errors.AsType[*codedError](err); ok {
		return Result{Outcome: c.outcome, Code: c.code, Reason: reason}
	}
	return Result{Outcome: Failed, Reason: reason}
}
