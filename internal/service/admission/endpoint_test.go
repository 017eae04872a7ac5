package admission

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"suffrage/internal/base/identity"
)

// A host keeps what the running clients of its datastore endpoint trust, while the CA is replaced.
func TestEndpointKeepsItsCertificates(t *testing.T) {
	r := newRig(t)
	h2 := r.newRenewal(t, 2)
	r.probePort = func(context.Context, string, netip.AddrPort, *identity.Authority) etcdProbe { return etcdProbe{} }
	self, _ := r.List().Roster().ByName("h2")
	trust, former := filepath.Join(h2.Kept, identity.EndpointTrustFile), filepath.Join(h2.Kept, identity.FormerCertificatesFile)
	anchor, err := identity.EndpointTrust(nil, h2.Key, self, nil)
	r.must(errors.Join(err, os.WriteFile(trust, anchor, 0o644), os.Symlink(trust, filepath.Join(h2.Dir, identity.EndpointTrustFile))))
	r.run(t)
	renew := func(now time.Time) *identity.List {
		_, err := h2.Renew(t.Context(), now)
		r.must(err)
		return r.List()
	}
	old, err := identity.LoadCertificate(filepath.Join(h2.Dir, "host.crt"))
	r.must(err)
	renew(identity.RenewAt(old))
	if kept := identity.FormerCertificates(former, time.Now()); len(kept) > 0 {
		t.Error("it keeps a certificate of the current CA")
	}
	old, err = identity.LoadCertificate(filepath.Join(h2.Dir, "host.crt"))
	r.must(errors.Join(err, r.command(t, "replace", OwnerRequest{}, &Replacement{})))
	l := renew(time.Now())
	if kept := identity.FormerCertificates(former, time.Now()); len(kept) != 1 || !kept[0].Equal(old) {
		t.Errorf("it keeps %d former certificates, and should keep the last one", len(kept))
	}
	if now, _ := os.ReadFile(trust); !bytes.Equal(now, append(anchor, l.CA...)) {
		t.Errorf("want the same certificate of the endpoint, and the new CA:\n%s", now)
	}
}
