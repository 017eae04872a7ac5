package endpoint

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
)

// TLS names the endpoint's certificate files. They are read for each connection, so renewed ones are used
// at once.
type TLS struct {
	CA, Cert, Key string
	// Client is the certificate from `suffrage identity datastore`. If it is missing, only certificates of
	// the fleet's CA are accepted.
	Client string
	// Own is the identity.EndpointTrustFile, and Former the identity.FormerCertificatesFile. Both may be missing.
	Own, Former string
	// ECDSA is the identity.ClientPortCertificate. The port for clients with a prefix needs it.
	ECDSA tls.Certificate
	// Hosts has the signed host list, if there is one. The hosts that it has removed are refused.
	Hosts identity.Source
}

// datastoreCredentials returns the TLS of endpoint.listen. Without a certificate file, that port has no
// TLS.
func (e *Endpoint) datastoreCredentials() credentials.TransportCredentials {
	if e.o.TLS.Cert == "" {
		return insecure.NewCredentials()
	}
	return datastoreTLS{credentials.NewTLS(nil), e}
}

// serverConfig reads the files, and returns the TLS settings for one handshake with a datastore's client.
// It calls refused with the reason for each failure, because TLS tells the client very little.
func (f TLS) serverConfig(refused func(error)) (*tls.Config, error) {
	pair, fleet, err := f.loadFiles()
	if err != nil {
		refused(err)
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: []string{"h2"},
		Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert,
		// A resumed session would outlive a client's certificate that was replaced.
		SessionTicketsDisabled: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			err := f.verifyClient(s.PeerCertificates, fleet, time.Now())
			if err != nil {
				refused(err)
			}
			return err
		},
	}, nil
}

// loadFiles reads this host's certificate with its key, and the fleet's CAs.
func (f TLS) loadFiles() (pair tls.Certificate, fleet *x509.CertPool, err error) {
	if pair, err = tls.LoadX509KeyPair(f.Cert, f.Key); err != nil {
		return pair, nil, fmt.Errorf("endpoint: certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	text, err := os.ReadFile(f.CA)
	if err != nil {
		return pair, nil, fmt.Errorf("endpoint: read CA: %w", err)
	}
	fleet = x509.NewCertPool()
	if !fleet.AppendCertsFromPEM(text) {
		return pair, nil, fmt.Errorf("endpoint: read CA: %s holds no certificate", f.CA)
	}
	return pair, fleet, nil
}

// verifyClient returns nil if a client may connect. It must have the key of this host's datastore.crt, or a
// certificate of the fleet's CA that is not revoked.
func (f TLS) verifyClient(chain []*x509.Certificate, fleet *x509.CertPool, now time.Time) error {
	own, err := identity.LoadCertificate(f.Client)
	if err == nil {
		err = identity.CheckDatastore(chain[0], own, now)
	}
	if err == nil {
		return nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = advice.Errorf("endpoint: there is no certificate for a datastore's client: %s", advice.Run("suffrage identity datastore"))
	}
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, verifyErr := chain[0].Verify(x509.VerifyOptions{
		Roots:         fleet,
		Intermediates: intermediates,
		CurrentTime:   now,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	if verifyErr != nil {
		return errors.Join(err, verifyErr)
	}
	if list, err := f.Hosts.LoadList(); err == nil && list.Revokes(chain[0]) {
		return fmt.Errorf("endpoint: the certificate of %.80s is revoked, because that host was removed from the fleet",
			chain[0].Subject.CommonName)
	}
	return nil
}
