package identity

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
)

// RenewBefore is how long before its end a certificate counts as expiring.
const RenewBefore = 30 * 24 * time.Hour

// Codes of CertificateProblem.
const (
	CertificateNames    = "certificate-names"    // a name or address that peers will check is missing
	CertificateKey      = "certificate-key"      // it belongs to another key than the roster has
	CertificateUsage    = "certificate-usage"    // it is not for both server and client
	CertificateIssuer   = "certificate-issuer"   // the authority did not sign it
	CertificateExpired  = "certificate-expired"  // its end is past
	CertificateEarly    = "certificate-early"    // its start is yet to come, or the clock is slow
	CertificateExpiring = "certificate-expiring" // less than RenewBefore is left; it still works
)

// CertificateProblem is one reason why etcd's peers would refuse a host's certificate, or soon will.
type CertificateProblem struct {
	Code    string   `json:"code"`
	Host    string   `json:"host"`
	Detail  string   `json:"detail"`
	Missing []string `json:"missing,omitempty"` // names and addresses, of CertificateNames
	Lift    string   `json:"lift"`              // what would lift it
}

func (p CertificateProblem) Error() string {
	return fmt.Sprintf("%s: host %s: %s: %s", p.Code, p.Host, p.Detail, p.Lift)
}

// CheckCertificate compares an etcd certificate with what the roster says of its host, at the time
// now. It checks the issuer only where there are authorities: one of them has to have signed it. The
// result is empty where all is well.
func CheckCertificate(cert *x509.Certificate, host RosterHost, authorities []*x509.Certificate, now time.Time) []CertificateProblem {
	renew := fmt.Sprintf("%s; then sign it, install it as host.crt (etcd reads it anew by itself)",
		advice.Run("suffrage identity request").On(host.Name))
	var out []CertificateProblem
	add := func(code, detail string) {
		out = append(out, CertificateProblem{Code: code, Host: host.Name, Detail: detail, Lift: renew})
	}
	if fp, err := FingerprintOf(cert.PublicKey); err != nil || fp != host.Fingerprint {
		add(CertificateKey, fmt.Sprintf("the certificate is for the key %s, the host list has %s", fp, host.Fingerprint))
	}
	if missing := MissingNames(cert, host); len(missing) > 0 {
		add(CertificateNames, "the certificate lacks "+strings.Join(missing, ", "))
		out[len(out)-1].Missing = missing
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if !slices.Contains(cert.ExtKeyUsage, usage) && !slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageAny) {
			add(CertificateUsage, "the certificate must be for both server and client use: an etcd peer is both")
			break
		}
	}
	if len(authorities) > 0 && !slices.ContainsFunc(authorities, func(a *x509.Certificate) bool { return cert.CheckSignatureFrom(a) == nil }) {
		add(CertificateIssuer, fmt.Sprintf("the certificate was not signed by the authority at hand (%s)", authorities[0].Subject.CommonName))
	}
	switch {
	case now.Before(cert.NotBefore):
		add(CertificateEarly, "the certificate is good only from "+cert.NotBefore.UTC().Format(time.RFC3339))
		out[len(out)-1].Lift = fmt.Sprintf("set the clock of %s, or wait", host.Name)
	case !now.Before(cert.NotAfter):
		add(CertificateExpired, "the certificate was good until "+cert.NotAfter.UTC().Format(time.RFC3339))
	case cert.NotAfter.Sub(now) < RenewBefore:
		add(CertificateExpiring, "the certificate is good only until "+cert.NotAfter.UTC().Format(time.RFC3339))
	}
	return out
}

// MissingNames lists what the host's certificate must name and does not: its name, localhost,
// 127.0.0.1 and its mesh address. A peer that is dialled by a name or address that its certificate
// lacks is refused by etcd (etcd-io/etcd#8206, #12567).
func MissingNames(cert *x509.Certificate, host RosterHost) []string {
	var missing []string
	names, addresses := requiredNames(host)
	for _, name := range names {
		if !slices.Contains(cert.DNSNames, name) && cert.VerifyHostname(name) != nil { // a name may look like an address
			missing = append(missing, name)
		}
	}
	for _, a := range addresses {
		if !slices.ContainsFunc(cert.IPAddresses, a.Equal) {
			missing = append(missing, a.String())
		}
	}
	return missing
}

func requiredNames(host RosterHost) (names []string, addresses []net.IP) {
	names = []string{host.Name, "localhost"}
	local := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	addresses = []net.IP{local.AsSlice()}
	if host.Address != local {
		addresses = append(addresses, host.Address.AsSlice())
	}
	return names, addresses
}

// LoadCertificate reads the file's first certificate.
func LoadCertificate(path string) (*x509.Certificate, error) {
	all, err := loadCertificates(path)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// LoadAuthorities reads ca.crt. It holds two authorities while one replaces the other.
func LoadAuthorities(path string) ([]*x509.Certificate, error) {
	all, err := loadCertificates(path)
	if err != nil {
		return nil, err
	}
	for _, c := range all {
		if !c.IsCA {
			return nil, fmt.Errorf("identity: read certificate %s: it holds the certificate of %q, which is no authority: copy the authority's ca.crt there", path, c.Subject.CommonName)
		}
	}
	return all, nil
}

func loadCertificates(path string) ([]*x509.Certificate, error) {
	data, err := readPEMFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("identity: read certificate %s: %w", path, fs.ErrNotExist)
	}
	if err != nil {
		return nil, fmt.Errorf("identity: read certificate: %w", err)
	}
	all, err := parseCertificates(data)
	if err != nil {
		return nil, fmt.Errorf("identity: read certificate %s: %w", path, err)
	}
	return all, nil
}

// ParseCertificate reads the first certificate of a PEM text. A chain may follow; the authority signs
// without intermediates, so nobody uses it.
func ParseCertificate(data []byte) (*x509.Certificate, error) {
	all, err := parseCertificates(data)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// begins is the first line of a certificate in PEM.
const begins = "-----BEGIN CERTIFICATE-----"

// parseCertificates reads every certificate of a PEM text, and takes none where one cannot be read:
// etcd reads the same file, and would leave that one out silently.
func parseCertificates(data []byte) (all []*x509.Certificate, err error) {
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		all = append(all, cert)
	}
	if n := bytes.Count(data, []byte(begins)); n == 0 || n != len(all) {
		return nil, spoiled(data, len(all)+1, n)
	}
	return all, nil
}

// spoiled says what editors and copying did to a PEM text, and how to mend it.
func spoiled(data []byte, which, of int) error {
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")), bytes.HasPrefix(data, []byte("\xfe\xff")), bytes.IndexByte(data, 0) >= 0:
		return errors.New("it is saved as UTF-16: save it as UTF-8 or ASCII")
	case bytes.HasPrefix(data, []byte("\xef\xbb\xbf")):
		return errors.New("it begins with a byte order mark: save it as UTF-8 without one")
	case of == 0:
		return errors.New("want PEM with a block of type CERTIFICATE")
	case bytes.Contains(data, []byte("-----"+begins)):
		return errors.New("two certificates are glued together: begin a new line before " + begins)
	case bytes.Contains(data, []byte(" "+begins)), bytes.Contains(data, []byte("\t"+begins)):
		return errors.New("its lines are indented: remove the spaces in front of them")
	}
	return fmt.Errorf("certificate %d of %d is cut off or damaged: copy the file again", which, of)
}

// EncodeCertificates gives certificates as they stand in ca.crt.
func EncodeCertificates(all ...*x509.Certificate) (out []byte) {
	for _, cert := range all {
		out = append(out, encodeCertificate(cert)...)
	}
	return out
}

func encodeCertificate(cert *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})
}
