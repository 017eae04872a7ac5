package fleet

import (
	"net/netip"
	"path/filepath"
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
		return findBindingProof(s, roster, proofs, etcd.Observation{}, host.Standing{Datastore: true, Cluster: "old", Member: "me"})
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

func newListedHost(t *testing.T) (identity.RosterHost, *identity.Key) {
	t.Helper()
	key, err := identity.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("192.0.2.1"), Fingerprint: key.Fingerprint()}, key
}
