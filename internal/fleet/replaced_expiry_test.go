package fleet

import (
	"errors"
	"net/netip"
	"os"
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

// newStoppedServer returns the K3s server h2 with its datastore. h1 votes too, and h4 is a K3s agent.
func newStoppedServer(t *testing.T) (s settings.Settings, roster *identity.Roster, signAs func(string, time.Time) identity.Replacement) {
	t.Helper()
	voter, voterKey := newListedHost(t)
	standby, standbyKey := newListedHost(t)
	standby.Name, standby.Address = "h4", netip.MustParseAddr("192.0.2.4")

	s = settings.Default()
	s.Flavour, s.Dir, s.Data = "k3s", t.TempDir(), t.TempDir()
	s.Member.DataDir = filepath.Join(s.Data, "etcd")
	members := map[string]string{"h1": "http://192.0.2.1:2380", "h2": "http://192.0.2.2:2380"}
	err := errors.Join(member.Create(s.Member.DataDir, "h2", members, "old"), os.MkdirAll(filepath.Dir(s.HostList().List), 0o700))
	if err != nil {
		t.Fatal(err)
	}
	signAs = func(name string, at time.Time) identity.Replacement {
		if name == voter.Name {
			return voterKey.SignReplacement("old", at).FetchedFrom(voter)
		}
		return standbyKey.SignReplacement("old", at).FetchedFrom(standby)
	}
	return s, (&identity.List{Hosts: []identity.RosterHost{voter, standby}}).Roster(), signAs
}

func TestAnExpiredProofBindsOnlyWhileTheNewClusterServes(t *testing.T) {
	s, roster, signAs := newStoppedServer(t)
	rehearsed, restored := time.Now().AddDate(0, -1, 0), time.Now()
	confirmed := func(r identity.Replacement) identity.Replacement { r.Unconfirmed = false; return r }
	expired := confirmed(signAs("h4", rehearsed)).WithExpiry(true)
	future := signAs("h4", restored.AddDate(9, 0, 0)).WithExpiry(true)
	silence := etcd.Observation{}
	serving := etcd.Observation{ClusterID: "new", Members: []membership.Member{{ID: "a", Host: "h4", Responding: true}}}
	type proofs = []identity.Replacement

	for name, c := range map[string]struct {
		proofs proofs
		ob     etcd.Observation
		want   string
	}{
		"it has not expired":                    {proofs{confirmed(signAs("h4", rehearsed))}, silence, "off"},
		"a power cut a month later":             {proofs{expired}, silence, "starts"},
		"its host still hands it out":           {proofs{expired, signAs("h4", rehearsed)}, silence, "starts"},
		"a voter has signed it":                 {proofs{signAs("h1", rehearsed).WithExpiry(true), signAs("h1", rehearsed)}, silence, "starts"},
		"the new cluster serves":                {proofs{expired}, serving, "waits"},
		"it expired before it was confirmed":    {proofs{signAs("h4", rehearsed).WithExpiry(true)}, serving, "waits"},
		"a real restore follows":                {proofs{expired, signAs("h1", restored)}, silence, "off"},
		"a real restore on the same K3s agent":  {proofs{expired, signAs("h4", restored)}, serving, "off"},
		"a false claim from the future expires": {proofs{future, signAs("h1", restored)}, silence, "off"},
	} {
		got, here := "starts", host.Standing{Datastore: true, Cluster: "old", Member: "me"}
		if r := findBindingProof(t.Context(), s, roster, c.proofs, c.ob, here); r != nil {
			got = map[bool]string{false: "off", true: "waits"}[r.IsExpired()]
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestAClaimBlocksNothing(t *testing.T) {
	s, roster, signAs := newStoppedServer(t)
	r := signAs("h4", time.Now())
	for _, r.Unconfirmed = range []bool{true, false} {
		if err := s.HostList().KeepReplacement(r); err != nil {
			t.Fatal(err)
		}
		proof, claim := findKeptProof(s, roster, []membership.Member{{Host: "h1"}, {Host: "h2"}})
		if (claim != nil) != r.Unconfirmed || (proof == nil) != r.Unconfirmed {
			t.Errorf("unconfirmed is %t: the proof is %+v, and the claim %+v", r.Unconfirmed, proof, claim)
		}
		if err := CheckNotSurvivor(s, roster, "h4"); (err == nil) != r.Unconfirmed {
			t.Errorf("unconfirmed is %t, and host replace gets: %v", r.Unconfirmed, err)
		}
	}
}

// h1 voted when this etcd started, and is a K3s agent now.
func TestAFormerVoterVouchesForNothing(t *testing.T) {
	s, roster, signAs := newStoppedServer(t)
	here := host.Standing{Datastore: true, Cluster: "old", Member: "me"}
	now := etcd.Observation{ClusterID: "old", Members: []membership.Member{{ID: "me", Host: "h2", Responding: true}, {ID: "b", Host: "h4"}}}
	for name, want := range map[string]bool{"h1": false, "h4": true} {
		if got := isVouchedFor(s, roster, signAs(name, time.Now()), now, here); got != want {
			t.Errorf("the signature of %s counts: %t", name, got)
		}
	}
}

// The log and Events finish their advice from the inputs alone.
func TestInputsTellOfASignedListAndARestore(t *testing.T) {
	s, roster, signAs := newStoppedServer(t)
	f := &Client{Settings: s, Roster: func() *identity.Roster { return roster }}
	want := func(when string, isSigned, isReplaced bool) {
		t.Helper()
		var in membership.Inputs
		if f.addHostList(&in); in.HasSignedList != isSigned || in.IsReplaced != isReplaced {
			t.Errorf("%s: the list is signed: %t; the cluster is replaced: %t", when, in.HasSignedList, in.IsReplaced)
		}
	}
	want("with a roster", false, false)

	ca, err := identity.NewAuthority(s.Dir)
	if err != nil {
		t.Fatal(err)
	}
	listed, _ := newListedHost(t)
	listed.Port = identity.DefaultPort
	list, err := ca.SignList(identity.List{Number: 1, Hosts: []identity.RosterHost{listed}, Voters: 1, First: []string{listed.Name}})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(s.HostList().List, list.Text(), 0o600); err != nil {
		t.Fatal(err)
	}
	want("with a signed list", true, false)

	proof := signAs("h4", time.Now())
	for _, proof.Unconfirmed = range []bool{true, false} {
		if err := s.HostList().KeepReplacement(proof); err != nil {
			t.Fatal(err)
		}
		want("with a proof of a restore", true, !proof.Unconfirmed)
	}
}
