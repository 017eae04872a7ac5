package member_test

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/datastore/member"
	"suffrage/internal/datastore/member/membertest"
)

// A new datastore lists its member before it was ever started.
func TestListedIn(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "etcd")
	cluster := map[string]string{"h1": "http://10.0.0.1:2380", "h2": "http://10.0.0.2:2380"}
	if err := member.Create(dir, "h2", cluster, "suffrage"); err != nil {
		t.Fatal(err)
	}
	id, err := member.IdentityIn(cluster, "h2", "suffrage")
	if err != nil {
		t.Fatal(err)
	}
	own, others, err := member.ListedIn(dir)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(member.Listed{ID: id.Member, Name: "h2", PeerURLs: []string{"http://10.0.0.2:2380"}}, own); diff != "" {
		t.Errorf("its own (-want +got):\n%s", diff)
	}
	if len(others) != 1 || others[0].Name != "h1" {
		t.Errorf("the others: %+v", others)
	}
	if _, _, err := member.ListedIn(t.TempDir()); err == nil {
		t.Error("there is no datastore, and no error")
	}
}

// All hosts got addresses of a new subnet. The members look for each other at the old
// ones, until their datastores know better.
func TestReaddress(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	t.Parallel()
	c := membertest.New(t, membertest.Options{})
	put(t, c.Endpoints(), "before")
	urls := map[string][]string{}
	for _, m := range c.Members {
		m.Signal(syscall.SIGTERM)
		if said, err := m.Wait(); err != nil {
			t.Fatalf("%v\n%s", err, said)
		}
		moved := func(u string) string { return strings.Replace(u, m.Address.String()+":", m.Address.String()+"0:", 1) }
		o := &m.Config
		o.ListenPeer, o.AdvertisePeer, o.ListenClient, o.AdvertiseClient, o.Metrics =
			moved(o.ListenPeer), moved(o.AdvertisePeer), moved(o.ListenClient), moved(o.AdvertiseClient), moved(o.Metrics)
		urls[m.Name] = []string{o.AdvertisePeer}
	}
	for _, m := range c.Members {
		own, others, err := member.ListedIn(m.Config.DataDir)
		if err != nil {
			t.Fatal(err)
		}
		all := append(others, own)
		for i := range all {
			all[i].PeerURLs = urls[all[i].Name]
		}
		if err := member.Readdress(m.Config.DataDir, all); err != nil {
			t.Fatal(err)
		}
		m.Start(false, false)
	}
	for _, m := range c.Members {
		m.WaitServing()
	}
	if _, _, err := member.ListedIn(c.Members[0].Config.DataDir); !errors.Is(err, member.ErrRuns) {
		t.Errorf("it runs: %v", err)
	}
	cl := put(t, c.Endpoints(), "after")
	if got, err := cl.Get(t.Context(), "before"); err != nil || got.Count != 1 {
		t.Errorf("what was written before: %v, %v", got, err)
	}
	list, err := cl.MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list.Members {
		if !slices.Equal(m.PeerURLs, urls[m.Name]) {
			t.Errorf("%s is listed at %v, want %v", m.Name, m.PeerURLs, urls[m.Name])
		}
	}
}

func put(t *testing.T, endpoints []string, key string) *clientv3.Client {
	t.Helper()
	cl, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close() })
	if _, err := cl.Put(t.Context(), key, "1"); err != nil {
		t.Fatal(err)
	}
	return cl
}
