package admission

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"suffrage/internal/base/identity"
)

// fakeRegister is etcd. It keeps every list that it ever stored.
type fakeRegister struct {
	mu     sync.Mutex
	stored [][]byte
	voters []string
	down   bool
	// before runs once, between a Load and its Swap. lostAnswer stores the next list, and reports an error.
	before     func()
	lostAnswer bool
}

var errDown = errors.New("no quorum")

func (r *fakeRegister) Load(context.Context) ([]byte, string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.down {
		return nil, "", errDown
	}
	if len(r.stored) == 0 {
		return nil, "0", nil
	}
	return r.stored[len(r.stored)-1], strconv.Itoa(len(r.stored)), nil
}

func (r *fakeRegister) Swap(_ context.Context, version string, text []byte) (bool, error) {
	if before := r.before; before != nil {
		r.before = nil
		before()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if version != strconv.Itoa(len(r.stored)) {
		return false, nil
	}
	if r.stored = append(r.stored, text); r.lostAnswer {
		r.lostAnswer = false
		return false, errDown
	}
	return true, nil
}

func (r *fakeRegister) Voters(context.Context) ([]string, error) { return r.voters, nil }

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// fleet has the voters h1 to h3 and the standby h4, from an older version. Its CA is on h1.
type fleet struct {
	*rig
	roots map[string]*identity.Key
	takes map[string]Takeover
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{rig: newRig(t), roots: map[string]*identity.Key{}, takes: map[string]Takeover{}}
	f.etcd.voters = []string{"h1", "h2", "h3"}
	f.probePort = func(context.Context, string, netip.AddrPort, *identity.Authority) etcdProbe { return etcdProbe{} }
	for i := byte(1); i <= 4; i++ {
		name := fmt.Sprint("h", i)
		if i > 1 {
			f.must(f.add(f.Server, i))
		}
		key, err := identity.GenerateKey()
		f.must(err)
		f.roots[name] = key
		f.agents.roots[name], err = key.Root()
		f.must(err)
	}
	return f
}

func (f *fleet) add(ca *Server, i byte) error {
	h := f.newcomer(i).Host
	return ca.editAndSign(f.t.Context(), func(l *identity.List) (bool, error) { return addHost(l, h) })
}

func (f *fleet) chooseHolders(w OwnerRequest) Copied {
	f.t.Helper()
	c, err := f.handleCopies(f.t.Context(), w)
	f.must(err)
	return c.(Copied)
}

// newTakeover is that of a host which has the list that h1 has when this is first called.
func (f *fleet) newTakeover(host string) Takeover {
	if _, ok := f.takes[host]; !ok {
		own := ListIn(f.t.TempDir())
		f.must(errors.Join(own.Write(f.List()), os.WriteFile(own.Authority, f.ca, 0o644)))
		f.takes[host] = Takeover{Options: f.options(filepath.Join(f.t.TempDir(), "ca")), Host: host, Root: f.roots[host], Fleet: own}
	}
	return f.takes[host]
}

// takeOver returns the CA that runs on the host afterwards.
func (f *fleet) takeOver(host string) *Server {
	f.t.Helper()
	_, err := f.newTakeover(host).Take(f.t.Context())
	f.must(err)
	s, err := New(f.newTakeover(host).Options)
	f.must(err)
	s.probePort = f.probePort
	return s
}

// checkOneHistory fails if two lists that left a CA compete, or if one has the CA's key in it.
func (f *fleet) checkOneHistory() {
	f.t.Helper()
	var last uint64
	for _, text := range f.etcd.stored {
		var n uint64
		_, body, _ := strings.Cut(string(text), "\n")
		if _, err := fmt.Sscanf(body, `{"number":%d`, &n); err != nil || n <= last {
			f.t.Errorf("list %d follows list %d: %v", n, last, err)
		}
		if last = n; bytes.Contains(text, []byte("PRIVATE KEY")) {
			f.t.Errorf("etcd has a key: %s", text)
		}
	}
	for host, text := range f.agents.have {
		if !slices.ContainsFunc(f.etcd.stored, func(s []byte) bool { return bytes.Equal(s, text) }) {
			f.t.Errorf("%s has a list that etcd never had", host)
		}
	}
}

func TestCopies(t *testing.T) {
	f := newFleet(t)
	opens := func() (hosts []string) {
		for _, name := range []string{"h1", "h2", "h3", "h4"} {
			if c, err := OpenCopy(f.List(), name, f.roots[name]); err == nil && strings.Contains(c.Key, "PRIVATE KEY") {
				hosts = append(hosts, name)
			}
		}
		return hosts
	}
	want := func(when string, hosts ...string) {
		t.Helper()
		if got := opens(); !slices.Equal(got, hosts) {
			t.Errorf("%s: %v open a copy, want %v", when, got, hosts)
		}
	}
	want("in an older fleet")
	f.chooseHolders(OwnerRequest{})
	want("by default", "h1", "h2", "h3")
	if _, err := OpenCopy(f.List(), "h2", f.roots["h4"]); !errors.Is(err, ErrNoCopy) {
		t.Errorf("another host's root key: %v", err)
	}
	f.must(f.removeFromFleet(t.Context(), "h3", true))
	want("after a removal", "h1", "h2", "h4")
	if got := f.List().Exposed(); !slices.Equal(got, []string{"h3"}) {
		t.Errorf("exposed: %v", got)
	}
	if c := f.chooseHolders(OwnerRequest{Holders: []string{"h4"}}); !slices.Equal(c.Former, []string{"h2"}) {
		t.Errorf("former holders: %v", c.Former)
	}
	want("as chosen", "h1", "h4")

	f.agents.roots["h2"] = f.agents.roots["h4"] // an agent lies
	for _, wrong := range []string{"h1", "h2", "h9"} {
		if _, err := f.handleCopies(t.Context(), OwnerRequest{Holders: []string{wrong}}); err == nil {
			t.Errorf("%s got a copy", wrong)
		}
	}
	f.chooseHolders(OwnerRequest{None: true})
	want("offline")
	f.checkOneHistory()
	f.etcd.down = true
	if err := f.add(f.Server, 5); err != nil {
		t.Errorf("a CA without copies needs etcd: %v", err)
	}
}

// TestTakeover: the former CA comes back and signs nothing, with or without agents and etcd.
func TestTakeover(t *testing.T) {
	for _, c := range []struct {
		name         string
		agents, etcd bool
	}{{"all", true, true}, {"only etcd", false, true}, {"only agents", true, false}, {"nobody", false, false}} {
		t.Run(c.name, func(t *testing.T) {
			f := newFleet(t)
			f.chooseHolders(OwnerRequest{})
			h2 := f.takeOver("h2")
			f.agents.cut, f.etcd.down = !c.agents, !c.etcd
			before := f.List()
			if err := f.add(f.Server, 5); err == nil || f.List() != before {
				t.Errorf("h1 signed list %d: %v", f.List().Number, err)
			}
			if knows := c.agents || c.etcd; Inactive(f.dir) != knows {
				t.Errorf("h1's CA is inactive: %t, want %t", !knows, knows)
			}
			f.agents.cut, f.etcd.down = false, false
			f.must(f.add(h2, 6))
			if l := h2.List(); l.Signer().Name != "h2" || !slices.Equal(l.Holders(), []string{"h1", "h3"}) {
				t.Errorf("CA on %s, copies on %v", l.Signer().Name, l.Holders())
			}
			f.checkOneHistory()
		})
	}
}

func TestTakeoverRaces(t *testing.T) {
	t.Run("with a signature", func(t *testing.T) {
		f := newFleet(t)
		f.chooseHolders(OwnerRequest{})
		f.etcd.before = func() { f.takeOver("h2") }
		if err := f.add(f.Server, 5); err == nil {
			t.Error("h1 signed after the takeover")
		}
		f.checkOneHistory()
	})
	t.Run("with a join that it must keep", func(t *testing.T) {
		f := newFleet(t)
		f.chooseHolders(OwnerRequest{})
		f.newTakeover("h2")
		f.agents.cut = true
		f.etcd.before = func() { f.must(f.add(f.Server, 5)) }
		if _, ok := f.takeOver("h2").List().Roster().ByName("h5"); !ok {
			t.Error("the takeover lost h5")
		}
	})
	t.Run("with another one", func(t *testing.T) {
		f := newFleet(t)
		f.chooseHolders(OwnerRequest{})
		var h3 *Server
		f.etcd.before = func() { h3 = f.takeOver("h3") }
		h2 := f.takeOver("h2")
		if f.add(h3, 5) == nil || f.add(h2, 6) != nil {
			t.Error("not only the later one signs")
		}
		f.checkOneHistory()
	})
}

// TestTakeoverContinues stops a takeover at each step. Its CA is inactive until a second run.
func TestTakeoverContinues(t *testing.T) {
	for name, fault := range map[string]func(*fleet, *Takeover){
		"after unpacking":    func(_ *fleet, to *Takeover) { to.Unpacked = func() error { return errDown } },
		"without etcd":       func(f *fleet, _ *Takeover) { f.etcd.down = true },
		"after etcd's write": func(f *fleet, _ *Takeover) { f.etcd.lostAnswer = true },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t)
			f.chooseHolders(OwnerRequest{})
			first := f.newTakeover("h2")
			fault(f, &first)
			if _, err := first.Take(t.Context()); err == nil || !Inactive(first.Dir) {
				t.Fatalf("%v; inactive: %t", err, Inactive(first.Dir))
			}
			f.etcd.down = false
			f.takeOver("h2")
			f.must(f.add(f.takeOver("h2"), 5))
			if Inactive(first.Dir) {
				t.Error("the CA is still inactive")
			}
			f.checkOneHistory()
		})
	}
}

// TestTakeoverDuringReplacement loses the CA's host at each stage. The replacement still ends with a key that the
// lost host never had.
func TestTakeoverDuringReplacement(t *testing.T) {
	for name, etcd := range map[string]etcdProbe{
		"before etcd trusts the new CA": {running: true},
		"before the renewals":           {running: true, trustsCA: true},
		"before etcd forgets the old":   {running: true, trustsCA: true, signedByCA: true, trustsOthers: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t)
			f.chooseHolders(OwnerRequest{})
			f.probePort = func(context.Context, string, netip.AddrPort, *identity.Authority) etcdProbe { return etcd }
			r, err := f.handleReplace(t.Context(), OwnerRequest{})
			if f.must(err); !r.(Replacement).Blocked() {
				t.Fatalf("%+v", r)
			}
			known := string(f.ca)
			etcd = etcdProbe{running: true, trustsCA: true, signedByCA: true}
			h2 := f.takeOver("h2")
			f.must(h2.removeFromFleet(t.Context(), "h1", true))
			_, err = h2.handleReplace(t.Context(), OwnerRequest{})
			f.must(err)
			if l := h2.List(); len(l.Retiring) > 0 || strings.Contains(known, l.CA) {
				t.Errorf("retiring %v; h1 knows the CA: %t", l.Retiring, strings.Contains(known, l.CA))
			}
			if c, err := OpenCopy(h2.List(), "h3", f.roots["h3"]); err != nil || c.Pending {
				t.Errorf("h3's copy: pending %t, %v", c.Pending, err)
			}
		})
	}
}

// TestTakeoverAfterUnsentList: only etcd has the first list of the new CA.
func TestTakeoverAfterUnsentList(t *testing.T) {
	f := newFleet(t)
	f.chooseHolders(OwnerRequest{})
	etcd := etcdProbe{running: true}
	f.probePort = func(context.Context, string, netip.AddrPort, *identity.Authority) etcdProbe { return etcd }
	_, err := f.handleReplace(t.Context(), OwnerRequest{})
	f.must(err)
	f.newTakeover("h2")
	_, err = f.handleInvite(t.Context(), OwnerRequest{})
	f.must(err)
	etcd.trustsCA, f.agents.cut = true, true
	_, err = f.handleReplace(t.Context(), OwnerRequest{})
	f.must(err)
	if len(f.store.Invitations) > 0 {
		t.Error("an invitation outlives its CA")
	}
	if h2 := f.takeOver("h2"); h2.Fingerprint() != f.Fingerprint() {
		t.Error("h2 has the old CA")
	}
}

// TestForeignListInEtcd: any host can write the key, and a restored snapshot brings another fleet's.
func TestForeignListInEtcd(t *testing.T) {
	f, other := newFleet(t), newFleet(t)
	f.chooseHolders(OwnerRequest{})
	other.chooseHolders(OwnerRequest{})
	other.probePort = func(context.Context, string, netip.AddrPort, *identity.Authority) etcdProbe {
		return etcdProbe{running: true}
	}
	_, err := other.handleReplace(t.Context(), OwnerRequest{}) // so its list has a handover
	f.must(err)
	forged := fmt.Appendf(nil, "x\n"+`{"retiring":[{"ca":%q}],"handover":{}}`, f.Fingerprint())
	for i, text := range [][]byte{forged, other.List().Text(), f.etcd.stored[0]} {
		f.etcd.stored = append(f.etcd.stored, text)
		f.must(f.add(f.Server, byte(5+i)))
	}

	// h2 has replaced the CA, and etcd trusts the old one for a last moment.
	h2 := f.takeOver("h2")
	h2.probePort = func(context.Context, string, netip.AddrPort, *identity.Authority) etcdProbe {
		return etcdProbe{running: true, trustsCA: true, signedByCA: true, trustsOthers: true}
	}
	_, err = h2.handleReplace(t.Context(), OwnerRequest{})
	f.must(err)
	if err := f.add(f.Server, 9); err == nil {
		t.Error("the old CA overwrote the new one's list")
	}
}

func TestRemoteOwner(t *testing.T) {
	f := newFleet(t)
	f.chooseHolders(OwnerRequest{})
	f.run(t)
	stranger, err := identity.GenerateKey()
	f.must(err)
	for _, c := range []struct {
		key        *identity.Key
		verb, want string
	}{
		{f.roots["h2"], "invite", ""},
		{f.roots["h2"], "copies", "no such command"},
		{f.roots["h4"], "invite", "h4 is no voter"},
		{stranger, "invite", "does not know"},
	} {
		var i Invited
		err := RemoteCommand(t.Context(), c.key, ListIn(f.dir), c.verb, OwnerRequest{}, &i)
		if c.want == "" && (err != nil || i.Code == "") || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", c.verb, err, c.want)
		}
	}
}

// h1 was off while h2 took the CA over, so its own list still names h1.
func TestFormerSignerLearnsOfTakeover(t *testing.T) {
	f := newFleet(t)
	f.chooseHolders(OwnerRequest{})
	stored := f.newTakeover("h1").Fleet
	taken := f.takeOver("h2").List()
	trusted, err := identity.LoadAuthorities(f.source.Authority)
	f.must(err)
	foreign, _, err := Reset(filepath.Join(t.TempDir(), "ca"), "h3", taken, trusted)
	f.must(err)
	for _, c := range []struct {
		name   string
		ofH3   *identity.List
		signer string // empty: the CA is unknown
	}{{"nobody answers", nil, "h1"}, {"an unknown CA", foreign, ""}, {"a takeover", taken, "h2"}} {
		l, err := NewestList(t.Context(), stored, func(_ context.Context, host string, _ uint64) ([]byte, error) {
			if host != "h3" || c.ofH3 == nil {
				return nil, errors.New("no answer")
			}
			return c.ofH3.Text(), nil
		})
		if c.signer == "" && !errors.Is(err, identity.ErrUnknownSigner) || c.signer != "" && (err != nil || l.Signer().Name != c.signer) {
			t.Errorf("%s: %v, %v; want the CA on %q", c.name, l, err, c.signer)
		}
	}
}

func TestReset(t *testing.T) {
	f := newFleet(t)
	trusted, err := identity.LoadAuthorities(f.source.Authority)
	f.must(err)
	dir := filepath.Join(t.TempDir(), "ca")
	first, own, err := Reset(dir, "h2", f.List(), trusted)
	f.must(err)
	if _, again, err := Reset(dir, "h2", first, append(trusted, own.Certificate())); err != nil || !again.Certificate().Equal(own.Certificate()) {
		t.Fatalf("a second run made another CA: %v", err)
	}
	s, err := New(f.options(dir))
	f.must(err)
	etcd := etcdProbe{running: true}
	s.probePort = func(context.Context, string, netip.AddrPort, *identity.Authority) etcdProbe { return etcd }
	if s.continueReplacement(t.Context()); s.isPreferredCA() || len(s.List().Holders()) > 0 {
		t.Error("hosts are to renew before etcd trusts the new CA")
	}
	etcd = etcdProbe{running: true, trustsCA: true, signedByCA: true}
	s.continueReplacement(t.Context())
	if l := s.List(); l.CA != string(identity.EncodeCertificates(own.Certificate())) || len(l.Retiring) > 0 || len(l.Holders()) != 2 {
		t.Errorf("retiring %v, copies on %v", l.Retiring, l.Holders())
	}
}
