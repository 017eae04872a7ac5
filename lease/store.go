package lease

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Name is the name of the Lease. There is only one: with a lock for each kind of change, two changes
// could run at once.
const Name = "fleet-regrade"

// Version is one state of the record in a store: etcd's mod revision, or Kubernetes'
// resourceVersion. Each write makes a new one. It is empty if there is no record.
type Version string

// Seen is what a store has at one moment.
type Seen struct {
	// Record is zero and Version is empty if there is no record.
	Record  Record
	Version Version
	// Floor is at least as high as every Term written so far, and each write raises it: it is
	// etcd's revision. With it, Terms go on growing after somebody deleted the record or wrote
	// a lower Term into it. It does not help after a restore that set the store's revisions
	// back.
	Floor Term
	// Foreign is set if the last holder was another program. Only a Kubernetes Lease is shared.
	Foreign *Foreign
}

// Foreign is a Kubernetes Lease as another program left it. That program may have removed the
// record, or taken the Lease from the record's holder.
type Foreign struct {
	// Holder is its holderIdentity. It is empty if the program has released the Lease.
	Holder string
	// Duration is how long a silent holder keeps the Lease. Zero means until it releases it.
	Duration time.Duration
	// Unchanged is how long this process has seen the Version. A store that lives longer than one
	// Run shortens the wait with it.
	Unchanged time.Duration
}

// Current returns the record. Its holder is zero if another program has taken the Lease from it.
func (s Seen) Current() Record {
	if s.Foreign != nil {
		s.Record.Holder = Holder{}
	}
	return s.Record
}

// foreignHolder returns the other program that holds the Lease, or "".
func (s Seen) foreignHolder() string {
	if s.Foreign == nil {
		return ""
	}
	return s.Foreign.Holder
}

// Store keeps the record. Both calls return when their context ends.
type Store interface {
	// Get reads what is stored at some moment during the call, never an older state. The error
	// is ErrUnreadable if there is something that no Lease wrote.
	Get(ctx context.Context) (Seen, error)
	// Put writes r if the stored version is still old, and gives the new version. The error is
	// ErrConflict if the version is not old, and ErrUnknown if r may have been written or may
	// still be. After any other error, r was not written and will not be.
	Put(ctx context.Context, r Record, old Version) (Version, error)
}

var (
	// ErrConflict means that somebody else has written the record since it was read. Nothing
	// was written.
	ErrConflict = errors.New("lease: somebody else wrote the record")
	// ErrUnknown means that the record may have been written or not. Read it again.
	ErrUnknown = errors.New("lease: it is unknown whether the record was written")
	// ErrUnreadable means that somebody edited the record, or that another version wrote it.
	// Only a person may replace it: it may hold the journal of an operation.
	ErrUnreadable = errors.New("lease: the record cannot be read")
	// ErrHeld is what errors.Is finds in a HeldError.
	ErrHeld = errors.New("lease: held by somebody else")
	// ErrLost is what errors.Is finds in a LostError.
	ErrLost = errors.New("lease: lost")
)

// HeldError tells that somebody else held the Lease until the wait ended.
type HeldError struct {
	Record Record
	Err    error // why the wait ended
	// Foreign is the holder if that is another program.
	Foreign string
}

func (e *HeldError) Error() string {
	if e.Foreign != "" {
		return fmt.Sprintf("lease: held by another program, %q: %v", e.Foreign, e.Err)
	}
	return fmt.Sprintf("lease: held by %s since %s for %q, term %d: %v", e.Record.Holder, e.Record.Since.Format(time.RFC3339), e.Record.Purpose, e.Record.Term, e.Err)
}

func (e *HeldError) Unwrap() []error { return []error{ErrHeld, e.Err} }

// LostError tells how a holder lost the Lease. The next holder has the journal and continues
// the operation.
type LostError struct {
	Holder Holder
	Term   Term
	Reason string
	// Found is the record that was in the store instead, or zero if there was none. It is nil
	// if the Lease was lost for another reason.
	Found *Record
}

func (e *LostError) Error() string {
	return fmt.Sprintf("lease: %s lost term %d: %s", e.Holder, e.Term, e.Reason)
}

func (e *LostError) Unwrap() error { return ErrLost }

// describeLoss explains how a holder lost the Lease, from the record that is stored in place of its own.
func describeLoss(mine Record, seen Seen) string {
	found := seen.Record
	switch h := found.Holder; {
	case seen.foreignHolder() != "":
		return fmt.Sprintf("another program took it: %q", seen.foreignHolder())
	case found.Term == 0:
		return "the record was deleted"
	case h == mine.Holder:
		return "somebody else changed the record"
	case h == Holder{}:
		return "somebody else released it"
	default:
		return fmt.Sprintf("%s holds it since %s for %q, term %d", h, found.Since.Format(time.RFC3339), found.Purpose, found.Term)
	}
}
