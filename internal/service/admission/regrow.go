package admission

import (
	"context"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
)

// RegrowRegister is a Register on an etcd whose voters the controller adds after a restore.
type RegrowRegister interface {
	// HasRegrow reports whether the controller has taken that over.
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
