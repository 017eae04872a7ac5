package admission

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"strings"
	"syscall"

	"suffrage/internal/identity"
)

// EtcdPort is where the etcd of a listed host serves clients, unless the members say otherwise.
const EtcdPort = 2379

// voter is what a host's etcd makes of an authority.
type voter struct {
	runs   bool
	trusts bool // it accepts certificates of that authority
	shows  bool // its own certificate is of that authority
	// others: it trusts more than one CA. Go's TLS names each to its clients.
	others bool
	err    error
}

// voterOf connects to a host's etcd with a certificate of the authority, and sends nothing.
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
