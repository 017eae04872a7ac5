package admission

import (
	"context"
	"errors"
	"net/http"

	"suffrage/internal/base/identity"
)

// Renew answers POST /v1/renew with a new certificate, from a host that is on the list with this name, address
// and key.
func (s *Server) Renew(w http.ResponseWriter, req *http.Request) {
	s.serveHostRequest(w, req, s.handleRenew)
}

// IsListed asks the fleet that made the code whether it lists this host with its name, address and key. The
// code is not sent, and the list does not change.
func (n Newcomer) IsListed(ctx context.Context, c Code) (bool, error) {
	_, err := n.sendRequest(ctx, "/v1/renew", "", c.MatchesFleet)
	if r, ok := errors.AsType[*Refused](err); ok && r.Reason == NotListed {
		return false, nil
	}
	return err == nil, err
}

func (s *Server) handleRenew(ctx context.Context, r Request, h identity.RosterHost) (*Answer, error) {
	s.mu.Lock()
	authority, list := s.authority, s.list
	s.mu.Unlock()
	certificate, err := authority.Sign([]byte(r.Certificate), list.Roster(), s.validity)
	if _, ok := errors.AsType[*identity.RequestRefusedError](err); ok { // which would tell a stranger about the list
		return nil, newRefused(NotListed, "the authority's list of hosts does not have this host with this name, address and key")
	}
	if err != nil {
		return nil, err
	}
	_, hasRoot := list.Roots[h.Name]
	kubeconfig, err := s.issueKubeconfig(ctx, h, hasRoot)
	if err != nil {
		return nil, err
	}
	s.log.Info("signed a new certificate", "host", h.Name)
	return &Answer{Certificate: string(certificate), Kubeconfig: kubeconfig}, nil
}
