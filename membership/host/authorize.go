package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/k3s/additions"
	"suffrage/lease"
	"suffrage/membership"
)

// Fleet is what a Server reads for itself, because a host's key alone must not start or stop a server.
type Fleet interface {
	// Lease returns the Lease's record, as a quorum has it now.
	Lease(ctx context.Context) (lease.Record, error)
	// Members returns the peer URL of each member that a quorum of etcd lists, by its ID.
	Members(ctx context.Context) (map[string]string, error)
	// Addresses returns the address of each host on the host list.
	Addresses() ([]netip.Addr, error)
}

// authorizeOrder refuses an order that the Lease and the journal do not call for. It returns whether the Lease has
// confirmed the order's term. Only such a term is stored: a made-up one would block all later orders.
//
// Two orders need no confirmation, because they only protect the quorum. A member that etcd has removed may be
// fenced. And while the Lease cannot be read, a voter may be unfenced for the operation that fenced it.
func (s *Server) authorizeOrder(ctx context.Context, o Order) (confirmed bool, err error) {
	if s.options.Fleet == nil {
		return true, nil
	}
	record, leaseErr := s.options.Fleet.Lease(ctx)
	if leaseErr != nil {
		err = newRefusal(LeaseUnreadable, "%s cannot read the Lease (run there: %s): %w",
			s.options.Host, advice.Sudo("suffrage config check").There(), leaseErr)
	} else if uint64(record.Term) > o.Term {
		err = &codedError{Refused, StaleTerm, &LowerTermError{Seen: uint64(record.Term), Got: o.Term}}
	} else if why := checkLeaseRecord(record, o, envelopeOf(ctx).Sender, s.options.Host); why != nil {
		err = newRefusal(NotAuthorized, "%w; to see who may act, run %s", why, advice.Sudo("suffrage status"))
	}
	switch {
	case err == nil:
		return true, nil
	case o.Verb == membership.Fence && s.isMemberRemoved(ctx):
		return false, nil
	case o.Verb == membership.Unfence && leaseErr != nil && s.isVoterFencedBy(o.Operation):
		return false, nil
	}
	return false, err
}

// CheckHolder returns an error unless the sender of an order to self holds the Lease with this term.
func CheckHolder(r lease.Record, term uint64, sender, self string) error {
	switch {
	case r.Holder.Host == "":
		return fmt.Errorf("%s sent it, but nobody holds the Lease (if you changed lease_store, restart the agent of %s)", sender, self)
	case r.Holder.Host != sender || uint64(r.Term) != term:
		return fmt.Errorf("%s sent it with term %d, but %s holds the Lease with term %d", sender, term, r.Holder.Host, r.Term)
	}
	return nil
}

// checkLeaseRecord says why the Lease's record does not call for an order from sender to self, or returns nil.
func checkLeaseRecord(r lease.Record, o Order, sender, self string) error {
	if err := CheckHolder(r, o.Term, sender, self); err != nil {
		return err
	}
	if o.Verb == membership.SaveSnapshot { // a rollout orders one too
		return nil
	}
	op, err := decodeOpenOperation(r)
	switch {
	case err != nil:
		return err
	case o.Verb == membership.Restart && op != nil:
		return fmt.Errorf("no voter restarts while operation %s is open", op.ID)
	case o.Verb == membership.Restart: // maintenance has no journal
		return nil
	case op == nil || op.ID != o.Operation:
		return fmt.Errorf("the journal has no operation %s", o.Operation)
	case !slices.Contains(allowedReceivers(*op, o.Verb), self):
		return fmt.Errorf("operation %s (%s) does not call for %s on %s", op.ID, op.Title(), o.Verb, self)
	}
	return nil
}

// decodeOpenOperation returns the operation in the Lease's journal, or nil. It ignores the fields of newer
// controllers.
func decodeOpenOperation(r lease.Record) (op *membership.Operation, err error) {
	if len(r.Journal) == 0 {
		return nil, nil
	}
	if err := json.Unmarshal(r.Journal, &op); err != nil {
		return nil, fmt.Errorf("the journal in the Lease is unreadable: %w", err)
	}
	return op, nil
}

// allowedReceivers returns the hosts to which an operation may give an order with this verb.
func allowedReceivers(op membership.Operation, v membership.Verb) []string {
	switch v {
	case membership.StartMember:
		if op.TurnedBack == "" {
			return []string{op.In}
		}
	case membership.StoreSwap:
		return []string{op.Out}
	case membership.Fence, membership.Retire:
		return []string{op.Out, op.In}
	case membership.Regrade:
		if op.TurnedBack != "" {
			return op.About()
		}
		return []string{op.Out, op.Regrade}
	case membership.Unfence:
		return op.About()
	}
	return nil
}

// isMemberRemoved reports whether a quorum of etcd says that the member of this host's datastore is gone.
func (s *Server) isMemberRemoved(ctx context.Context) bool {
	if s.options.Member == nil {
		return false
	}
	id, err := s.options.Member(s.options.Datastore)
	if err != nil || id == "" {
		return false
	}
	members, err := s.options.Fleet.Members(ctx)
	_, listed := members[id]
	return err == nil && !listed
}

// isVoterFencedBy reports whether this operation fenced the host, and the host is still a voter with its data.
// It is false for a retired host, and for one that knows that its member was removed. Without its fence, K3s
// would join again there.
func (s *Server) isVoterFencedBy(operation string) bool {
	var f fenceRecord
	_, fenceErr := s.files.ReadJSON(fenceFile, &f)
	r, roleErr := s.readRole()
	return errors.Join(fenceErr, roleErr) == nil && f.Operation == operation && r.Role == Voter && s.hasOwnData()
}

// hasOwnData reports whether the server would start as the member that it was.
func (s *Server) hasOwnData() bool {
	return mayHaveWAL(s.options.Datastore) && !datafence.HasTombstone(s.options.Datastore)
}

// filterListedPeers returns the order's peers that are at addresses on the host list. So no order can send a server,
// and K3s's token, to a stranger. K3s joins at any one of its peers, but etcd needs them all.
func (s *Server) filterListedPeers(o Order) (map[string]string, error) {
	if s.options.Fleet == nil || len(o.Peers) == 0 {
		return o.Peers, nil
	}
	listed, err := s.options.Fleet.Addresses()
	if err != nil {
		return nil, err
	}
	peers := maps.Clone(o.Peers)
	for _, name := range slices.Sorted(maps.Keys(o.Peers)) {
		at, err := netip.ParseAddr(additions.HostOf(o.Peers[name]))
		switch {
		case name == s.options.Host: // startMember compares it with this host's settings
		case err == nil && slices.Contains(listed, at.Unmap()):
		case s.options.K3s != nil:
			delete(peers, name)
		default:
			return nil, newRefusal(NotAuthorized, "the host list of %s has no host at %s, the peer URL of %s; compare it %s",
				s.options.Host, o.Peers[name], name, advice.Sudo("suffrage host list"))
		}
	}
	return peers, nil
}

// Envelope is what the agent knows about an order that it has received.
type Envelope struct {
	// Sender is the host whose key sent the order.
	Sender string
	// Expired reports whether the order's deadline has passed. That does not end the order's context: a stop
	// or a start that has begun must finish. A context's own deadline would also stand still while the machine
	// sleeps.
	Expired func() bool
	// Left is the time until that deadline. It may be nil.
	Left func() time.Duration
}

type envelopeKey struct{}

// WithEnvelope returns a context that carries an order's sender and deadline.
func WithEnvelope(ctx context.Context, e Envelope) context.Context {
	return context.WithValue(ctx, envelopeKey{}, e)
}

// envelopeOf returns the sender and deadline of the context's order, or a zero Envelope.
func envelopeOf(ctx context.Context) Envelope {
	e, _ := ctx.Value(envelopeKey{}).(Envelope)
	return e
}

// TimeLeft returns the time until the deadline of the context's order, if it has one.
func TimeLeft(ctx context.Context) (left time.Duration, known bool) {
	if e := envelopeOf(ctx); e.Left != nil {
		return e.Left(), true
	}
	return 0, false
}

var errDeadline = errors.New("its deadline has passed, because this host or its network was too slow; its sender decides again")

// checkDeadline returns an error if the order's deadline has passed. Call it right before each change, because the sender
// expects none after the deadline. outcome is Refused if the order has changed nothing so far, and otherwise Failed.
func checkDeadline(ctx context.Context, outcome Outcome) error {
	if expired := envelopeOf(ctx).Expired; expired != nil && expired() {
		return &codedError{outcome, LateOrder, errDeadline}
	}
	return nil
}

const termFile = "term.json"

// termRecord is the content of termFile: the highest term that this host has seen.
type termRecord struct {
	Term uint64 `json:"term"`
}

// LowerTermError refuses an order from a controller that has lost the Lease. It also occurs after the cluster
// was created anew, because terms follow etcd's revision and begin low again. Only the owner can tell the two
// cases apart.
type LowerTermError struct{ Seen, Got uint64 }

func (e *LowerTermError) Error() string {
	return fmt.Sprintf("the order has term %d, but this host has seen term %d, so another controller holds the lease now; if the cluster was created anew, stop the controllers of the old one, then remove term.json under data on this host", e.Got, e.Seen)
}

// acceptTerm refuses a term below the highest one seen. It stores a higher one before the order has any effect,
// but only if the Lease has confirmed it.
func (s *Server) acceptTerm(got uint64, confirmed bool) error {
	var t termRecord
	if _, err := s.files.ReadJSON(termFile, &t); err != nil {
		return err
	}
	switch {
	case got < t.Term:
		return &codedError{Refused, StaleTerm, &LowerTermError{Seen: t.Term, Got: got}}
	case got == t.Term, !confirmed:
		return nil
	}
	return s.files.WriteJSON(termFile, termRecord{got})
}
