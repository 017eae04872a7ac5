package admission

import (
	"context"
	"net/netip"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/internal/base/identity"
)

// TestReplace: a new authority signs only when every etcd trusts it, and the old one goes only when every etcd shows a
// certificate of the new one.
func TestReplace(t *testing.T) {
	r := newRig(t)
	h2 := r.newRenewal(t, 2)
	var restarted, forgot atomic.Bool
	shows := func(by *identity.Authority) bool {
		cert, err := identity.LoadCertificate(h2.Dir + "/host.crt")
		if err != nil {
			t.Error(err)
			return false
		}
		return cert.CheckSignatureFrom(by.Certificate()) == nil
	}
	r.probePort = func(_ context.Context, host string, at netip.AddrPort, by *identity.Authority) etcdProbe {
		if host == "h2" && at.Port() != 2479 && at.Port() != peerPort {
			t.Errorf("the etcd of h2 is asked at %s", at)
		}
		if host != "h2" {
			return etcdProbe{} // it has no vote
		}
		return etcdProbe{running: true, trustsCA: restarted.Load(), signedByCA: shows(by), trustsOthers: !forgot.Load()}
	}
	r.etcdAt = map[netip.Addr]netip.AddrPort{hostN(2).Address: netip.MustParseAddrPort("127.0.0.1:2479")}
	r.run(t)
	begun := false
	old := r.Fingerprint()
	step := func(want Replacement, trusted int) {
		t.Helper()
		var got Replacement
		if err := r.command(t, "replace", OwnerRequest{Continue: begun}, &got); err != nil {
			t.Fatal(err)
		}
		begun = true
		all, err := identity.LoadAuthorities(r.source.Authority)
		if err != nil || len(all) != trusted || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v with %d authorities, %v; want %+v with %d", got, len(all), err, want, trusted)
		}
		if l := r.List(); l.CA != string(identity.EncodeCertificates(all...)) {
			t.Errorf("the hosts get another ca.crt: %s", l.CA)
		}
	}
	if r.List().Replacing() {
		t.Error("operations are refused before the replacement has begun")
	}
	step(Replacement{Restart: []string{"h2"}}, 2)
	step(Replacement{Restart: []string{"h2"}}, 2)
	if r.Fingerprint() != old {
		t.Error("an authority signs that nobody trusts")
	}
	restarted.Store(true)
	for range 2 {
		step(Replacement{Waits: []string{"h2: it has not renewed its certificate yet"}}, 2)
	}
	if r.Fingerprint() == old {
		t.Error("the old authority signs still")
	}
	if _, err := h2.Renew(t.Context(), time.Now()); err != nil || !shows(r.authority) {
		t.Errorf("h2 has no certificate of the new authority: %v", err)
	}
	step(Replacement{Done: true, Restart: []string{"h2"}}, 1)
	if len(r.List().Retiring) == 0 || !r.List().Replacing() {
		t.Error("the replacement counts as complete, and etcd trusts the old authority")
	}
	forgot.Store(true)
	for range 2 {
		step(Replacement{Done: true}, 1)
	}
	if left := r.List().Retiring; len(left) > 0 || r.List().Replacing() {
		t.Errorf("still to be replaced: %v", left)
	}
	var i Invited
	if err := r.command(t, "invite", OwnerRequest{}, &i); err != nil {
		t.Fatal(err)
	}
	code, err := ParseCode(i.Code)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.newcomer(3).Join(t.Context(), code); err != nil {
		t.Errorf("a host that joins now: %v", err)
	}

	key, number := r.Fingerprint(), r.List().Number
	r.openServer()
	if r.Fingerprint() != key || r.List().Number != number {
		t.Errorf("after a restart: the key %s, list %d", r.Fingerprint(), r.List().Number)
	}
}
