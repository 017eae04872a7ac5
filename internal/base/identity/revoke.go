package identity

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net/netip"
	"slices"
	"time"
)

// Revoked is a removed host that is shut out without a new CA.
type Revoked struct {
	Retiring
	Key Fingerprint `json:"key"`
	// Address is the one that its certificates name.
	Address netip.Addr `json:"address"`
}

// SerialOf is the serial number of all certificates that a CA issues for a host's key. etcd revokes by serial number.
// With random ones the CA would have to record each renewal for the holders of its copies, and so could not renew
// while etcd is down.
func SerialOf(key Fingerprint) *big.Int {
	sum := sha256.Sum256(append([]byte("suffrage-serial-1 "), key[:]...))
	return new(big.Int).SetBytes(sum[:16])
}

// RevokedSerials are the serial numbers of the removed hosts.
func (l *List) RevokedSerials() []*big.Int {
	serials := make([]*big.Int, len(l.Removed))
	for i, key := range l.Removed {
		serials[i] = SerialOf(key)
	}
	return serials
}

// Revokes reports whether a certificate is that of a removed host.
func (l *List) Revokes(cert *x509.Certificate) bool {
	return slices.ContainsFunc(l.RevokedSerials(), func(serial *big.Int) bool { return serial.Cmp(cert.SerialNumber) == 0 })
}

// IsRevocable reports whether removing this host would need no new CA.
func (l *List) IsRevocable(host string) bool {
	h, listed := l.Roster().ByName(host)
	return listed && slices.Contains(l.Revocable, h.Fingerprint)
}

// IsRevoked reports whether a removed host of this name is among Revoked.
func (l *List) IsRevoked(host string) bool {
	return slices.ContainsFunc(l.Revoked, func(r Revoked) bool { return r.Host == host })
}

// ClientWithSerialOf is a certificate for the CA's own key, with the serial number of another key. With it the CA tests
// whether etcd refuses a host. It names no address, because etcd's peer port would compare that with the sender's.
func (a *Authority) ClientWithSerialOf(key Fingerprint) (tls.Certificate, error) {
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber: SerialOf(key),
		Subject:      pkix.Name{CommonName: "revocation test"},
		NotBefore:    now.Add(-backdate),
		NotAfter:     now.Add(MinValidity),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, a.publicKey(), a.key.private)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("identity: sign a certificate to test a revocation: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: a.key.private}, nil
}
