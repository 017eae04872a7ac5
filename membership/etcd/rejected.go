package etcd

import (
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/membership/control"
)

// A change of the membership has one of three results. Nil means that it is made, a RejectedError
// that nothing changed, and control.ErrUnknown that nobody knows. Every failure that is not a
// known rejection counts as unknown.
var (
	// ErrRejected matches every RejectedError.
	ErrRejected = errors.New("etcd: rejected, nothing was changed")

	// Our own reasons, before anything was sent.

	// ErrLeads: a leader that is removed stops without handing over, and the others
	// have to elect a new one (internal/notes/etcd.md#removing-the-leader).
	ErrLeads = errors.New("it leads etcd, so the leader must move first")
	// ErrSilent: a voter that would remain did not answer on a new connection.
	// etcd's own check notices a silent voter late or never (internal/notes/etcd.md#silent-peers).
	ErrSilent = errors.New("a voter that would remain does not answer")
	// ErrTooFew: there would be fewer than three voters.
	ErrTooFew = errors.New("fewer than 3 voters would be left")
	// ErrAlive means that a voter answers, so it cannot be removed as dead.
	ErrAlive = errors.New("it answers, so it is not dead")
	// ErrNoVote: a learner is never removed as a dead voter.
	ErrNoVote = errors.New("it is a learner and has no vote")
	// ErrLastVoter means that no voter would be left.
	ErrLastVoter = errors.New("it is the last voter")
	// ErrNotSent: no voter could be asked.
	ErrNotSent = errors.New("it could not be sent")
	// ErrSameSecond: the newcomer got the ID of a member that was removed within the
	// same second, and that ID can never be used again (internal/notes/etcd.md#member-ids).
	ErrSameSecond = errors.New("etcd gave the new member the same ID as the member that was just removed")
)

// RejectedError is a change that was not made, and why.
type RejectedError struct {
	Op      string // what was asked, such as "promote"
	Subject string // the member's ID, or the peer URL of a newcomer
	// Err is one of the reasons above, or etcd's own (package rpctypes).
	Err error
	// Detail adds names and figures to our own reasons.
	Detail string
	// Retry is true if waiting may help. The caller can observe again and repeat the change.
	Retry bool
}

func (e *RejectedError) Error() string {
	s := fmt.Sprintf("etcd: %s %s: %v", e.Op, e.Subject, e.Err)
	if e.Detail != "" {
		s += ": " + e.Detail
	}
	return s
}

// Unwrap returns ErrRejected and the reason, so that errors.Is matches both.
func (e *RejectedError) Unwrap() []error { return []error{ErrRejected, e.Err} }

// errForLearners has no name of its own in rpctypes.
var errForLearners = rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner)

// rejections are etcd's answers that come before a change enters its log, or
// instead of applying it (etcdserver/server.go and membership/cluster.go of
// 3.7). The value is whether waiting may help. Anything else, "request
// timed out" and "leader changed" among them, may come after the change was
// proposed.
var rejections = map[error]bool{
	rpctypes.ErrMemberExist:            false,
	rpctypes.ErrPeerURLExist:           false,
	rpctypes.ErrMemberBadURLs:          false,
	rpctypes.ErrMemberNotFound:         false,
	rpctypes.ErrMemberNotLearner:       false,
	rpctypes.ErrMemberNotEnoughStarted: true,
	rpctypes.ErrMemberLearnerNotReady:  true, // it catches up
	rpctypes.ErrTooManyLearners:        false,
	rpctypes.ErrUnhealthy:              true, // also right after another change (internal/notes/etcd.md#new-connections)
	rpctypes.ErrNotLeader:              true, // leadership moved since we looked
	rpctypes.ErrBadLeaderTransferee:    false,
	errForLearners:                     false,
	rpctypes.ErrCorrupt:                false,
	rpctypes.ErrPermissionDenied:       false,
	rpctypes.ErrUserEmpty:              false,
	rpctypes.ErrInvalidAuthToken:       false,
}

// classifyChangeError turns the CallError of a change into a RejectedError if etcd certainly changed
// nothing, and otherwise into control.ErrUnknown. Other errors and nil pass through.
func classifyChangeError(op, subject string, err error) error {
	var call *CallError
	if err == nil || !errors.As(err, &call) {
		return err
	}
	if !call.Accepted {
		return &RejectedError{Op: op, Subject: subject, Err: ErrNotSent, Detail: call.Error(), Retry: true}
	}
	for reason, retry := range rejections {
		if errors.Is(call.Err, reason) {
			return &RejectedError{Op: op, Subject: subject, Err: reason, Retry: retry}
		}
	}
	return fmt.Errorf("etcd: %s %s through %s: %w: %w", op, subject, call.Endpoint, control.ErrUnknown, call.Err)
}
