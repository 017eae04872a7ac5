package host

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/membership"
)

const swapFile = "swap.json"

// storedSwap is the swap that takes this host's vote. While the file exists, the host may be removed without a
// fence, for instance in its sleep. So no server may start here but that of the present member.
type storedSwap struct {
	Operation string    `json:"operation"`
	Member    string    `json:"member"`
	At        time.Time `json:"at"`
}

// CheckStoredSwap returns an error if the host has stored a swap that takes its vote, or may have. Call it
// before a server starts without a datastore, or with that of a removed member. Such a server would join again,
// or found a cluster.
func CheckStoredSwap(data string) error {
	path := durable.Folder{Path: data}.PathOf(swapFile)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return advice.Errorf("a swap takes this host's vote (%s), so it does not start as a new member\n"+
		"  → suffrage-agent makes it a standby once the swap has ended: %s", path, advice.Run("suffrage operations"))
}

// storeSwap records on disk that a swap takes this host's vote. It refuses unless every start of the server will
// check that record.
func (s *Server) storeSwap(ctx context.Context, o Order) error {
	if o.Member == "" || !s.isStartGuarded(ctx, 0) {
		return newRefusal(membership.FenceNotProven, "a start of the server on %s does not check for a swap: run there: %s",
			s.options.Host, advice.Sudo("suffrage standby prepare").There())
	}
	return s.files.WriteJSON(swapFile, storedSwap{o.Operation, o.Member, time.Now().UTC()})
}

// startCheckCache is the newest answer of Options.ChecksStarts.
type startCheckCache struct {
	mu     sync.Mutex
	at     time.Time
	checks bool
}

// startCheckAge is how old that answer may be in a report. It changes only with the unit's files.
const startCheckAge = time.Minute

// isStartGuarded reports whether a stored swap would keep the server from joining again. It reuses an answer
// that is younger than maxAge. Without etcd's log in the datastore, K3s takes every start for a join, and
// FinishSwap cannot read the member's ID.
func (s *Server) isStartGuarded(ctx context.Context, maxAge time.Duration) bool {
	c := &s.startCheck
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.options.ChecksStarts != nil && time.Since(c.at) >= maxAge {
		c.checks, c.at = s.options.ChecksStarts(ctx), time.Now()
	}
	return c.checks && (s.options.K3s == nil || mayHaveWAL(s.options.Datastore))
}

// FinishSwap completes a removal that has ended without this host: a stored swap, or with K3s any that its etcd
// has noticed. If its member was removed, the host retires itself. If the member stays, the host forgets the swap.
// Otherwise it only puts back a missing fence in K3s's data directory.
func (s *Server) FinishSwap(ctx context.Context) (retired bool, err error) {
	var stored storedSwap
	if _, err := s.files.ReadJSON(swapFile, &stored); err != nil || s.options.Fleet == nil {
		return false, err
	}
	swap, err := s.findEndedRemoval(ctx, stored)
	if err != nil {
		return false, err
	}
	if swap == nil {
		return false, s.restoreDataFence(ctx)
	}

	// Only a list from after the end shows whether the member stays.
	members, err := s.options.Fleet.Members(ctx)
	if err != nil {
		return false, err
	}
	_, isListed := members[swap.Member]
	if k := s.options.K3s; !isListed && k != nil && k.ConfirmListed != nil {
		if err := k.ConfirmListed(ctx); err != nil {
			return false, err
		}
	}

	if !s.mu.TryLock() {
		return false, nil // an order comes first
	}
	defer s.mu.Unlock()
	var now storedSwap
	if _, err := s.files.ReadJSON(swapFile, &now); err != nil || now.Operation != stored.Operation {
		return false, err
	}
	isStored := swap.Operation == stored.Operation
	if !isStored && !mayHaveWAL(s.options.Datastore) { // an order has retired the host meanwhile
		return false, nil
	}
	isSame, err := s.isStillMember(swap.Member)
	if err != nil {
		return false, err
	}
	if isListed || !isSame {
		if !isStored { // a restore can reuse the ID of a removed member, whose next swap may be stored now
			return false, nil
		}
		return false, s.files.Remove(swapFile)
	}
	err = s.retireUnordered(ctx, *swap, members)
	return err == nil, err
}

// findEndedRemoval returns the ended operation that was to take this host's vote, or nil. stored may be zero.
func (s *Server) findEndedRemoval(ctx context.Context, stored storedSwap) (*storedSwap, error) {
	if k := s.options.K3s; k != nil && k.FindRemoval != nil && s.mayBeRemoved(ctx) {
		switch op, err := k.FindRemoval(ctx); {
		case err != nil && stored.Operation == "" && datafence.HasTombstone(s.options.Datastore): // otherwise K3s may just be starting
			return nil, err
		case op != nil && !op.Open():
			return &storedSwap{op.ID, op.OutMember, time.Now().UTC()}, nil
		}
	}

	if stored.Operation == "" {
		return nil, nil
	}
	if ended, err := s.hasOperationEnded(ctx, stored.Operation); err != nil || !ended {
		return nil, err
	}
	return &stored, nil
}

// mayBeRemoved reports whether K3s has left a tombstone, or runs without its etcd. K3s writes the tombstone only if it reads
// etcd's error before etcd's own loop does (StartETCD in pkg/executor/embed/etcd).
func (s *Server) mayBeRemoved(ctx context.Context) bool {
	if datafence.HasTombstone(s.options.Datastore) {
		return true
	}
	if !mayHaveWAL(s.options.Datastore) || checkDatastoreUnused(s.options.Datastore) != nil {
		return false
	}
	unit, err := s.options.Unit.State(ctx)
	return err == nil && unit.Running
}

// retireUnordered retires the host after a removal. It stores that first, because the tombstone moves with the datastore, and
// the rest has to go on after a crash.
func (s *Server) retireUnordered(ctx context.Context, swap storedSwap, members map[string]string) (err error) {
	o := Order{Verb: membership.Retire, Operation: swap.Operation, Member: swap.Member}
	if s.options.K3s != nil { // K3s's agent needs a server
		if o.Peers, err = s.filterListedPeers(Order{Peers: members}); err != nil {
			return err
		}
	}
	if err := s.files.WriteJSON(swapFile, swap); err != nil {
		return err
	}
	return s.retireMember(ctx, o)
}

// hasOperationEnded reports whether the journal is without this operation. A Lease without a record says nothing: another
// program may have replaced it, and the controller then restores the journal.
func (s *Server) hasOperationEnded(ctx context.Context, operation string) (bool, error) {
	record, err := s.options.Fleet.Lease(ctx)
	if err != nil || record.Term == 0 {
		return false, err
	}
	op, err := decodeOpenOperation(record)
	return err == nil && (op == nil || op.ID != operation), err
}

// isStillMember reports whether the host's server is still that member. After a restore it may be another one.
// K3s's server without a datastore counts as that member, because it has yet to be retired. Suffrage's etcd
// without one has retired itself, or is joining anew.
func (s *Server) isStillMember(member string) (bool, error) {
	has, err := datafence.HasDatastore(s.options.Datastore)
	if err != nil || !has || s.options.Member == nil {
		return !has && s.options.K3s != nil, err
	}
	id, err := s.options.Member(s.options.Datastore)
	return id == member, err
}
