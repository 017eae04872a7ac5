package fleet

import (
	"net/netip"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/host"
)

func TestWhatConfirmsAProof(t *testing.T) {
	listed, key := newListedHost(t)
	signed, unsigned := key.SignReplacement("old", time.Now()).FetchedFrom(listed), identity.Replacement{}.FetchedFrom(listed)
	serving, me := membership.Member{ID: "a", Responding: true}, membership.Member{ID: "me"}
	var (
		nothing = membership.View{}
		own     = membership.View{ClusterID: "old", Members: []membership.Member{serving, me}}
		other   = membership.View{ClusterID: "new", Members: []membership.Member{serving}}
		sameID  = membership.View{ClusterID: "old", Members: []membership.Member{serving}}
		both    = membership.View{Clusters: []membership.Cluster{{ID: "new"}, {ID: "old"}}, Members: []membership.Member{serving, me}}
		voter   = host.Standing{Datastore: true, Cluster: "old", Member: "me"}
	)

	for name, c := range map[string]struct {
		flavour string
		proof   identity.Replacement
		view    membership.View
		here    host.Standing
		want    bool
	}{
		"a false claim after a power cut":     {"k3s", signed, nothing, voter, false},
		"a false claim while all is well":     {"k3s", signed, own, voter, false},
		"a standby has no cluster to compare": {"k3s", signed, own, host.Standing{}, false},
		"the new cluster serves":              {"k3s", signed, other, voter, true},
		"it has the old one's ID":             {"k3s", signed, sameID, voter, true},
		"both clusters serve":                 {"k3s", signed, both, voter, true},
		"it was confirmed before":             {"k3s", key.SignReplacement("old", time.Now()), nothing, voter, true},
		"a reinstalled host has restored":     {"k3s", unsigned, other, voter, true},
		"a stranger has its address":          {"k3s", unsigned, nothing, voter, false},
		"a listed host with Suffrage's etcd":  {"etcd", signed, nothing, voter, true},
		"a stranger with Suffrage's etcd":     {"etcd", unsigned, other, voter, false},
	} {
		if got := isConfirmed(settings.Settings{Flavour: c.flavour}, c.proof, c.view, c.here); got != c.want {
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

func newListedHost(t *testing.T) (identity.RosterHost, *identity.Key) {
	t.Helper()
	key, err := identity.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("192.0.2.1"), Fingerprint: key.Fingerprint()}, key
}
