package admission

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
)

// Replacement is how far the fleet is on its way to a new certificate authority (CA).
type Replacement struct {
	// Done: the old CA is removed from ca.crt. Each etcd trusts it until its next restart.
	Done bool `json:"done"`
	// Restart are the hosts whose etcd must be restarted before it trusts the new CA, or only the new CA.
	Restart []string `json:"restart,omitempty"`
	// Waits is what else is missing, a text for each host.
	Waits []string `json:"waits,omitempty"`
}

// Blocked reports whether the next step has to wait for a host.
func (r Replacement) Blocked() bool { return len(r.Restart)+len(r.Waits) > 0 }

// nextFolder has the new CA until it signs.
const nextFolder = "next"

// nextDir returns the path of the folder that has the new CA until it signs.
func (s *Server) nextDir() string { return filepath.Join(s.dir, nextFolder) }

// handleReplace begins or continues a replacement of the CA, and goes as far as is possible now. The result
// names the hosts that it waits for. No host is shut out on the way:
//
//  1. All hosts get a ca.crt with both CAs. etcd reads it when it starts.
//  2. Once all hosts and their etcd trust the new CA, it signs in place of the old one,
//     and all hosts renew their certificates (switchToNextCA).
//  3. Once every etcd shows a certificate of the new CA, the old one leaves ca.crt (dropOldCA).
//  4. Once no etcd trusts the old CA, the list drops it from Retiring (finishReplacement).
func (s *Server) handleReplace(ctx context.Context, cmd OwnerRequest) (any, error) {
	r, begun, err := s.advanceCAReplacement(ctx, cmd)
	if err != nil || r.Blocked() {
		return r, err
	}
	if len(s.list.Retiring) == 0 && (begun || cmd.Continue) { // a host may have been removed meanwhile
		return Replacement{Done: true}, nil
	}
	if err := errors.Join(os.RemoveAll(s.nextDir()), os.MkdirAll(s.nextDir(), 0o700)); err != nil { // what an interruption left
		return nil, err
	}
	if _, err := identity.NewAuthority(s.nextDir()); err != nil {
		return nil, err
	}
	r, _, err = s.advanceCAReplacement(ctx, cmd)
	return r, err
}

// continueReplacement takes those steps of a replacement that have become possible without a command: after
// a Reset, and after the owner restarted etcd by hand. It does nothing while the old CA still signs.
func (s *Server) continueReplacement(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.ContainsFunc(s.list.Retiring, s.isFormerCA) {
		return
	}
	if _, _, err := s.advanceCAReplacement(ctx, OwnerRequest{}); err != nil {
		s.log.Debug("the replacement of the CA waits", "err", err)
	}
}

// isFormerCA reports whether the CA that must be replaced is another one than the CA that signs now.
func (s *Server) isFormerCA(r identity.Retiring) bool { return r.CA != s.authority.Key().Fingerprint() }

// isPreferredCA reports whether this CA is the first in ca.crt, so that hosts want its certificates. After
// a Reset it is not yet.
func (s *Server) isPreferredCA() bool {
	trusted, err := identity.LoadAuthorities(s.source.Authority)
	return err == nil && trusted[0].Equal(s.authority.Certificate())
}

// advanceCAReplacement finds out from the CA's folder and the host list how far the replacement of the CA is. It takes all
// steps that are possible now. begun is false if no replacement is under way.
func (s *Server) advanceCAReplacement(ctx context.Context, cmd OwnerRequest) (r Replacement, begun bool, err error) {
	trusted, err := identity.LoadAuthorities(s.source.Authority)
	if err != nil {
		return r, false, err
	}
	next, err := identity.LoadAuthority(s.nextDir())
	switch {
	case err == nil:
		r, err = s.switchToNextCA(ctx, cmd, next, []*x509.Certificate{s.authority.Certificate(), next.Certificate()})
	case !errors.Is(err, fs.ErrNotExist):
		return r, false, err
	case !s.isPreferredCA():
		r, err = s.switchToNextCA(ctx, cmd, s.authority, trusted)
	case len(trusted) > 1:
		r, err = s.dropOldCA(ctx, cmd, trusted)
	case slices.ContainsFunc(s.list.Retiring, s.isFormerCA):
		r, err = s.finishReplacement(ctx, cmd)
	default:
		return r, false, nil
	}
	return r, true, err
}

// switchToNextCA has all hosts trust the next CA, and returns the hosts that do not yet. Once all do, it
// revokes the Kubernetes tokens, lets the next CA sign, and goes on with dropOldCA. After a Reset, next is
// the CA that signs already.
func (s *Server) switchToNextCA(ctx context.Context, cmd OwnerRequest, next *identity.Authority, trusted []*x509.Certificate) (Replacement, error) {
	if err := s.publishTrustedCAs(ctx, next, trusted); err != nil {
		return Replacement{}, err
	}
	mustTrustNext := func(p etcdProbe) (restart, waits bool) { return !p.trustsCA, false }
	if r := s.findBlockingHosts(ctx, cmd, next, mustTrustNext); r.Blocked() {
		return r, nil
	}
	if s.kubernetes != nil { // each host gets a new token with its new certificate
		ctx, cancel := rtt.WithTimeout(ctx, kubernetesTimeout, 20*rtt.Quorum)
		defer cancel()
		if err := s.kubernetes.RevokeAll(ctx, s.validity); err != nil {
			return Replacement{}, fmt.Errorf("revoke the old Kubernetes tokens: %w", err)
		}
	}
	reset := next == s.authority
	if !reset { // from here on the new one signs, and the old one's key is of no more use
		s.store = Store{} // a removed voter may have made invitations
		if err := s.saveStore(); err != nil {
			return Replacement{}, err
		}
		if err := os.Rename(filepath.Join(s.nextDir(), "ca.key"), filepath.Join(s.dir, "ca.key")); err != nil {
			return Replacement{}, err
		}
		s.useAuthority(next)
	}
	s.log.Info("the new CA signs from now on", "key", next.Key().Fingerprint())
	trusted = append([]*x509.Certificate{next.Certificate()}, slices.DeleteFunc(trusted, next.Certificate().Equal)...)
	if err := s.publishTrustedCAs(ctx, next, trusted); err != nil {
		return Replacement{}, err
	}
	if reset { // etcd accepts this CA now, so it can have copies
		roots, _ := s.fetchRootKeys(ctx)
		err := s.editAndSign(ctx, func(l *identity.List) (bool, error) {
			addRoots(l, roots)
			return s.addCopies(ctx, l), nil
		})
		if err != nil {
			return Replacement{}, err
		}
	}
	return s.dropOldCA(ctx, cmd, trusted)
}

// dropOldCA removes the old CA from ca.crt once every etcd shows a certificate of the new one, and goes on
// with finishReplacement. Until then it returns the hosts that it waits for.
func (s *Server) dropOldCA(ctx context.Context, cmd OwnerRequest, trusted []*x509.Certificate) (Replacement, error) {
	if err := s.publishTrustedCAs(ctx, s.authority, trusted); err != nil {
		return Replacement{}, err
	}
	mustHaveRenewed := func(p etcdProbe) (restart, waits bool) { return !p.trustsCA, !p.signedByCA }
	if r := s.findBlockingHosts(ctx, cmd, s.authority, mustHaveRenewed); r.Blocked() {
		return r, nil
	}
	if err := s.publishTrustedCAs(ctx, s.authority, trusted[:1]); err != nil {
		return Replacement{}, err
	}
	return s.finishReplacement(ctx, cmd)
}

// finishReplacement clears the old CA and its revocations from the list once no etcd trusts it any more.
// Until then it returns the hosts whose etcd needs a restart.
func (s *Server) finishReplacement(ctx context.Context, cmd OwnerRequest) (Replacement, error) {
	if s.list.CA != string(s.ca) { // it was interrupted before the hosts had ca.crt
		if err := s.publishTrustedCAs(ctx, s.authority, []*x509.Certificate{s.authority.Certificate()}); err != nil {
			return Replacement{}, err
		}
	}
	mustTrustNoOther := func(p etcdProbe) (restart, waits bool) { return p.trustsOthers, false }
	r := s.findBlockingHosts(ctx, cmd, s.authority, mustTrustNoOther)
	r.Done = true
	if r.Blocked() {
		return r, nil
	}
	return r, s.editAndSign(ctx, func(l *identity.List) (bool, error) {
		l.Retiring = slices.DeleteFunc(slices.Clone(l.Retiring), s.isFormerCA)
		l.Revoked = nil // nobody accepts their CA any more
		l.CompleteHandover()
		if l.Copies != nil { // their old copies are worthless now
			l.Copies = new(*l.Copies)
			l.Copies.Former = nil
		}
		s.addCopies(ctx, l) // another host may have got a vote meanwhile
		return true, nil
	})
}

// publishTrustedCAs writes all to ca.crt and to a signed list, from which the hosts take it. Hosts want
// certificates of the first one. It marks every CA except stays as retiring.
func (s *Server) publishTrustedCAs(ctx context.Context, stays *identity.Authority, all []*x509.Certificate) error {
	ca := identity.EncodeCertificates(all...)
	if string(s.ca) != string(ca) {
		if err := durable.WriteFile(s.source.Authority, ca, 0o644); err != nil {
			return err
		}
		s.ca = ca
	}
	return s.editAndSign(ctx, func(l *identity.List) (bool, error) {
		changed := l.CA != string(ca) || !s.authority.Signed(l)
		l.CA = string(ca)
		if stays != s.authority {
			l.Handover = s.authority.HandOver(stays)
		}
		for _, c := range all {
			if key, err := identity.FingerprintOf(c.PublicKey); err == nil && key != stays.Key().Fingerprint() {
				changed = markRetiring(l, key, "") || changed
			}
		}
		return changed, nil
	})
}

// findBlockingHosts returns the hosts that the next step of a replacement must wait for. A host blocks if
// its agent does not answer ca, if its etcd cannot be probed, or if judge says that its running etcd needs
// a restart or more time.
func (s *Server) findBlockingHosts(ctx context.Context, cmd OwnerRequest, ca *identity.Authority, judge func(etcdProbe) (restart, waits bool)) Replacement {
	agents, list := s.agentsWithKey(ca.Key()), s.list
	found := make(chan Replacement, len(list.Hosts))
	forEachHost(ctx, list, func(ctx context.Context, name string) {
		h, _ := list.Roster().ByName(name)
		if _, err := agents.List(ctx, name, list.Number); err != nil {
			found <- Replacement{Waits: []string{fmt.Sprintf("%s: its agent does not answer the new authority yet; %s there may say why; if it is gone for good: %s",
				name, advice.Run("journalctl -u suffrage-agent").There(), advice.Sudo("suffrage host replace %s", name))}}
			return
		}
		if s.kubernetes != nil {
			return // K3s's etcd has authorities of its own
		}
		v := s.probeEtcd(ctx, cmd, h, ca)
		switch restart, waits := judge(v); {
		case v.err != nil:
			found <- Replacement{Waits: []string{name + ": its etcd does not answer: " + v.err.Error()}}
		case v.running && restart:
			found <- Replacement{Restart: []string{name}}
		case v.running && waits:
			found <- Replacement{Waits: []string{name + ": it has not renewed its certificate yet"}}
		}
	})
	close(found)
	var r Replacement
	for f := range found {
		r.Restart = append(r.Restart, f.Restart...)
		r.Waits = append(r.Waits, f.Waits...)
	}
	slices.Sort(r.Restart)
	slices.Sort(r.Waits)
	return r
}
