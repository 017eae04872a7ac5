package admission

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"sync"
	"syscall"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
)

// Revocations say whether the fleet refuses the revoked hosts.
type Revocations struct {
	// Accepting are the hosts whose etcd still accepts one.
	Accepting []string `json:"accepting,omitempty"`
	// Unknown says what could not be checked.
	Unknown []string `json:"unknown,omitempty"`
	// Retiring is true if the CA must be replaced, for this or another reason.
	Retiring bool `json:"retiring,omitempty"`
}

// Enforced reports whether the revoked hosts are shut out.
func (r Revocations) Enforced() bool { return len(r.Accepting)+len(r.Unknown) == 0 }

// handleRevocations runs reconcileRevocations for a command of the owner.
func (s *Server) handleRevocations(ctx context.Context, cmd OwnerRequest) (any, error) {
	return s.reconcileRevocations(ctx, cmd)
}

// recheckRevocations runs reconcileRevocations without a command, and only logs an error. The result may change
// after a host has left, when a voter is back, and when a host with an older version has got a vote.
func (s *Server) recheckRevocations(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := s.reconcileRevocations(ctx, OwnerRequest{}); err != nil {
		s.log.Debug("cannot check the revocations", "err", err)
	}
}

// unconfirmedRevocations returns the revoked hosts that some etcd may still accept. Those are still in
// Retiring.
func unconfirmedRevocations(l *identity.List) []identity.Revoked {
	return slices.DeleteFunc(slices.Clone(l.Revoked), func(h identity.Revoked) bool { return !slices.Contains(l.Retiring, h.Retiring) })
}

// reconcileRevocations tests whether the revoked hosts are shut out. Once all voters refuse them, it takes them
// out of Retiring, so that the CA need not be replaced. It puts them back if a member accepts them. With
// K3s it revokes their tokens instead of probing etcd.
func (s *Server) reconcileRevocations(ctx context.Context, cmd OwnerRequest) (r Revocations, err error) {
	revoked, open := s.list.Revoked, unconfirmedRevocations(s.list)
	switch {
	case len(revoked) == 0 || s.isReplacing(s.list):
		return Revocations{Retiring: len(s.list.Retiring) > 0}, nil
	case s.kubernetes != nil: // K3s's etcd has CAs of its own
		r = s.revokeTokens(ctx, open)
	default: // a member applies a whole list, so the newest stands for all
		r = s.probeMembers(ctx, cmd, revoked[len(revoked)-1].Key, len(open) > 0)
	}
	settle := r.Enforced() && len(open) > 0          // the revocations work now, so the CA can stay
	expose := len(r.Accepting) > 0 && len(open) == 0 // they have stopped working
	if expose {
		s.log.Warn("etcd accepts a removed host; upgrade Suffrage and restart etcd there, or replace the CA", "on", r.Accepting)
	}
	if settle || expose {
		err = s.editAndSign(ctx, func(l *identity.List) (bool, error) {
			if !slices.Equal(l.Revoked, revoked) { // the fleet had a newer list
				return false, nil
			}
			for _, h := range revoked {
				l.Retiring = slices.DeleteFunc(slices.Clone(l.Retiring), func(o identity.Retiring) bool { return o == h.Retiring })
				if expose {
					markRetiring(l, h.CA, h.Host)
				}
			}
			return true, nil
		})
	}
	r.Retiring = len(s.list.Retiring) > 0
	return r, err
}

// revokeTokens revokes the Kubernetes tokens of the hosts. It reports each failure in Unknown.
func (s *Server) revokeTokens(ctx context.Context, hosts []identity.Revoked) (r Revocations) {
	ctx, cancel := withKubernetesTimeout(ctx)
	defer cancel()
	for _, h := range hosts {
		if err := s.kubernetes.Revoke(ctx, TokenID(h.Key)); err != nil {
			r.Unknown = append(r.Unknown, fmt.Sprintf("the Kubernetes token of %s is not revoked: %v", h.Host, err))
		}
	}
	return r
}

// probeMembers tests whether both ports of each host's etcd refuse the serial number of a key, and returns
// the hosts that accept it. With needsVoters it also reports each voter that does not answer, in Unknown.
func (s *Server) probeMembers(ctx context.Context, cmd OwnerRequest, key identity.Fingerprint, needsVoters bool) (r Revocations) {
	var voters []string
	if needsVoters {
		var err error
		if voters, err = s.fetchVoters(ctx, s.list); err != nil {
			return Revocations{Unknown: []string{"the voters are not known: " + err.Error()}}
		}
	}
	var mu sync.Mutex
	var probes sync.WaitGroup
	ctx, cancel := rtt.WithTimeout(ctx, agentTimeout, 2*(rtt.Connect+2*rtt.Request))
	defer cancel()
	for _, h := range s.list.Hosts {
		client, peer := s.etcdAddresses(cmd, h)
		for _, at := range []netip.AddrPort{client, peer} {
			probes.Go(func() {
				revokes, err := s.probeRevocation(ctx, at, s.authority, key)
				mu.Lock()
				defer mu.Unlock()
				switch {
				case err == nil && !revokes:
					r.Accepting = append(r.Accepting, h.Name)
				case err != nil && slices.Contains(voters, h.Name):
					r.Unknown = append(r.Unknown, "etcd on "+h.Name+" does not answer")
				}
			})
		}
	}
	probes.Wait()
	slices.Sort(r.Accepting)
	slices.Sort(r.Unknown)
	return Revocations{Accepting: slices.Compact(r.Accepting), Unknown: slices.Compact(r.Unknown)}
}

// refusesSerialOf reports whether one port of an etcd refuses certificates with the serial number of a key.
// etcd closes such a connection without a reason. So the refusal counts only if etcd answers a certificate
// with another serial number.
func refusesSerialOf(ctx context.Context, at netip.AddrPort, ca *identity.Authority, key identity.Fingerprint) (bool, error) {
	if answers, err := acceptsKeySerial(ctx, at, ca, key); answers || err != nil {
		return false, err
	}
	answers, err := acceptsKeySerial(ctx, at, ca, ca.Key().Fingerprint())
	if err == nil && !answers {
		err = errors.New("it closes every connection")
	}
	return answers, err
}

// acceptsKeySerial tests whether etcd has revoked a host's key. All certificates of one key have the same serial number, so it
// sends a request with such a certificate. It returns false without an error if etcd closes the connection after the handshake.
func acceptsKeySerial(ctx context.Context, at netip.AddrPort, ca *identity.Authority, key identity.Fingerprint) (bool, error) {
	cert, err := ca.ClientWithSerialOf(key)
	if err != nil {
		return false, err
	}
	raw, err := rtt.Dial(ctx, at.String())
	if err != nil {
		return false, err
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	conn := tls.Client(raw, &tls.Config{
		Certificates: []tls.Certificate{cert},
		MinVersion:   tls.VersionTLS12,
		MaxVersion:   tls.VersionTLS12, // it reports an untrusted CA within the handshake
		// Only who signed its certificate matters.
		InsecureSkipVerify: true,
		VerifyConnection:   func(s tls.ConnectionState) error { return s.PeerCertificates[0].CheckSignatureFrom(ca.Certificate()) },
	})
	if err := conn.HandshakeContext(ctx); err != nil {
		return false, err
	}
	if _, err = io.WriteString(conn, "GET /version HTTP/1.0\r\n\r\n"); err == nil {
		if _, err = conn.Read(make([]byte, 1)); err == nil {
			return true, nil
		}
	}
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return false, nil
	}
	return false, err
}
