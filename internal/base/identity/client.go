package identity

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"slices"
	"time"
)

// Both sides of the port for clients with a prefix have an ECDSA key on P-256. BoringSSL does not offer Ed25519 in a
// handshake, and Netty cannot load such a key. gRPC for Python, C++ and Java is built on them.

// ClientKey is the key of a client with a prefix. Older versions made Ed25519 keys, which stay valid.
type ClientKey struct {
	private     crypto.Signer
	fingerprint Fingerprint
}

// GenerateClientKey makes a new key, in memory.
func GenerateClientKey() (*ClientKey, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("identity: make a key: %w", err)
	}
	return newClientKey(private)
}

// LoadClientKey reads what Save wrote. It checks the file as LoadKey does.
func LoadClientKey(path string) (*ClientKey, error) {
	data, err := readKeyFile(path)
	if err != nil {
		return nil, err
	}
	private, err := parsePKCS8(data)
	if err != nil {
		return nil, fmt.Errorf("identity: read key %s: %w", path, err)
	}
	return newClientKey(private)
}

func newClientKey(private crypto.Signer) (*ClientKey, error) {
	fingerprint, err := FingerprintOf(private.Public())
	return &ClientKey{private, fingerprint}, err
}

// Fingerprint names the key.
func (k *ClientKey) Fingerprint() Fingerprint { return k.fingerprint }

// Format shows the fingerprint under every verb, and never the key.
func (k ClientKey) Format(s fmt.State, _ rune) { fmt.Fprint(s, "key ", k.fingerprint) }

// IsECDSA is false for a key of an older version.
func (k *ClientKey) IsECDSA() bool {
	_, is := k.private.(*ecdsa.PrivateKey)
	return is
}

// Save writes the key as Key.Save does.
func (k *ClientKey) Save(path string) error { return saveKey(path, k.private) }

// Certificate issues the client's certificate, as PEM. Its own key signs it. Endpoints know that key from etcd.
func (k *ClientKey) Certificate(name string, validity time.Duration) ([]byte, error) {
	if validity < MinValidity || validity > authorityValidity {
		return nil, fmt.Errorf("validity %s: allowed: %s to %s", validity, MinValidity, authorityValidity)
	}
	return issueDatastore(k.private.Public(), k.private, name, validity)
}

// ClientPortCertificate returns what a host shows to clients that do not offer Ed25519. No CA signs it, so a client
// needs a copy in its ca.crt. Key and certificate follow from the host's key, name and address. Their bytes must never
// change, because TLS libraries compare the copy byte by byte.
func (k *Key) ClientPortCertificate(host RosterHost) (tls.Certificate, error) {
	private, err := k.deriveP256()
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("identity: derive the key for clients: %w", err)
	}
	fingerprint, err := FingerprintOf(private.Public())
	if err != nil {
		return tls.Certificate{}, err
	}
	// It has no KeyUsage: with one that lacks CertSign, BoringSSL does not see that it is self-signed.
	template := &x509.Certificate{
		SerialNumber:          SerialOf(fingerprint),
		Subject:               pkix.Name{Organization: []string{"suffrage client endpoint"}, CommonName: host.Name},
		NotBefore:             time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC),
		NotAfter:              time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
		DNSNames:              []string{host.Name, "localhost"},
		IPAddresses:           []net.IP{host.Address.AsSlice()},
	}
	// Without a source of randomness the signature is that of RFC 6979.
	der, err := x509.CreateCertificate(nil, template, template, private.Public(), private)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("identity: issue the certificate for clients: %w", err)
	}
	leaf, err := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private, Leaf: leaf}, err
}

func (k *Key) deriveP256() (*ecdsa.PrivateKey, error) {
	scalar, err := hkdf.Key(sha256.New, k.private.Seed(), nil, "suffrage client endpoint 1", 32)
	if err != nil {
		return nil, err
	}
	scalar[0] &= 0x7f // now it is below the order of the curve
	return ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar)
}

// LoadClientAuthorities reads the CAs of a client's ca.crt, without the certificates of the endpoints.
func LoadClientAuthorities(path string) ([]*x509.Certificate, error) {
	all, err := loadCertificates(path)
	return slices.DeleteFunc(all, func(c *x509.Certificate) bool { return !c.IsCA }), err
}
