package admission

import (
	"context"
	"net/http"
	"slices"

	"suffrage/internal/base/identity"
)

// Leave answers POST /v1/leave: the host that connects takes itself off the list. A host that is not on it
// learns nothing.
func (s *Server) Leave(w http.ResponseWriter, req *http.Request) {
	s.serveHostRequest(w, req, s.handleLeave)
}

// handleLeave removes the host with the request's key from the fleet. An unknown host gets the same empty
// answer.
func (s *Server) handleLeave(ctx context.Context, r Request, h identity.RosterHost) (*Answer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.list.Hosts, func(o identity.RosterHost) bool { return o.Fingerprint == h.Fingerprint })
	if i < 0 {
		return &Answer{}, nil
	}
	if err := s.removeFromFleet(ctx, s.list.Hosts[i].Name, r.Founded); err != nil {
		return nil, newRefused(Failed, "%v", err)
	}
	return &Answer{}, nil
}

// removeFromFleet signs a list without the host, and revokes its codes and its Kubernetes token. That list
// says that the CA must be replaced, until checkRevocations finds that a revocation is enough. The caller
// holds mu.
func (s *Server) removeFromFleet(ctx context.Context, name string, founded bool) error {
	var removed identity.RosterHost
	err := s.editAndSign(ctx, func(l *identity.List) (bool, error) {
		removed, _ = l.Roster().ByName(name)
		if err := removeHost(l, name, founded); err != nil {
			return false, err
		}
		s.noteRemovedHost(l, removed)
		s.addCopies(ctx, l)
		// The codes end first. If the list were stored and the rest interrupted, the host could join again.
		s.store.Revoke(removed.Fingerprint)
		s.store.CancelBy(name)
		return true, s.saveStore()
	})
	if err != nil {
		return err
	}
	s.log.Info("a host was removed from the fleet", "host", name)
	if s.kubernetes != nil {
		if err := s.kubernetes.Revoke(ctx, TokenID(removed.Fingerprint)); err != nil {
			s.log.Warn("the host's Kubernetes token is not revoked yet", "host", name, "err", err)
		}
	}
	return nil
}

// Leave asks the CA to remove this host from the list. founded means that the fleet's first cluster exists.
func (n Newcomer) Leave(ctx context.Context, fleet identity.Source, founded bool) error {
	n.founded = founded
	_, err := n.sendRequest(ctx, "/v1/leave", "", fleet.Signs)
	return err
}
