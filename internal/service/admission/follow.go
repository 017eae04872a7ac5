package admission

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
)

// followEvery is how often the CA checks who votes. It is short, because a laptop may be closed soon after its swap.
const followEvery = 10 * time.Second

// keepFollowingVotes calls releaseFirstVoters and followVotes every followEvery, until the context ends. So
// the CA and its copies move to the voters.
func (s *Server) keepFollowingVotes(ctx context.Context) {
	for failing := false; ; {
		err := errors.Join(s.releaseFirstVoters(ctx), s.followVotes(ctx))
		if err != nil && !failing && ctx.Err() == nil { // without a quorum it fails every time
			s.log.Warn("the CA cannot follow the votes; it tries again", "err", err)
		}
		failing = err != nil
		if !poll.Sleep(ctx, followEvery) {
			return
		}
	}
}

// followVotes gives the copies of former voters to voters. If this host has lost its vote, it names a successor, which
// then takes the CA over. Until then this CA works on, so nothing is lost if the successor fails.
func (s *Server) followVotes(ctx context.Context) error {
	s.mu.Lock()
	l, authority := s.list, s.authority
	s.mu.Unlock()
	if !shouldFollowVotes(l) {
		return nil
	}
	call, cancel := rtt.WithTimeout(ctx, registerTimeout, registerTrips)
	defer cancel()
	voters, err := s.newRegister(authority, l).Voters(call) // without the lock, which joins and renewals need
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	edit := func(l *identity.List) (bool, error) {
		mayMove := !s.store.expectsHost(l.Hosts, time.Now())
		return shouldFollowVotes(l) && placeCopies(l, voters, s.withdrawn, mayMove), nil
	}
	if due, _ := edit(new(*s.list)); !due && s.list.Successor() == "" { // with a successor, editAndSign notices its takeover
		return nil
	}
	return s.editAndSign(ctx, edit)
}

// postponeMove withdraws the successor, whose takeover would end a new invitation or confirmation. It fails if the
// takeover was faster. followVotes names it again when no host is expected.
func (s *Server) postponeMove(ctx context.Context) error {
	if !successorAddress(s.list).IsValid() {
		return nil
	}
	s.withdrawn = s.list.Successor()
	return s.editAndSign(ctx, func(l *identity.List) (bool, error) {
		l.Copies = new(*l.Copies)
		l.Copies.Successor = ""
		return true, nil
	})
}

// successorAddress is where the CA will listen after its move. It is zero if no move is due.
func successorAddress(l *identity.List) netip.AddrPort {
	successor, named := l.Roster().ByName(l.Successor())
	if !named || successor.Name == l.Signer().Name {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(successor.Address, l.Authority.Port())
}

// shouldFollowVotes reports whether the CA and its copies move to the voters by themselves. They do not if
// the owner has chosen the holders or none, before the first cluster exists, or while the CA is being
// replaced.
func shouldFollowVotes(l *identity.List) bool {
	return l.Copies != nil && !l.Copies.Chosen && !l.Founding() && !l.Replacing()
}

// placeCopies moves the copies in a list from former voters to voters. If the CA's host has no vote, it
// names a voter as the successor, preferred if possible. It waits while the number of voters is even or
// below three. A takeover ends invitations and confirmations, so mayMove is false while a host is expected,
// and then there is no successor.
func placeCopies(l *identity.List, voters []string, preferred string, mayMove bool) (changed bool) {
	signer, holders, successor := l.Signer().Name, l.Holders(), l.Successor()
	votes := func(host string) bool { return slices.Contains(voters, host) }
	if successor == signer || votes(signer) || !votes(successor) || !mayMove {
		successor = ""
	}
	leaving := slices.DeleteFunc(slices.Clone(holders), votes)
	next := holders
	settled := len(voters) >= 3 && len(voters)%2 == 1 // during a swap the number is even
	if settled && (!votes(signer) || len(leaving) > 0) {
		staying := slices.DeleteFunc(slices.Clone(holders), func(host string) bool { return !votes(host) })
		fresh := slices.DeleteFunc(slices.Sorted(slices.Values(voters)), func(host string) bool {
			_, hasRoot := l.Roots[host]
			return !hasRoot || host == signer || slices.Contains(holders, host)
		})
		// A voter without a copy has come in last, so it is the least likely to be swapped out next.
		if able := slices.Concat(fresh, staying); !votes(signer) && successor == "" && mayMove && len(able) > 0 {
			successor = able[max(0, slices.Index(able, preferred))]
		}
		want := l.Copies.Want
		if successor != "" {
			want++ // its copy will be the CA
		}
		next = slices.Concat(staying, fresh, leaving) // a former voter keeps its copy while no voter can take it
		next = next[:min(len(next), max(want, len(staying)))]
		if successor != "" && !slices.Contains(next, successor) {
			next = append(next, successor)
		}
	}
	if successor == l.Successor() && slices.Equal(slices.Sorted(slices.Values(next)), holders) {
		return false
	}
	setHolders(l, next)
	l.Copies.Successor = successor
	return true
}

// RegrowRegister is a Register on an etcd whose voters the controller adds after a restore.
type RegrowRegister interface {
	// HasRegrow reports whether etcd has the controller's record of such a regrowth.
	HasRegrow(ctx context.Context) (bool, error)
}

// releaseFirstVoters makes standbys of the hosts that an older version's restore listed as first voters. Their
// members wait for each other, perhaps for ever, and meanwhile refuse the controller's orders.
func (s *Server) releaseFirstVoters(ctx context.Context) error {
	s.mu.Lock()
	l, authority := s.list, s.authority
	s.mu.Unlock()
	if s.newRegister == nil || l.Voters <= 1 {
		return nil
	}
	register, ok := s.newRegister(authority, l).(RegrowRegister)
	if !ok {
		return nil
	}
	call, cancel := rtt.WithTimeout(ctx, registerTimeout, registerTrips)
	defer cancel()
	if has, err := register.HasRegrow(call); err != nil || !has {
		return nil // a new fleet has no etcd until its first voters have joined
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.editAndSign(ctx, func(l *identity.List) (bool, error) {
		if l.Voters <= 1 || len(l.First) == 0 {
			return false, nil
		}
		l.Voters, l.First = 1, l.First[:1:1]
		return true, nil
	})
}
