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
// says that the CA must be replaced, until reconcileRevocations finds that a revocation is enough. The caller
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
		return true, s.revokeCodes(removed)
	})
	if err != nil {
		return err
	}
	s.log.Info("a host was removed from the fleet", "subject", name)
	s.revokeToken(ctx, removed)
	return nil
}

// revokeCodes ends the codes that a removed host has used or made. Call it before the list is stored. Otherwise the host
// could join again after an interruption.
func (s *Server) revokeCodes(removed identity.RosterHost) error {
	s.store.Revoke(removed.Fingerprint)
	s.store.CancelBy(removed.Name)
	return s.saveStore()
}

// revokeToken ends a removed host's Kubernetes token. It only logs a failure, because the list still asks for a
// revocation or a new CA.
func (s *Server) revokeToken(ctx context.Context, removed identity.RosterHost) {
	if s.kubernetes == nil {
		return
	}
	if err := s.kubernetes.Revoke(ctx, TokenID(removed.Fingerprint)); err != nil {
		s.log.Warn("the host's Kubernetes token is not revoked yet", "subject", removed.Name, "err", err)
	}
}

// Leave asks the CA to remove this host from the list. founded means that the fleet's first cluster exists.
func (n Newcomer) Leave(ctx context.Context, fleet identity.Source, founded bool) error {
	n.founded = founded
	_, err := n.sendRequest(ctx, "/v1/leave", "", fleet.Signs)
	return err
}
