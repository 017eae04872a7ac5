package etcd

import (
	"crypto/tls"
	"crypto/x509"
	"time"
)

// maxConnAge is how long a routine check reuses a connection. A port that refuses only new connections stays
// unnoticed for that long.
const maxConnAge = time.Minute

// isReusable reports whether the connection can stand in for a new one with the certificates of t. TLS checks
// certificates only in its handshake, so none of them may have changed or expired since.
func (c *Conn) isReusable(t *tls.Config) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err == nil && time.Since(c.created) < maxConnAge && (c.expires.IsZero() || time.Now().Before(c.expires)) &&
		c.tls.RootCAs.Equal(t.RootCAs) && clientCertificate(c.tls).Equal(clientCertificate(t))
}

// recordExpiry records when the first certificate of a handshake expires.
func (c *Conn) recordExpiry(state tls.ConnectionState) {
	certs := []*x509.Certificate{clientCertificate(c.tls)}
	for _, chain := range state.VerifiedChains {
		certs = append(certs, chain...)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cert := range certs {
		if cert != nil && (c.expires.IsZero() || cert.NotAfter.Before(c.expires)) {
			c.expires = cert.NotAfter
		}
	}
}

// clientCertificate returns the certificate in a result of Config.TLS, or nil.
func clientCertificate(t *tls.Config) *x509.Certificate {
	if len(t.Certificates) == 0 {
		return nil
	}
	return t.Certificates[0].Leaf
}
