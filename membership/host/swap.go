package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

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

// CheckStoredSwap is for the start of a server that has no datastore, or that of a removed member. Such a server
// would join again, or found a cluster. So it returns an error if the host has stored a swap, or may have.
func CheckStoredSwap(data string) error {
	path := files{path: data}.file(swapFile)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fmt.Errorf("a swap takes this host's vote (%s), so it does not start as a new member\n"+
		"  → suffrage-agent makes it a standby once the swap has ended: suffrage operations", path)
}

// storeSwap stores the swap, if every start of the server will check it.
func (s *Server) storeSwap(ctx context.Context, o Order) error {
	if o.Member == "" || !s.checksStarts(ctx, 0) {
		return refusal(membership.FenceNotProven, "a start of the server on %s does not check for a swap: run there: sudo suffrage standby prepare", s.o.Host)
	}
	return s.files.write(swapFile, storedSwap{o.Operation, o.Member, time.Now().UTC()})
}

// startCheck is the newest answer of Options.ChecksStarts.
type startCheck struct {
	mu     sync.Mutex
	at     time.Time
	checks bool
}

// startCheckAge is how old that answer may be in a report. It changes only with the unit's files.
const startCheckAge = time.Minute

// checksStarts reports whether a stored swap would keep the server from joining again.
func (s *Server) checksStarts(ctx context.Context, maxAge time.Duration) bool {
	c := &s.startCheck
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.o.ChecksStarts != nil && time.Since(c.at) >= maxAge {
		c.checks, c.at = s.o.ChecksStarts(ctx), time.Now()
	}
	return c.checks
}

// FinishSwap completes a stored swap that has ended without this host. If its member was removed, the host retires
// itself. If the member stays, the host forgets the swap. Without a stored swap it only looks for the file.
func (s *Server) FinishSwap(ctx context.Context) (retired bool, err error) {
	var swap storedSwap
	if stored, err := s.files.read(swapFile, &swap); err != nil || !stored || s.o.Fleet == nil {
		return false, err
	}
	if ended, err := s.hasEnded(ctx, swap.Operation); err != nil || !ended {
		return false, err
	}
	// Only a list from after the end shows whether the member stays.
	members, err := s.o.Fleet.Members(ctx)
	if err != nil {
		return false, err
	}
	if !s.mu.TryLock() {
		return false, nil // an order comes first
	}
	defer s.mu.Unlock()
	var now storedSwap
	if _, err := s.files.read(swapFile, &now); err != nil || now.Operation != swap.Operation {
		return false, err
	}
	isSame, err := s.isStill(swap.Member)
	if err != nil {
		return false, err
	}
	if _, listed := members[swap.Member]; listed || !isSame {
		return false, s.files.remove(swapFile)
	}
	o := Order{Verb: membership.Retire, Operation: swap.Operation, Member: swap.Member}
	if s.o.K3s != nil { // K3s's agent needs a server
		if o.Peers, err = s.listedPeers(Order{Peers: members}); err != nil {
			return false, err
		}
	}
	err = s.retire(ctx, o)
	return err == nil, err
}

// hasEnded reports whether the journal is without this operation. A Lease without a record says nothing: another
// program may have replaced it, and the controller then restores the journal.
func (s *Server) hasEnded(ctx context.Context, operation string) (bool, error) {
	record, err := s.o.Fleet.Lease(ctx)
	if err != nil || record.Term == 0 {
		return false, err
	}
	op, err := openOperation(record)
	return err == nil && (op == nil || op.ID != operation), err
}

// isStill reports whether the host's server is still that member. After a restore it may be another one. Without
// a datastore K3s's server is what is left of it; a member of Suffrage has then retired itself, or joins anew.
func (s *Server) isStill(member string) (bool, error) {
	has, err := hasDatastore(s.o.Datastore)
	if err != nil || !has || s.o.Member == nil {
		return !has && s.o.K3s != nil, err
	}
	id, err := s.o.Member(s.o.Datastore)
	return id == member, err
}
