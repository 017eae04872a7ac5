package identity_test

import (
	"testing"
	"time"

	"suffrage/internal/base/identity"
)

// The CA keeps no record of renewals, so one entry has to cover them all.
func TestListRevokesEveryCertificateOfARemovedKey(t *testing.T) {
	r, other := newRig(t), newRig(t)
	list := identity.List{Removed: []identity.Fingerprint{r.key.Fingerprint()}}
	for _, validity := range []time.Duration{time.Hour, 0} {
		for host, want := range map[*rig]bool{r: true, other: false} {
			text, err := r.authority.Sign(request(t, host.key, "h1", host.self.Address.String()), fleetOf(t, host.self), validity)
			if err != nil {
				t.Fatal(err)
			}
			if cert, err := identity.ParseCertificate(text); err != nil || list.Revokes(cert) != want {
				t.Errorf("revoked is not %t: %v", want, err)
			}
		}
	}
}
