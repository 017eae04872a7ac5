package admission

import (
	"errors"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/probes"
)

func TestMain(m *testing.M) {
	membertest.Main()
	os.Exit(m.Run())
}

// A member that joins while ca.crt changes has the new CA only on its client port. It must be restarted. If it is
// not, it rejects the next restarted peer, and that peer reports it.
func TestMemberThatStartedBeforeTheNewCA(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	r := newRig(t) // its CA is the new one
	c := membertest.New(t, membertest.Options{Size: 2, TLS: true})
	early, late := c.Members[0], c.Members[1]
	stop := func(m *membertest.Member) {
		m.Signal(syscall.SIGTERM)
		_, err := m.Wait()
		r.must(err)
	}
	hostOf := func(m *membertest.Member) identity.RosterHost {
		return identity.RosterHost{Name: m.Name, Address: m.Address}
	}
	stop(early)
	stop(late)
	early.Start(false, false)
	polltest.Until(t, membertest.Patience, "an open peer port", func() bool {
		return probeEtcdPort(t.Context(), "", netip.AddrPortFrom(early.Address, peerPort), r.authority).running
	})
	old, err := os.ReadFile(c.CA)
	r.must(errors.Join(err, os.WriteFile(c.CA, append(old, r.ca...), 0o644)))
	late.Start(false, false)
	early.WaitServing()
	late.WaitServing()

	if v := probeEtcdPort(t.Context(), "", netip.AddrPortFrom(early.Address, EtcdPort), r.authority); !v.trustsCA {
		t.Fatalf("the client port does not have the new CA, so this test proves nothing: %+v", v)
	}
	if v := r.probeEtcd(t.Context(), OwnerRequest{}, hostOf(early), r.authority); !v.running || v.trustsCA {
		t.Errorf("the member that started before the change needs no restart: %+v", v)
	}
	if v := r.probeEtcd(t.Context(), OwnerRequest{}, hostOf(late), r.authority); !v.trustsCA || !v.trustsOthers {
		t.Errorf("the member that started after the change: %+v", v)
	}

	key, err := identity.LoadKey(late.Config.Key)
	r.must(err)
	roster, err := identity.NewRoster([]identity.RosterHost{{Name: late.Name, Address: late.Address, Fingerprint: key.Fingerprint()}})
	r.must(err)
	request, err := identity.Request(key, late.Name, late.Address)
	r.must(err)
	renewed, err := r.authority.Sign(request, roster, 0)
	r.must(errors.Join(err, os.WriteFile(late.Config.Cert, renewed, 0o644)))
	stop(late)
	late.Start(false, false)
	polltest.Until(t, membertest.Patience, "a report of the rejected certificate", func() bool {
		page, err := probes.FetchEtcdMetrics(t.Context(), http.DefaultClient, late.Config.Metrics+"/metrics")
		return err == nil && slices.ContainsFunc(page.CertificateErrors, func(e fitness.CertificateError) bool { return e.ByPeer })
	})
}
