package admission

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"strings"
	"syscall"

	"suffrage/internal/base/identity"
)

// The etcd of a listed host serves clients and peers on these ports, unless the members say otherwise.
const (
	EtcdPort = 2379
	peerPort = 2380
)

// voter is what a host's etcd makes of an authority.
type voter struct {
	runs   bool
	trusts bool // it accepts certificates of that authority
	shows  bool // its own certificate is of that authority
	// others: it trusts more than one CA. Go's TLS names each to its clients.
	others bool
	err    error
}

// etcdPorts are where a host's etcd serves clients and peers.
func (s *Server) etcdPorts(w OwnerRequest, h identity.RosterHost) (client, peer netip.AddrPort) {
	return cmp.Or(w.Etcd[h.Name], s.etcdAt[h.Address], netip.AddrPortFrom(h.Address, EtcdPort)),
		cmp.Or(w.Etcd[PeerKey(h.Name)], netip.AddrPortFrom(h.Address, peerPort))
}

// probeEtcd judges a host's etcd by both of its ports. The peer port reads ca.crt when the process starts, and the
// client port only when the member has joined. So a member that joined while the file changed has two versions of it.
func (s *Server) probeEtcd(ctx context.Context, w OwnerRequest, h identity.RosterHost, by *identity.Authority) voter {
	clientAt, peerAt := s.etcdPorts(w, h)
	probed := make(chan voter, 1)
	go func() { probed <- s.voterOf(ctx, h.Name, peerAt, by) }()
	client, peer := s.voterOf(ctx, h.Name, clientAt, by), <-probed
	switch {
	case client.err != nil || peer.err != nil:
		return voter{err: cmp.Or(client.err, peer.err)}
	case !peer.runs:
		return client
	case !client.runs:
		return peer
	}
	return voter{runs: true, trusts: client.trusts && peer.trusts, shows: client.shows && peer.shows, others: client.others || peer.others}
}

// voterOf connects to one port of a host's etcd with a certificate of the authority, and sends nothing.
func voterOf(ctx context.Context, _ string, at netip.AddrPort, by *identity.Authority) (v voter) {
	own, err := by.Client()
	if err != nil {
		return voter{err: err}
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", at.String())
	if errors.Is(err, syscall.ECONNREFUSED) {
		return voter{}
	}
	if err != nil {
		return voter{err: err}
	}
	defer conn.Close()
	err = tls.Client(conn, &tls.Config{
		GetClientCertificate: func(asked *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			v.others = len(asked.AcceptableCAs) > 1
			return &own, nil
		},
		MinVersion: tls.VersionTLS12,
		MaxVersion: tls.VersionTLS12, // TLS 1.3 would say only later that the certificate is refused
		// Only who signed its certificate matters.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			v.shows = s.PeerCertificates[0].CheckSignatureFrom(by.Certificate()) == nil
			return nil
		},
	}).HandshakeContext(ctx)
	v.trusts = err == nil
	v.runs = err == nil || strings.Contains(err.Error(), "remote error: tls: ") // its type is not exported
	if !v.runs {
		v.err = err
	}
	return v
}
