package admission

import (
	"context"
	"errors"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
)

// revokingFleet has copies on h2 and h3. h4 joined with an older version, and h5 with this one.
type revokingFleet struct {
	*fleet
	// older is a host whose member has no revocation list, and silent one whose member does not answer.
	older, silent netip.Addr
}

func newRevokingFleet(t *testing.T) *revokingFleet {
	f := &revokingFleet{fleet: newFleet(t)}
	f.chooseHolders(OwnerRequest{})
	f.must(f.add(f.Server, 5))
	f.probeRevocation = func(_ context.Context, at netip.AddrPort, _ *identity.Authority, _ identity.Fingerprint) (bool, error) {
		if h, _ := f.List().Roster().ByAddress(at.Addr()); at.Addr() == f.silent || !slices.Contains(f.etcd.voters, h.Name) {
			return false, errDown
		}
		return at.Addr() != f.older, nil
	}
	return f
}

func (f *revokingFleet) host(name string) identity.RosterHost {
	h, _ := f.List().Roster().ByName(name)
	return h
}

func (f *revokingFleet) editList(edit listEdit) {
	f.t.Helper()
	f.must(f.editAndSign(f.t.Context(), edit))
}

func (f *revokingFleet) removeHost(name string) {
	f.t.Helper()
	f.must(f.removeFromFleet(f.t.Context(), name, true))
}

func (f *revokingFleet) replaceCA() {
	_, err := f.handleReplace(f.t.Context(), OwnerRequest{})
	f.must(err)
}

// exposedHosts checks the revocations, and returns the hosts for which the CA must still be replaced.
func (f *revokingFleet) exposedHosts() string {
	f.t.Helper()
	_, err := f.reconcileRevocations(f.t.Context(), OwnerRequest{})
	f.must(err)
	return strings.Join(f.List().Exposed(), " ")
}

func TestWhenARevocationIsEnough(t *testing.T) {
	giveCopy := func(f *revokingFleet, host string) {
		if _, has := f.agents.roots[host]; !has {
			root, err := f.newcomer(9).Key.Root()
			f.must(err)
			f.agents.roots[host] = root
		}
		f.chooseHolders(OwnerRequest{Holders: []string{host}})
	}
	for name, c := range map[string]struct {
		before func(*revokingFleet)
		remove string
		enough bool
	}{
		"a standby":                 {func(*revokingFleet) {}, "h5", true},
		"from an older version":     {func(*revokingFleet) {}, "h4", false},
		"that one after a new CA":   {(*revokingFleet).replaceCA, "h4", true},
		"a holder after a new CA":   {(*revokingFleet).replaceCA, "h3", false},
		"a holder":                  {func(f *revokingFleet) { giveCopy(f, "h5") }, "h5", false},
		"a former holder":           {func(f *revokingFleet) { giveCopy(f, "h5"); giveCopy(f, "h4") }, "h5", false},
		"that one after another CA": {func(f *revokingFleet) { giveCopy(f, "h5"); giveCopy(f, "h4"); f.replaceCA() }, "h5", true},
		"an older member":           {func(f *revokingFleet) { f.older = f.host("h2").Address }, "h5", false},
		"a silent voter":            {func(f *revokingFleet) { f.silent = f.host("h2").Address }, "h5", false},
		"after an older CA signed": {func(f *revokingFleet) {
			f.editList(func(l *identity.List) (bool, error) { l.Revocable = nil; return true, nil })
		}, "h5", false},
		"with a former address": {func(f *revokingFleet) {
			moved := f.host("h5")
			moved.Address = hostN(9).Address
			f.editList(func(l *identity.List) (bool, error) { return setHostAddress(l, moved, nil) })
		}, "h5", false},
		"during a replacement": {func(f *revokingFleet) {
			f.probePort = func(context.Context, string, netip.AddrPort, *identity.Authority) etcdProbe {
				return etcdProbe{running: true}
			}
			f.replaceCA()
		}, "h5", false},
		"an older key that joined again": {func(f *revokingFleet) {
			h4 := f.host("h4")
			f.removeHost("h4")
			f.editList(func(l *identity.List) (bool, error) { return addHost(l, h4) })
		}, "h4", false},
		"the namesake of an exposed host": {func(f *revokingFleet) { f.removeHost("h4"); f.must(f.add(f.Server, 4)) }, "h4", false},
		"a revoked key that joined again": {func(f *revokingFleet) {
			h5 := f.host("h5")
			f.removeHost("h5")
			f.exposedHosts()
			f.editList(func(l *identity.List) (bool, error) { return addHost(l, h5) })
		}, "h5", true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newRevokingFleet(t)
			c.before(f)
			f.removeHost(c.remove)
			if got := f.exposedHosts(); (got == "") != c.enough {
				t.Errorf("exposed: %q", got)
			}
		})
	}
}

func TestRevocationFollowsTheFleet(t *testing.T) {
	f := newRevokingFleet(t)
	want := func(when, hosts string) {
		t.Helper()
		if got := f.exposedHosts(); got != hosts {
			t.Errorf("%s: exposed %q, want %q", when, got, hosts)
		}
	}
	h2 := f.host("h2").Address
	f.silent = h2
	f.removeHost("h5")
	want("while a voter is off", "h5")
	f.silent = netip.Addr{}
	want("when it is back", "")
	f.silent = h2
	want("when it is off again", "")
	f.silent, f.older = netip.Addr{}, h2
	want("after its downgrade", "h5")
	f.older = netip.Addr{}
	want("after its upgrade", "")
	f.must(f.add(f.Server, 5))
	want("when another host has its address", "h5")
	f.replaceCA()
	want("after a new CA", "")
}

func TestNamesakeSettlesNoAddressThatWasTaken(t *testing.T) {
	f := newRevokingFleet(t)
	namesake, successor := f.newcomer(6).Host, f.newcomer(7).Host
	namesake.Name, successor.Address = "h5", f.host("h5").Address
	for _, next := range []identity.RosterHost{namesake, successor} {
		f.removeHost("h5")
		if got := f.exposedHosts(); got != "" {
			t.Fatalf("before %s joins at %s: exposed %q", next.Name, next.Address, got)
		}
		f.editList(func(l *identity.List) (bool, error) { return addHost(l, next) })
	}
	if got := f.exposedHosts(); got != "h5" {
		t.Errorf("h7 has the address of the first h5: exposed %q", got)
	}
}

func TestRevocationWithK3sEndsOnlyThatToken(t *testing.T) {
	f := newRevokingFleet(t)
	kube, id := &fakeKubernetes{}, TokenID(f.host("h5").Fingerprint)
	f.kubernetes = kube
	f.removeHost("h5")
	if got := f.exposedHosts(); got != "" || !slices.Equal(slices.Compact(kube.revoked), []string{id}) {
		t.Errorf("exposed %q, revoked %v", got, kube.revoked)
	}
}

// The CA stays, so the codes that a thief made on a voter would still work.
func TestRemovalCancelsWhatTheHostLetIn(t *testing.T) {
	f := newRevokingFleet(t)
	stranger := f.newcomer(7).Host
	_, askErr := f.store.NoteAsking(stranger, time.Now())
	_, admitErr := f.handleAdmit(t.Context(), OwnerRequest{Host: stranger.Name, from: "h5"})
	_, inviteErr := f.handleInvite(t.Context(), OwnerRequest{from: "h5"})
	kept, err := f.handleInvite(t.Context(), OwnerRequest{from: "h2"})
	f.must(errors.Join(askErr, admitErr, inviteErr, err))
	f.etcd.lostAnswer = true // the next run finds the host removed, so this one has to do it all
	if err := f.removeFromFleet(t.Context(), "h5", true); err == nil {
		t.Fatal("the removal did not notice the lost answer")
	}
	if left := f.store; len(left.Asking) > 0 || len(left.Invitations) != 1 || left.Invitations[0].ID != kept.(Invited).ID {
		t.Errorf("%+v", left)
	}
}

func TestProbeOfARealMember(t *testing.T) {
	c := membertest.New(t, membertest.Options{Size: 1, TLS: true})
	m := c.Members[0]
	r := newRig(t)
	ca, err := identity.LoadAuthority(filepath.Dir(c.CA))
	r.must(err)
	removed := r.newcomer(2).Host.Fingerprint
	answers := func(want bool) bool {
		return !slices.ContainsFunc([]uint16{EtcdPort, peerPort}, func(port uint16) bool {
			revokes, err := refusesSerialOf(t.Context(), netip.AddrPortFrom(m.Address, port), ca, removed)
			return err != nil || revokes != want
		})
	}
	if !answers(false) {
		t.Error("a host counts as refused before its removal")
	}
	list, err := ca.SignList(identity.List{Number: 1, Hosts: []identity.RosterHost{hostN(1)}, Removed: []identity.Fingerprint{removed}})
	r.must(err)
	r.must(m.Config.Hosts.Write(list))
	polltest.Until(t, membertest.Patience, "both ports refuse it", func() bool { return answers(true) })
	if revokes, err := refusesSerialOf(t.Context(), netip.AddrPortFrom(m.Address, EtcdPort), r.authority, removed); revokes || err == nil {
		t.Errorf("the etcd of another CA counts as an answer: %t, %v", revokes, err)
	}

	m.Signal(syscall.SIGTERM)
	_, err = m.Wait()
	r.must(err)
	m.Config.Hosts = identity.Source{} // as an older version
	m.Start(false, false)
	m.WaitServing()
	if !answers(false) {
		t.Error("a member without the list counts as refusing")
	}
}
