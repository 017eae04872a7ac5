package fleet

import (
	"context"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

func TestOnlyItsOwnClusterLetsAReplacedVoterStart(t *testing.T) {
	old, restored := []membership.Member{{ID: "a", Responding: true}, {ID: "me"}}, []membership.Member{{ID: "a", Responding: true}}
	for name, c := range map[string]struct {
		ob   etcd.Observation
		want bool
	}{
		"the old one serves":          {etcd.Observation{ClusterID: "old", Members: old}, true},
		"both serve":                  {etcd.Observation{Clusters: []membership.Cluster{{ID: "new"}, {ID: "old"}}, Members: old}, true},
		"only the new one":            {etcd.Observation{ClusterID: "new", Members: restored}, false},
		"the new one has the same ID": {etcd.Observation{ClusterID: "old", Members: restored}, false},
		"one old voter is alone":      {etcd.Observation{ClusterID: "old", Members: []membership.Member{{RaftTerm: 7}, {ID: "me"}, {}}}, false},
	} {
		if got := clusterServes(c.ob, host.Standing{Cluster: "old", Member: "me"}); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

// The member's log and the notifications print Advice, and not Next.
func TestOtherClusterHasItsAdviceAsValues(t *testing.T) {
	s := settings.Default()
	for _, o := range []*OtherCluster{newerCluster(s, nil, identity.Replacement{}), olderCluster(s, []string{"h1"})} {
		if !o.Advice.Has() || o.Advice.Plain() != o.Next {
			t.Errorf("the advice is %q, and the next step %q", o.Advice, o.Next)
		}
	}
}

// newClientBesideOldCluster returns a client of a real etcd, which records that the old cluster runs on h2.
func newClientBesideOldCluster(t *testing.T) *Client {
	t.Helper()
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c := membertest.New(t, membertest.Options{Size: 1})
	s := settings.Default()
	s.Flavour, s.Dir, s.Data = "external", t.TempDir(), t.TempDir()
	s.Etcd.Endpoints, s.Etcd.Timeout = c.Endpoints(), fitness.Duration(time.Minute)
	f, err := New(s, nil, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	if _, err := f.KV.Put(t.Context(), "/suffrage/old-fleet/running", `["h2"]`); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestAFailedReadDoesNotHideTheOldCluster(t *testing.T) {
	f := newClientBesideOldCluster(t)
	l, err := f.State(t.Context())
	if err != nil || l.OtherCluster == nil {
		t.Fatalf("the state has no old cluster: %v", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if f.otherCluster(ended, l.Inputs.View) == nil {
		t.Error("the old cluster is forgotten after a failed read")
	}
}

// K3s's etcd takes writes while no API server is ready.
func TestTheOldClusterShowsWithoutAnAPIServer(t *testing.T) {
	f := newClientBesideOldCluster(t)
	v := f.ViewEtcd(t.Context())
	v.Error = "the owner's marks could not be read: no host has an API server that is ready"
	if f.otherCluster(t.Context(), v) == nil {
		t.Error("the old cluster is hidden")
	}
}

// A host that removes its copy first would fetch the proof again.
func TestProofIsWithdrawnAtItsSourceFirst(t *testing.T) {
	s := settings.Default()
	o := newerCluster(s, nil, identity.Replacement{})
	_, then, _ := strings.Cut(o.Next, "rm -f "+s.HostList().FormerFleetsFile())
	if !strings.Contains(then, "rm -f "+s.HostList().ReplacedFile()) || !strings.Contains(o.Text, "can keep its voters off") {
		t.Errorf("%s\n%s", o.Text, o.Next)
	}
}
