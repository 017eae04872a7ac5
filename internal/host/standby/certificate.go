package standby

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member"
)

var issueCertificateHelp = advice.Textf("%s, sign it with the authority, install it as host.crt: docs/6-other/by-hand.md",
	advice.Run("suffrage identity request"))

// checkCertificates checks that etcd's peers and clients would accept this host's certificates.
func (h Host) checkCertificates() Check {
	const name = "certificates"
	if c, is := h.unknownIfUnlisted(name); is {
		return c
	}
	if h.K3s != nil {
		return h.checkK3sCertificates()
	}
	m := h.Member
	if m.Cert == "" {
		return ok(name, "none, since etcd is to speak without TLS")
	}
	m.CA, m.Cert, m.Key = h.underRoot(m.CA), h.underRoot(m.Cert), h.underRoot(m.Key)
	switch err := member.CheckCertificate(m, h.Now()); {
	case errors.Is(err, fs.ErrNotExist):
		return missing(name, err.Error(), issueCertificateHelp.String())
	case errors.Is(err, fs.ErrPermission):
		return unknown(name, err)
	case err != nil:
		return wrong(name, err.Error(), issueCertificateHelp.String())
	}
	cert, err := identity.LoadCertificate(m.Cert)
	if err != nil {
		return unknown(name, err)
	}
	until := "good until " + cert.NotAfter.UTC().Format(time.DateOnly)
	if h.Member.Cert != filepath.Join(h.Dir, "host.crt") {
		return ok(name, "of an authority of your own, "+until) // only the advertised names matter here; the others are the owner's affair
	}
	authorities, err := identity.LoadAuthorities(m.CA)
	if err != nil {
		return wrong(name, err.Error(), issueCertificateHelp.String())
	}
	for _, p := range identity.CheckCertificate(cert, h.Entry, authorities, h.Now()) {
		if p.Code != identity.CertificateExpiring {
			return wrong(name, p.Code+": "+p.Detail, p.Lift)
		}
		until += ", which is soon: " + p.Lift
	}
	if len(h.planCertificateLinks(0, 0)) > 0 {
		until += fmt.Sprintf("; so that it renews itself, run: %s", advice.Sudo("suffrage standby prepare"))
	}
	return ok(name, "for this host's name and address, by the fleet's authority, "+until)
}

// checkK3sCertificates checks the certificates of K3s's etcd, if there are any: a host gets them when it first
// joins as a server. It ignores expiry, because K3s renews them at its start.
func (h Host) checkK3sCertificates() Check {
	const name = "certificates"
	dir := filepath.Join(h.K3s.DataDir, "server", "tls", "etcd")
	if _, err := os.Stat(h.underRoot(dir)); errors.Is(err, fs.ErrNotExist) {
		return ok(name, "none yet: K3s brings them when it joins as a server")
	} else if err != nil {
		return unknown(name, err)
	}
	// Paths of K3s's source, pkg/daemons/control/deps.
	for _, c := range []struct{ pair, ca string }{{"client", "server-ca.crt"}, {"server-client", "server-ca.crt"}, {"peer-server-client", "peer-ca.crt"}} {
		found, help := h.checkK3sKeyPair(dir, c.pair, c.ca)
		if found != "" {
			return wrong(name, found, help)
		}
	}
	return ok(name, "K3s's, in "+dir)
}

// checkK3sKeyPair checks one of K3s's certificates against its key, its CA and this host's address, and that the
// key is private. It returns the fault and advice, or empty texts.
func (h Host) checkK3sKeyPair(dir, pair, ca string) (found, help string) {
	cert, key := filepath.Join(dir, pair+".crt"), filepath.Join(dir, pair+".key")
	help = fmt.Sprintf("stop K3s, and make new ones: %s", advice.Sudo("k3s certificate rotate"))
	info, err := os.Stat(h.underRoot(key))
	if err != nil {
		return err.Error(), help
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return fmt.Sprintf("%s has mode %04o, so that others may read it", key, mode),
			fmt.Sprintf("if nobody else can have read it: %s", advice.Run("chmod 0600 %s", key))
	}
	p, err := tls.LoadX509KeyPair(h.underRoot(cert), h.underRoot(key))
	if err != nil {
		return fmt.Sprintf("%s and %s: %v", cert, key, err), help
	}
	authority, err := identity.LoadCertificate(h.underRoot(filepath.Join(dir, ca)))
	if err != nil {
		return err.Error(), help
	}
	if err := p.Leaf.CheckSignatureFrom(authority); err != nil {
		return fmt.Sprintf("%s was not signed by %s: they are of another cluster", cert, ca), "move " + dir + " aside: K3s brings new ones when it joins"
	}
	if pair != "client" && !namesHostAddress(p.Leaf, h.Entry) {
		return fmt.Sprintf("%s does not name this host's address %s", cert, h.Entry.Address), "node-ip has to be that address; " + help
	}
	return "", ""
}

// namesHostAddress reports whether a certificate is valid for the host's address.
func namesHostAddress(c *x509.Certificate, h identity.RosterHost) bool {
	return c.VerifyHostname(strings.Trim(h.Address.String(), "[]")) == nil
}
