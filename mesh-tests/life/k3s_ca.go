package life

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"
)

// stageK3sCAs writes the files for k3s certificate rotate-ca, in the shape that K3s's documentation describes. Each CA
// becomes an intermediate below a new root, which the old root signs too. Service accounts get a second key.
func (l *life) stageK3sCAs(h *host, dir string) {
	for _, name := range []string{"client", "server", "request-header", "etcd/peer", "etcd/server"} {
		file := "tls/" + name + "-ca"
		oldCert, err1 := x509.ParseCertificate(rootBlock(h.read(k3sServerDir + file + ".crt")))
		oldKey, err2 := x509.ParseECPrivateKey(rootBlock(h.read(k3sServerDir + file + ".key")))
		l.must(errors.Join(err1, err2))
		name = "k3s-" + strings.ReplaceAll(name, "/", "-")
		old, root, ca := &k3sCA{oldCert, oldKey}, l.newK3sCA(name+"-root"), l.newK3sCA(name+"-ca")
		crossSigned := l.signK3sCA(root, old)
		root.cert = l.signK3sCA(root, root)
		var certs, keys string
		for _, cert := range []*x509.Certificate{l.signK3sCA(ca, root), root.cert, crossSigned, old.cert} {
			certs += encodePEM("CERTIFICATE", cert.Raw)
		}
		for _, key := range []*ecdsa.PrivateKey{ca.key, root.key} {
			der, err := x509.MarshalECPrivateKey(key)
			l.must(err)
			keys += encodePEM("EC PRIVATE KEY", der)
		}
		l.put(h, dir+"/"+file+".crt", certs, 0o600)
		l.put(h, dir+"/"+file+".key", keys, 0o600)
	}
	const file = "tls/service.key"
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	l.must(err)
	l.put(h, dir+"/"+file, encodePEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key))+string(h.read(k3sServerDir+file)), 0o600)
}

type k3sCA struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// newK3sCA returns a CA that nobody has signed yet.
func (l *life) newK3sCA(name string) *k3sCA {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	l.must(err)
	now := time.Now()
	return &k3sCA{&x509.Certificate{
		Subject: pkix.Name{CommonName: fmt.Sprint(name, "@", now.Unix())}, NotBefore: now, NotAfter: now.AddDate(10, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}, key}
}

func (l *life) signK3sCA(ca, by *k3sCA) *x509.Certificate {
	der, err := x509.CreateCertificate(rand.Reader, ca.cert, by.cert, ca.key.Public(), by.key)
	l.must(err)
	cert, err := x509.ParseCertificate(der)
	l.must(err)
	return cert
}

// rootBlock returns the root's part of a file: the only block, or after a rotation the second.
func rootBlock(text []byte) (der []byte) {
	for range 2 {
		if block, rest := pem.Decode(text); block != nil {
			der, text = block.Bytes, rest
		}
	}
	return der
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}
