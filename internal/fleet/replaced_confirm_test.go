package fleet

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

func TestWhatConfirmsAProof(t *testing.T) {
	listed, key := newListedHost(t)
	roster := (&identity.List{Hosts: []identity.RosterHost{listed}}).Roster()
	signed, unsigned := key.SignReplacement("old", time.Now()).FetchedFrom(listed), identity.Replacement{}.FetchedFrom(listed)
	serving, me := membership.Member{ID: "a", Host: "h1", Responding: true}, membership.Member{ID: "me"}
	var (
		nothing = etcd.Observation{}
		own     = etcd.Observation{ClusterID: "old", Members: []membership.Member{serving, me}}
		other   = etcd.Observation{ClusterID: "new", Members: []membership.Member{serving}}
		sameID  = etcd.Observation{ClusterID: "old", Members: []membership.Member{serving}}
		removed = etcd.Observation{ClusterID: "old", Members: []membership.Member{{ID: "b", Host: "h3", Responding: true}}}
		both    = etcd.Observation{Clusters: []membership.Cluster{{ID: "new"}, {ID: "old"}}, Members: []membership.Member{serving, me}}
		voter   = host.Standing{Datastore: true, Cluster: "old", Member: "me"}
	)

	for name, c := range map[string]struct {
		flavour string
		proof   identity.Replacement
		ob      etcd.Observation
		here    host.Standing
		want    bool
	}{
		"a false claim after a power cut":     {"k3s", signed, nothing, voter, false},
		"a false claim while all is well":     {"k3s", signed, own, voter, false},
		"a standby has no cluster to compare": {"k3s", signed, own, host.Standing{}, false},
		"the new cluster serves":              {"k3s", signed, other, voter, true},
		"it has the old one's ID":             {"k3s", signed, sameID, voter, true},
		"both clusters serve":                 {"k3s", signed, both, voter, true},
		"this member was only removed":        {"k3s", signed, removed, voter, false},
		"a reinstalled host has restored":     {"k3s", unsigned, other, voter, true},
		"a stranger has its address":          {"k3s", unsigned, nothing, voter, false},
		"a listed host with Suffrage's etcd":  {"etcd", signed, nothing, voter, true},
		"a stranger with Suffrage's etcd":     {"etcd", unsigned, other, voter, false},
	} {
		if got := isConfirmed(settings.Settings{Flavour: c.flavour}, roster, c.proof, c.ob, c.here); got != c.want {
			t.Errorf("%s: confirmed is %t, want %t", name, got, c.want)
		}
	}
}

func TestOnlyAMembersSignatureNeedsNoConfirmation(t *testing.T) {
	listed, key := newListedHost(t)
	roster := (&identity.List{Hosts: []identity.RosterHost{listed}}).Roster()
	signed, unsigned := key.SignReplacement("old", time.Now()).FetchedFrom(listed), identity.Replacement{}.FetchedFrom(listed)

	if !isSignedByMember(signed, roster, []string{"h1", "h2", "h3"}) {
		t.Error("the signature of the voter h1 does not count")
	}
	if isSignedByMember(signed, roster, []string{"h2", "h3", "h4"}) {
		t.Error("the signature of the standby h1 counts")
	}
	if isSignedByMember(unsigned, roster, []string{"h1", "h2", "h3"}) {
		t.Error("a stranger at the address of the voter h1 counts")
	}
}

// The voter h2 has stored the claim of a K3s agent. Then the voter h1 signs a proof, before its etcd answers.
func TestAWeakProofHidesNoStrongOne(t *testing.T) {
	voter, voterKey := newListedHost(t)
	standby, standbyKey := newListedHost(t)
	standby.Name, standby.Address = "h4", netip.MustParseAddr("192.0.2.4")
	roster := (&identity.List{Hosts: []identity.RosterHost{voter, standby}}).Roster()
	weak := standbyKey.SignReplacement("old", time.Now()).FetchedFrom(standby)
	strong := voterKey.SignReplacement("old", time.Now()).FetchedFrom(voter)

	s := settings.Settings{Flavour: "k3s"}
	s.Member.DataDir = filepath.Join(t.TempDir(), "etcd")
	members := map[string]string{"h1": "http://192.0.2.1:2380", "h2": "http://192.0.2.2:2380"}
	if err := member.Create(s.Member.DataDir, "h2", members, "old"); err != nil {
		t.Fatal(err)
	}
	find := func(proofs ...identity.Replacement) *identity.Replacement {
		here := host.Standing{Datastore: true, Cluster: "old", Member: "me"}
		return findBindingProof(t.Context(), s, roster, proofs, etcd.Observation{}, here)
	}

	if got := find(weak); got != nil {
		t.Errorf("the claim of a K3s agent keeps h2 off: %+v", got)
	}
	if got := find(weak, strong); got == nil || !got.Key.Equal(strong.Key) {
		t.Errorf("got %+v, want the proof of h1", got)
	}
	if weak.Unconfirmed = false; find(weak) == nil {
		t.Error("a proof that was confirmed earlier does not keep h2 off")
	}
}

// h4 has joined a fleet at an address that no old host knows, and passes its proof on.
func TestAPassedProofLeadsToTheNewFleet(t *testing.T) {
	listed, key := newListedHost(t)
	listed.Name = "h4"
	roster := (&identity.List{Hosts: []identity.RosterHost{listed}}).Roster()
	proof := key.SignReplacement("", time.Now())
	proof.Address = netip.MustParseAddr("2001:db8::9%\x1b[2J")
	proof = proof.FetchedFrom(listed)

	other := newerCluster(settings.Default(), roster, proof)
	if !strings.HasPrefix(other.Text, "2001:db8::9 replaced") || !slices.Equal(other.Hosts, []string{"2001:db8::9", "h4"}) {
		t.Errorf("got %q on %q", other.Text, other.Hosts)
	}
	for flavour, want := range map[string][]string{"k3s": {"https://[2001:db8::9]:2379"}, "etcd": nil} {
		if got := addNewFleet(settings.Settings{Flavour: flavour}, proof, proof).Endpoints; !slices.Equal(got, want) {
			t.Errorf("%s: it asks %q, want %q", flavour, got, want)
		}
	}
}

// leave moves a datastore aside only for a proof that would keep it from starting.
func TestAClaimIsOnlyASuspicionForLeave(t *testing.T) {
	voter, voterKey := newListedHost(t)
	standby, standbyKey := newListedHost(t)
	standby.Name, standby.Address = "h4", netip.MustParseAddr("192.0.2.4")
	roster := (&identity.List{Hosts: []identity.RosterHost{voter, standby}}).Roster()

	s := settings.Default() // without a key and without certificates, it asks no host
	s.Flavour, s.Dir, s.Data = "k3s", t.TempDir(), t.TempDir()
	s.Member.DataDir, s.Etcd.Cert = filepath.Join(s.Data, "etcd"), filepath.Join(s.Dir, "missing.crt")
	members := map[string]string{"h1": "http://192.0.2.1:2380", "h2": "http://192.0.2.2:2380"}
	err := errors.Join(member.Create(s.Member.DataDir, "h2", members, "old"), os.MkdirAll(filepath.Dir(s.HostList().List), 0o700))
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		proof    identity.Replacement
		isProven bool
	}{
		"the word of a K3s agent": {standbyKey.SignReplacement("old", time.Now()).FetchedFrom(standby), false},
		"the same, expired":       {standbyKey.SignReplacement("old", time.Now()).WithExpiry(true), false},
		"the same, confirmed":     {standbyKey.SignReplacement("old", time.Now()), true},
		"the word of a voter":     {voterKey.SignReplacement("old", time.Now()).FetchedFrom(voter), true},
	} {
		if err := s.HostList().KeepReplacement(c.proof); err != nil {
			t.Fatal(err)
		}
		if proven, isClaimed := findReplacement(t.Context(), s, roster); (proven != nil) != c.isProven || isClaimed == c.isProven {
			t.Errorf("%s: proven by %+v, claimed %t", name, proven, isClaimed)
		}
	}
}

func TestWhichProofsConcernADatastore(t *testing.T) {
	var s settings.Settings
	s.Member.DataDir = filepath.Join(t.TempDir(), "etcd")
	if err := member.Create(s.Member.DataDir, "h2", map[string]string{"h2": "http://192.0.2.2:2380"}, "old"); err != nil {
		t.Fatal(err)
	}
	before, after := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	if err := os.Chtimes(filepath.Join(s.Member.DataDir, "member"), after.Add(time.Hour), after.Add(time.Hour)); err != nil { // a later start
		t.Fatal(err)
	}
	elsewhere := netip.MustParseAddr("192.0.2.9")
	own, passed := identity.Replacement{At: after}, identity.Replacement{At: after, Address: elsewhere}
	survived := func(r identity.Replacement) identity.Replacement { r.KeptRunning = true; return r }
	type proofs = []identity.Replacement

	for name, c := range map[string]struct {
		proofs proofs
		want   int
	}{
		"an old datastore":                    {proofs{own, passed}, 2},
		"it has rejoined by K3s's steps":      {proofs{{At: before}, {At: before, Cluster: "earlier"}}, 0},
		"a copy of the cluster that is named": {proofs{{At: before, Cluster: "mine"}}, 1},
		"it ran on beside the restore's own":  {proofs{survived(own)}, 1},
		"it ran on beside a passed one":       {proofs{survived(passed), passed}, 0},
		"it has outlived a passed one":        {proofs{own.WithExpiry(true), passed}, 1},
		"a later restore is passed on":        {proofs{survived(passed), {At: after.Add(time.Hour), Address: elsewhere}}, 1},
		"the restore's own still counts":      {proofs{survived(passed), own}, 1},
	} {
		if got := selectRelevantProofs(s, c.proofs, host.Standing{Cluster: "mine"}); len(got) != c.want {
			t.Errorf("%s: got %+v, want %d", name, got, c.want)
		}
	}
}

func newListedHost(t *testing.T) (identity.RosterHost, *identity.Key) {
	t.Helper()
	key, err := identity.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("192.0.2.1"), Fingerprint: key.Fingerprint()}, key
}
