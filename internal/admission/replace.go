package admission

import (
	"context"
	"crypto/x509"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"suffrage/internal/durable"
	"suffrage/internal/identity"
)

// Replacement is how far the fleet is on its way to a new certificate authority (CA).
type Replacement struct {
	// Done: the old CA is removed.
	Done bool `json:"done"`
	// Restart are the hosts whose etcd must be restarted before it trusts the new CA.
	Restart []string `json:"restart,omitempty"`
	// Waits is what else is missing, a text for each host.
	Waits []string `json:"waits,omitempty"`
}

// replace goes as far towards a new authority as is possible now. Given again, it goes on. No host is shut out on the way:
//
//  1. All hosts get a ca.crt with both authorities. Etcd reads it when it starts.
//  2. Once all hosts and all their etcds trust the new authority, it signs in place of the old one, and all hosts
//     renew their certificates.
//  3. Once all etcds show a certificate of the new authority, the old one is taken out of ca.crt.
func (s *Server) replace(ctx context.Context, w OwnerRequest) (any, error) {
	dir := filepath.Join(s.dir, "next")
	next, err := identity.LoadAuthority(dir)
	if errors.Is(err, fs.ErrNotExist) {
		trusted, err := identity.LoadAuthorities(s.source.Authority)
		if err != nil {
			return nil, err
		}
		if len(trusted) > 1 {
			return s.forget(ctx, w, trusted)
		}
		if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil { // what an interruption left
			return nil, err
		}
		next, err = identity.NewAuthority(dir)
		if err != nil {
			return nil, err
		}
	} else if err != nil {
		return nil, err
	}
	if err := s.trust(ctx, s.authority.Certificate(), next.Certificate()); err != nil {
		return nil, err
	}
	if r := s.missing(ctx, w, next, false); len(r.Restart)+len(r.Waits) > 0 {
		return r, nil
	}
	// From here on the new one signs. The old one's key is of no more use.
	if err := os.Rename(filepath.Join(dir, "ca.key"), filepath.Join(s.dir, "ca.key")); err != nil {
		return nil, err
	}
	s.log.Info("a new authority signs", "key", next.Key().Fingerprint())
	old := s.authority.Certificate()
	s.become(next)
	return s.forget(ctx, w, []*x509.Certificate{next.Certificate(), old})
}

// forget takes the old authority out once no etcd shows a certificate of it.
func (s *Server) forget(ctx context.Context, w OwnerRequest, trusted []*x509.Certificate) (any, error) {
	own := s.authority.Certificate()
	old := slices.DeleteFunc(trusted, own.Equal)
	if err := s.trust(ctx, append([]*x509.Certificate{own}, old...)...); err != nil {
		return nil, err
	}
	if r := s.missing(ctx, w, s.authority, true); len(r.Restart)+len(r.Waits) > 0 {
		return r, nil
	}
	return Replacement{Done: true}, s.trust(ctx, own)
}

// trust has all hosts trust these authorities. They want certificates of the first one.
func (s *Server) trust(ctx context.Context, all ...*x509.Certificate) error {
	ca := identity.EncodeCertificates(all...)
	if string(s.ca) != string(ca) {
		if err := durable.WriteFile(s.source.Authority, ca, 0o644); err != nil {
			return err
		}
		s.ca = ca
	}
	return s.sign(ctx, func(l *identity.List) (bool, error) {
		changed := l.CA != string(ca) || !s.authority.Signed(l)
		l.CA = string(ca)
		return changed, nil
	})
}

// missing asks all hosts and their etcds whether they trust an authority, and whether they show a certificate of it.
func (s *Server) missing(ctx context.Context, w OwnerRequest, by *identity.Authority, shown bool) Replacement {
	agents, list := s.agentsOf(by.Key()), s.list
	found := make(chan Replacement, len(list.Hosts))
	each(ctx, list, func(ctx context.Context, name string) {
		h, _ := list.Roster().ByName(name)
		if _, err := agents.List(ctx, name, list.Number); err != nil {
			found <- Replacement{Waits: []string{name + ": its agent does not answer the new authority yet; journalctl -u suffrage-agent there may say why"}}
			return
		}
		if s.kubernetes != nil {
			return // K3s's etcd has authorities of its own
		}
		at, known := w.Etcd[name]
		if !known {
			at = netip.AddrPortFrom(h.Address, etcdPort)
		}
		switch v := s.voterOf(ctx, name, at, by); {
		case v.err != nil:
			found <- Replacement{Waits: []string{name + ": its etcd does not answer: " + v.err.Error()}}
		case v.runs && !v.trusts:
			found <- Replacement{Restart: []string{name}}
		case v.runs && shown && !v.shows:
			found <- Replacement{Waits: []string{name + ": it has not renewed its certificate yet"}}
		}
	})
	close(found)
	var r Replacement
	for f := range found {
		r.Restart, r.Waits = append(r.Restart, f.Restart...), append(r.Waits, f.Waits...)
	}
	slices.Sort(r.Restart)
	slices.Sort(r.Waits)
	return r
}
