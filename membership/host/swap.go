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

// FinishSwap completes a stored swap that has ended without this host. If its member was removed, the host retires
// itself. If the member stays, the host forgets the swap. Without a stored swap it only puts back a
// missing fence in K3s's data directory.
func (s *Server) FinishSwap(ctx context.Context) (retired bool, err error) {
	var swap storedSwap
	if stored, err := s.files.ReadJSON(swapFile, &swap); err != nil || s.options.Fleet == nil {
		return false, err
	} else if !stored {
		return false, s.restoreDataFence(ctx)
	}
	if ended, err := s.hasOperationEnded(ctx, swap.Operation); err != nil || !ended {
		return false, err
	}
	// Only a list from after the end shows whether the member stays.
	members, err := s.options.Fleet.Members(ctx)
	if err != nil {
		return false, err
	}
	if !s.mu.TryLock() {
		return false, nil // an order comes first
	}
	defer s.mu.Unlock()
	var now storedSwap
	if _, err := s.files.ReadJSON(swapFile, &now); err != nil || now.Operation != swap.Operation {
		return false, err
	}
	isSame, err := s.isStillMember(swap.Member)
	if err != nil {
		return false, err
	}
	if _, listed := members[swap.Member]; listed || !isSame {
		return false, s.files.Remove(swapFile)
	}
	o := Order{Verb: membership.Retire, Operation: swap.Operation, Member: swap.Member}
	if s.options.K3s != nil { // K3s's agent needs a server
		if o.Peers, err = s.filterListedPeers(Order{Peers: members}); err != nil {
			return false, err
		}
	}
	err = s.retireMember(ctx, o)
	return err == nil, err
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
