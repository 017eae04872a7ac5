package admission

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
)

// Renewal keeps a host's certificates and its ca.crt current. The host's agent uses it.
type Renewal struct {
	Host string
	Key  *identity.Key
	// Fleet is where the host reads the signed list, which also has the CA's address.
	Fleet identity.Source
	// Dir has host.crt and ca.crt. The agent cannot write in Dir, so they must be links into Kept, where it
	// can.
	Dir, Kept string
	// NeedsToken reports whether the host needs a new Kubernetes token before its certificate is due. It may be nil.
	NeedsToken func(ctx context.Context, now time.Time) bool
}

// Renew updates ca.crt from the signed list. It then asks the CA for a new certificate if the old one is
// due or no longer fits, or if the host needs a new token. Their users read both files anew for each
// connection.
//
// renews is false if Suffrage does not renew this host's certificate: there is no signed list, the list
// lacks the host, or host.crt is missing or the owner's own link.
func (r Renewal) Renew(ctx context.Context, now time.Time) (renews bool, err error) {
	list, err := r.Fleet.LoadList()
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return true, err
	}
	self, listed := list.Roster().ByName(r.Host)
	cert, err := identity.LoadCertificate(filepath.Join(r.Dir, "host.crt"))
	ours, notReplaceable := r.checkReplaceable("host.crt")
	if !listed || errors.Is(err, fs.ErrNotExist) || !ours {
		return false, nil
	}
	if err := errors.Join(r.updateTrustedCAs(list), r.refreshEndpointTrust(self)); err != nil {
		return true, err
	}
	current := err == nil && now.Before(identity.RenewAt(cert)) && r.checkCertificate(cert, self, now) == nil
	if current && (r.NeedsToken == nil || !r.NeedsToken(ctx, now)) {
		return true, nil
	}
	if notReplaceable != nil {
		return true, notReplaceable
	}
	return true, r.requestCertificate(ctx, list, self, now)
}

// Datastore renews datastore.crt, the certificate for clients of this host's endpoint, if it exists and is
// due. The host signs it itself, without the CA.
func (r Renewal) Datastore(now time.Time) error {
	const name = "datastore.crt"
	if _, err := r.Fleet.LoadList(); err != nil {
		return nil // a person renews it
	}
	cert, err := identity.LoadCertificate(filepath.Join(r.Dir, name))
	if errors.Is(err, fs.ErrNotExist) || err == nil && now.Before(identity.RenewAt(cert)) {
		return nil
	}
	if err != nil {
		return err
	}
	if ours, err := r.checkReplaceable(name); err != nil || !ours {
		return err
	}
	text, err := identity.RenewDatastore(cert, r.Key)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(r.Kept, name), text, 0o644)
}

// checkReplaceable finds out whether the agent may replace a file in Dir. A link into Kept is ours. Any
// other link is the owner's, and stays as it is. A file that is no link is ours too, but cannot be replaced
// yet: the error says how to make it a link.
func (r Renewal) checkReplaceable(name string) (ours bool, err error) {
	file := filepath.Join(r.Dir, name)
	to, err := os.Readlink(file)
	if err != nil {
		return true, advice.Errorf("the agent of %s may not replace %s: run there: %s", r.Host, file, advice.Sudo("suffrage standby prepare").There())
	}
	return to == filepath.Join(r.Kept, name), nil
}

// updateTrustedCAs writes ca.crt if the signed list has another one.
func (r Renewal) updateTrustedCAs(list *identity.List) error {
	if current, err := os.ReadFile(r.Fleet.Authority); list.CA == "" || err == nil && string(current) == list.CA {
		return nil
	}
	ours, err := r.checkReplaceable("ca.crt")
	if err != nil || !ours {
		return err
	}
	return durable.WriteFile(filepath.Join(r.Kept, "ca.crt"), []byte(list.CA), 0o644)
}

// refreshEndpointTrust keeps the fleet's CAs current in the file that clients of the datastore endpoint trust.
func (r Renewal) refreshEndpointTrust(self identity.RosterHost) error {
	if ours, err := r.checkReplaceable(identity.EndpointTrustFile); err != nil || !ours {
		return nil // the host has no such file, or it is the owner's
	}
	file := filepath.Join(r.Kept, identity.EndpointTrustFile)
	current, _ := os.ReadFile(file) // without it the endpoint's certificate is new
	ca, err := os.ReadFile(r.Fleet.Authority)
	if err != nil {
		return err
	}
	text, err := identity.EndpointTrust(current, r.Key, self, ca)
	if err != nil || bytes.Equal(text, current) {
		return err
	}
	return durable.WriteFile(file, text, 0o644)
}

// saveFormerCertificate adds host.crt to the former certificates if the next one is from another CA. A
// running API server may trust only the old CA, so the endpoint must still be able to offer it.
func (r Renewal) saveFormerCertificate(next *x509.Certificate, now time.Time) error {
	old, err := identity.LoadCertificate(filepath.Join(r.Dir, "host.crt"))
	if err != nil || bytes.Equal(old.AuthorityKeyId, next.AuthorityKeyId) {
		return nil
	}
	file := filepath.Join(r.Kept, identity.FormerCertificatesFile)
	others := slices.DeleteFunc(identity.FormerCertificates(file, now), old.Equal)
	return durable.WriteFile(file, identity.EncodeCertificates(slices.Insert(others, 0, old)...), 0o644)
}

// checkCertificate returns why peers would refuse a certificate for this host, or nil. It checks only
// against the first CA in ca.crt, which is the one that stays after a replacement. It ignores that a
// certificate expires soon.
func (r Renewal) checkCertificate(cert *x509.Certificate, self identity.RosterHost, now time.Time) error {
	authorities, err := identity.LoadAuthorities(r.Fleet.Authority)
	if err != nil {
		return err
	}
	for _, p := range identity.CheckCertificate(cert, self, authorities[:1], now) {
		if p.Code != identity.CertificateExpiring {
			return errors.New(p.Detail)
		}
	}
	return nil
}

// requestCertificate gets a new certificate from the CA, checks it, and writes it to host.crt. With K3s it
// also writes the new kubeconfig.
func (r Renewal) requestCertificate(ctx context.Context, list *identity.List, self identity.RosterHost, now time.Time) error {
	n := Newcomer{Key: r.Key, Host: self, Authority: list.Authority}
	answer, err := n.sendRequest(ctx, "/v1/renew", "", r.Fleet.Signs)
	at := list.Signer().Name
	if errors.Is(err, ErrNoAnswer) {
		return NoAnswer(list)
	}
	if err != nil {
		return fmt.Errorf("the fleet's authority on %s gives no new certificate: %w", at, err)
	}
	cert, err := identity.ParseCertificate([]byte(answer.Certificate))
	if err == nil {
		err = r.checkCertificate(cert, self, now)
	}
	if err != nil {
		return fmt.Errorf("the new certificate from the fleet's authority on %s cannot be used: %w", at, err)
	}
	if answer.Kubeconfig != "" { // first, because nothing would ask again once the new certificate is written
		if err := durable.WriteFile(filepath.Join(r.Kept, KubeconfigFile), []byte(answer.Kubeconfig), 0o600); err != nil {
			return err
		}
	}
	if err := r.saveFormerCertificate(cert, now); err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(r.Kept, "host.crt"), []byte(answer.Certificate), 0o644)
}

// Renewed reports whether the host.crt in dir is from the only CA of the fleet's newest list.
func Renewed(dir string, fleet identity.Source) bool {
	l, listErr := fleet.LoadList()
	cert, certErr := identity.LoadCertificate(filepath.Join(dir, "host.crt"))
	if listErr != nil || certErr != nil {
		return false
	}
	ca, err := identity.ParseCertificate([]byte(l.CA))
	return err == nil && cert.CheckSignatureFrom(ca) == nil
}

// NoAnswer returns the error for a CA that does not answer, with the command that starts it.
func NoAnswer(l *identity.List) error {
	return advice.Errorf("the fleet's authority on %s does not answer: run there: %s",
		l.Signer().Name, advice.Sudo("systemctl start suffrage-authority").There())
}

// KubeconfigFile is the name of a kubeconfig. A host has Answer.Kubeconfig there in Kept, and the CA has
// its own in its folder.
const KubeconfigFile = "kubeconfig"

// Renew answers POST /v1/renew with a new certificate. The host must be on the list with this name, address
// and key.
func (s *Server) Renew(w http.ResponseWriter, req *http.Request) {
	s.serveHostRequest(w, req, s.handleRenew)
}

// IsListed asks the fleet that made the code whether it lists this host with its name, address and key. The
// code is not sent, and the list does not change.
func (n Newcomer) IsListed(ctx context.Context, c Code) (bool, error) {
	_, err := n.sendRequest(ctx, "/v1/renew", "", c.MatchesFleet)
	if r, ok := errors.AsType[*Refused](err); ok && r.Reason == NotListed {
		return false, nil
	}
	return err == nil, err
}

// handleRenew signs a new certificate for a listed host, and with K3s issues a new kubeconfig. The list
// does not change.
func (s *Server) handleRenew(ctx context.Context, r Request, h identity.RosterHost) (*Answer, error) {
	s.mu.Lock()
	authority, list := s.authority, s.list
	s.mu.Unlock()
	certificate, err := authority.Sign([]byte(r.Certificate), list.Roster(), s.validity)
	if _, ok := errors.AsType[*identity.RequestRefusedError](err); ok { // its text would tell a stranger about the list
		return nil, newRefused(NotListed, "the authority's list of hosts does not have this host with this name, address and key")
	}
	if err != nil {
		return nil, err
	}
	_, hasRoot := list.Roots[h.Name]
	kubeconfig, err := s.issueKubeconfig(ctx, h, hasRoot)
	if err != nil {
		return nil, err
	}
	s.log.Info("signed a new certificate", "subject", h.Name)
	return &Answer{Certificate: string(certificate), Kubeconfig: kubeconfig}, nil
}
