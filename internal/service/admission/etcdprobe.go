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

// etcdProbe is what a TLS handshake shows about a host's etcd and one CA.
type etcdProbe struct {
	running    bool // it answered; if not and err is nil, nothing listens
	trustsCA   bool // it accepts clients with a certificate of that CA
	signedByCA bool // its own certificate is from that CA
	// trustsOthers is true if it trusts more than one CA. Go's TLS names each of them to its clients.
	trustsOthers bool
	err          error
}

// etcdAddresses returns where a host's etcd serves clients and peers. Addresses in the command win over
// Options.EtcdAt, and those over the usual ports.
func (s *Server) etcdAddresses(cmd OwnerRequest, h identity.RosterHost) (client, peer netip.AddrPort) {
	client = cmp.Or(cmd.Etcd[h.Name], s.etcdAt[h.Address], netip.AddrPortFrom(h.Address, EtcdPort))
	peer = cmp.Or(cmd.Etcd[PeerKey(h.Name)], netip.AddrPortFrom(h.Address, peerPort))
	return client, peer
}

// probeEtcd probes both ports of a host's etcd, and returns the worse result for each question. The ports
// may differ: the peer port reads ca.crt when the process starts, and the client port only when the member
// has joined.
func (s *Server) probeEtcd(ctx context.Context, cmd OwnerRequest, h identity.RosterHost, ca *identity.Authority) etcdProbe {
	clientAt, peerAt := s.etcdAddresses(cmd, h)
	probed := make(chan etcdProbe, 1)
	go func() { probed <- s.probePort(ctx, h.Name, peerAt, ca) }()
	client := s.probePort(ctx, h.Name, clientAt, ca)
	peer := <-probed
	switch {
	case client.err != nil || peer.err != nil:
		return etcdProbe{err: cmp.Or(client.err, peer.err)}
	case !peer.running:
		return client
	case !client.running:
		return peer
	}
	return etcdProbe{
		running:      true,
		trustsCA:     client.trustsCA && peer.trustsCA,
		signedByCA:   client.signedByCA && peer.signedByCA,
		trustsOthers: client.trustsOthers || peer.trustsOthers,
	}
}

// probeEtcdPort does a TLS handshake with one port of a host's etcd, with a client certificate of ca. It
// returns whether etcd runs, trusts ca and has a certificate from it. It sends no request.
func probeEtcdPort(ctx context.Context, _ string, at netip.AddrPort, ca *identity.Authority) (v etcdProbe) {
	own, err := ca.Client()
	if err != nil {
		return etcdProbe{err: err}
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", at.String())
	if errors.Is(err, syscall.ECONNREFUSED) {
		return etcdProbe{}
	}
	if err != nil {
		return etcdProbe{err: err}
	}
	defer conn.Close()
	err = tls.Client(conn, &tls.Config{
		GetClientCertificate: func(asked *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			v.trustsOthers = len(asked.AcceptableCAs) > 1
			return &own, nil
		},
		MinVersion: tls.VersionTLS12,
		MaxVersion: tls.VersionTLS12, // TLS 1.3 would say only later that the certificate is refused
		// Only who signed its certificate matters.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			v.signedByCA = s.PeerCertificates[0].CheckSignatureFrom(ca.Certificate()) == nil
			return nil
		},
	}).HandshakeContext(ctx)
	v.trustsCA = err == nil
	v.running = err == nil || strings.Contains(err.Error(), "remote error: tls: ") // its type is not exported
	if !v.running {
		v.err = err
	}
	return v
}
