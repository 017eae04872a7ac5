package admission

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/identity"
)

// newRenewal is a host of the fleet, with a certificate.
func (r *rig) newRenewal(t testing.TB, i byte) Renewal {
	t.Helper()
	n := r.newcomer(i)
	r.mu.Lock()
	err := r.editAndSign(t.Context(), func(l *identity.List) (bool, error) { return addHost(l, n.Host) })
	r.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	csr, err := identity.Request(n.Key, n.Host.Name, n.Host.Address)
	if err != nil {
		t.Fatal(err)
	}
	// With the usual validity, a renewal within the same second would give the very same certificate.
	cert, err := r.authority.Sign(csr, r.List().Roster(), identity.DefaultValidity-time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	renewal := Renewal{Host: n.Host.Name, Key: n.Key, Fleet: ListIn(r.dir), Dir: t.TempDir(), Kept: t.TempDir()}
	if err := os.WriteFile(filepath.Join(renewal.Kept, "host.crt"), cert, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(filepath.Join(renewal.Kept, "host.crt"), filepath.Join(renewal.Dir, "host.crt")); err != nil {
		t.Fatal(err)
	}
	return renewal
}

func TestRenewal(t *testing.T) {
	r := newRig(t)
	h2 := r.newRenewal(t, 2)
	file, kept := filepath.Join(h2.Dir, "host.crt"), filepath.Join(h2.Kept, "host.crt")
	certificate := func() *x509.Certificate {
		t.Helper()
		c, err := identity.LoadCertificate(file)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	first := certificate()
	try := func(now time.Time, want string) {
		t.Helper()
		renews, err := h2.Renew(t.Context(), now)
		if !renews || (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("renews %t, %v, want %q", renews, err, want)
		}
	}
	due := identity.RenewAt(first)
	try(due.Add(-time.Second), "")
	try(due, "on h1 does not answer: run there: sudo systemctl start suffrage-authority")
	if !certificate().Equal(first) {
		t.Error("it has another certificate")
	}
	r.run(t)
	try(due.Add(-time.Second), "")
	if !certificate().Equal(first) {
		t.Error("it was renewed too early")
	}
	try(due, "")
	if certificate().Equal(first) {
		t.Error("it was not renewed")
	}

	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if renews, err := h2.Renew(t.Context(), due); renews || err != nil {
		t.Errorf("without a certificate: %t, %v", renews, err)
	}
	if err := os.Rename(kept, file); err != nil {
		t.Fatal(err)
	}
	try(identity.RenewAt(certificate()), "sudo suffrage standby prepare")
	if err := errors.Join(os.Rename(file, kept+".own"), os.Symlink(kept+".own", file)); err != nil {
		t.Fatal(err)
	}
	if renews, err := h2.Renew(t.Context(), due); renews || err != nil {
		t.Errorf("a link of the owner's: %t, %v", renews, err)
	}
}

// TestRenewRefuses: only a host of the list, with its name, address and key, gets a new certificate.
func TestRenewRefuses(t *testing.T) {
	r := newRig(t)
	r.run(t)
	h2 := r.newRenewal(t, 2)
	stranger := r.newcomer(3)
	for name, change := range map[string]func(*Renewal){
		"another key":       func(h *Renewal) { h.Key = stranger.Key },
		"another authority": func(h *Renewal) { h.Fleet.Authority = otherAuthority(t) },
	} {
		h := h2
		change(&h)
		cert, err := identity.LoadCertificate(filepath.Join(h.Dir, "host.crt"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := h.Renew(t.Context(), identity.RenewAt(cert)); err == nil {
			t.Errorf("%s: it was renewed", name)
		}
	}
	n := stranger
	_, err := n.sendRequest(t.Context(), "/v1/renew", "", func(identity.Fingerprint) bool { return true })
	if refusalReason(err) != NotListed {
		t.Errorf("a stranger: %v", err)
	}
}

// TestNewAuthority replaces the authority: while ca.crt has both, every host gets a certificate of the new one, and
// the new one signs the list.
func TestNewAuthority(t *testing.T) {
	r := newRig(t)
	h2 := r.newRenewal(t, 2)
	was, number := r.authority, r.List().Number
	newer := filepath.Dir(otherAuthority(t))
	var both []byte
	for _, file := range []string{filepath.Join(newer, "ca.crt"), filepath.Join(r.dir, "ca.crt")} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		both = append(both, text...)
	}
	if err := errors.Join(os.WriteFile(filepath.Join(r.dir, "ca.crt"), both, 0o644), os.Rename(filepath.Join(newer, "ca.key"), filepath.Join(r.dir, "ca.key"))); err != nil {
		t.Fatal(err)
	}
	r.openServer()
	r.run(t)
	if _, err := h2.Renew(t.Context(), time.Now()); err != nil {
		t.Fatal(err)
	}
	cert, err := identity.LoadCertificate(filepath.Join(h2.Dir, "host.crt"))
	if err != nil || cert.CheckSignatureFrom(r.authority.Certificate()) != nil || r.authority.Key().Fingerprint() == was.Key().Fingerprint() {
		t.Errorf("it has no certificate of the new authority: %v", err)
	}
	for deadline := time.Now().Add(time.Minute); r.List().Number == number && time.Now().Before(deadline); time.Sleep(time.Millisecond) {
	}
	if l := r.List(); l.Number != number+1 || !r.authority.Signed(l) || was.Signed(l) {
		t.Errorf("list %d, before %d", l.Number, number)
	}
}

func otherAuthority(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	if _, err := identity.NewAuthority(dir); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "ca.crt")
}

// FuzzRenew sends anything to the renewal, as a stranger and as a host of the list. The stranger gets and learns
// nothing. The host gets certificates for its own key, name and address.
func FuzzRenew(f *testing.F) {
	r := newRig(f)
	stranger, listed := r.newcomer(5), r.newcomer(2)
	if err := r.editAndSign(f.Context(), func(l *identity.List) (bool, error) { return addHost(l, listed.Host) }); err != nil {
		f.Fatal(err)
	}
	shown := map[bool]*x509.Certificate{}
	for is, n := range map[bool]Newcomer{true: listed, false: stranger} {
		var err error
		if shown[is], err = x509.ParseCertificate(clientCertificate(f, n.Key)); err != nil {
			f.Fatal(err)
		}
		for _, as := range []Newcomer{n, {Key: n.Key, Host: listed.Host}, {Key: n.Key, Host: hostN(1)}} {
			csr, err := identity.Request(as.Key, as.Host.Name, as.Host.Address)
			if err != nil {
				f.Fatal(err)
			}
			body, err := json.Marshal(Request{Certificate: string(csr), Now: time.Now()})
			if err != nil {
				f.Fatal(err)
			}
			f.Add(body, is)
		}
	}
	f.Add([]byte(`{"certificate_request":1}`), true)
	f.Fuzz(func(t *testing.T, body []byte, is bool) {
		r.limiter = rateLimiter{}
		req := httptest.NewRequest(http.MethodPost, "/v1/renew", bytes.NewReader(body))
		req.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{shown[is]}}
		w := httptest.NewRecorder()
		r.Renew(w, req)
		if w.Code != http.StatusOK {
			if w.Code != http.StatusForbidden || strings.Contains(w.Body.String(), "h1") || strings.Contains(w.Body.String(), "SHA256") {
				t.Errorf("%q: %d %s", body, w.Code, w.Body)
			}
			return
		}
		var a Answer
		if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil || !is || a.List != "" {
			t.Fatalf("%q: listed %t, %v: %s", body, is, err, w.Body)
		}
		cert, err := identity.ParseCertificate([]byte(a.Certificate))
		if err != nil {
			t.Fatal(err)
		}
		if p := identity.CheckCertificate(cert, listed.Host, []*x509.Certificate{r.authority.Certificate()}, time.Now()); len(p) > 0 || len(cert.DNSNames) != 2 || len(cert.IPAddresses) != 3 {
			t.Errorf("%q: %v, for %v and %v", body, p, cert.DNSNames, cert.IPAddresses)
		}
	})
}

// The certificate for clients of the datastore endpoint is renewed for the same key, without that key and without the
// authority.
func TestDatastoreRenews(t *testing.T) {
	r := newRig(t)
	h2 := r.newRenewal(t, 2)
	if err := h2.Datastore(time.Now()); err != nil {
		t.Errorf("there is none: %v", err)
	}
	key, err := identity.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	text, err := identity.Datastore(key, "h2", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	file, kept := filepath.Join(h2.Dir, "datastore.crt"), filepath.Join(h2.Kept, "datastore.crt")
	if err := errors.Join(os.WriteFile(kept, text, 0o644), os.Symlink(kept, file)); err != nil {
		t.Fatal(err)
	}
	first, err := identity.LoadCertificate(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		now     time.Time
		renewed bool
	}{{identity.RenewAt(first).Add(-time.Second), false}, {identity.RenewAt(first), true}} {
		if err := h2.Datastore(test.now); err != nil {
			t.Fatal(err)
		}
		now, err := identity.LoadCertificate(file)
		if err != nil || now.Equal(first) == test.renewed {
			t.Errorf("%s: renewed %t, %v", test.now, !now.Equal(first), err)
		}
		if err := identity.CheckDatastore(now, first, time.Now()); err != nil {
			t.Errorf("the endpoint refuses it: %v", err)
		}
		if life := now.NotAfter.Sub(now.NotBefore) - first.NotAfter.Sub(first.NotBefore); life.Abs() > time.Second {
			t.Errorf("its life differs by %s", life)
		}
	}
}
