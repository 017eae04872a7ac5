package identity

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"slices"
	"time"
)

// An API server reads the certificates that it trusts only at its start, and may run longer than the fleet's CA lasts.
// These two files let it connect to its host's datastore endpoint after the CA was replaced.
const (
	// EndpointTrustFile has the endpoint's own certificate, and then the fleet's CAs.
	EndpointTrustFile = "datastore-ca.crt"
	// FormerCertificatesFile has the host's certificates from replaced CAs, for a client that was given only ca.crt.
	FormerCertificatesFile = "host-former.crt"
)

const (
	// anchorValidity is so long because no running client would learn of a renewal.
	anchorValidity = 100 * 365 * 24 * time.Hour
	// maxFormer bounds the FormerCertificatesFile.
	maxFormer = 4
)

// EndpointTrust returns the next content of an EndpointTrustFile. The endpoint's certificate is signed by the host's own
// key. It stays the same while it fits the host.
func EndpointTrust(current []byte, key *Key, host RosterHost, ca []byte) ([]byte, error) {
	anchor, err := ParseCertificate(current)
	if err != nil || !key.owns(anchor) || anchor.IsCA {
		if anchor, err = newAnchor(key, host); err != nil {
			return nil, fmt.Errorf("identity: issue the endpoint's own certificate: %w", err)
		}
	}
	return append(encodeCertificate(anchor), ca...), nil
}

func newAnchor(key *Key, host RosterHost) (*x509.Certificate, error) {
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	names, addresses := requiredNames(host)
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber:          serial,
		Subject:               pkix.Name{CommonName: "datastore endpoint of " + host.Name},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(anchorValidity),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
		DNSNames:              names,
		IPAddresses:           append(addresses, net.IPv6loopback),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.private.Public(), key.private)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// owns reports whether a certificate is for this key.
func (k *Key) owns(c *x509.Certificate) bool {
	f, err := FingerprintOf(c.PublicKey)
	return err == nil && f == k.Fingerprint()
}

// FormerCertificates reads those of a FormerCertificatesFile that are still valid, the newest first. A missing or
// damaged file has none.
func FormerCertificates(path string, now time.Time) []*x509.Certificate {
	all, _ := loadCertificates(path)
	all = slices.DeleteFunc(all, func(c *x509.Certificate) bool { return !now.Before(c.NotAfter) })
	return all[:min(len(all), maxFormer)]
}
