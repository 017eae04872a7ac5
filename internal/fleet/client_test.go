package fleet

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/address"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// A controller whose clock is an hour ahead has written the record. A command that only
// looks cannot put that right, and for an hour no sample would count to it.
func TestRecordOfAClockAhead(t *testing.T) {
	c := membertest.New(t, membertest.Options{Size: 1})
	client := etcdClient(t, c)
	b := store{kv: client, timeout: time.Minute}
	now := time.Now().UTC().Truncate(time.Microsecond)
	for _, x := range []struct {
		why            string
		written        time.Duration
		since, changed time.Time
	}{
		{"an hour ahead", time.Hour, time.Time{}, time.Time{}},
		{"an hour ago", -time.Hour, now.Add(-time.Hour), now.Add(-time.Hour)},
	} {
		if err := etcd.Accept(t.Context(), client, "c1", []string{"m1"}, now.Add(x.written)); err != nil {
			t.Fatal(err)
		}
		v := membership.View{At: now, ClusterID: "c1", Members: []membership.Member{{ID: "m1", Host: "h1"}}}
		if err := b.Membership(t.Context(), &v); err != nil {
			t.Fatal(err)
		}
		if v.RecordedClusterID != "c1" || !v.MembershipSince.Equal(x.since) || !v.MembershipChanged.Equal(x.changed) {
			t.Errorf("%s: since %v, changed %v; want %v, %v", x.why, v.MembershipSince, v.MembershipChanged, x.since, x.changed)
		}
	}
}

func etcdClient(t *testing.T, c *membertest.Cluster) *clientv3.Client {
	t.Helper()
	cfg := etcd.DefaultConfig()
	cfg.Endpoints = c.Endpoints()
	cl, err := cfg.Client()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close() })
	return cl
}

// The clock of the host with the address is an hour behind. It is named while it renews the address, and not after.
func TestAddressHolderWithAnotherClock(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	f := &Client{Settings: settings.Default(), KV: etcdClient(t, membertest.New(t, membertest.Options{Size: 1}))}
	if got := f.VirtualIP(t.Context()); got != nil {
		t.Fatalf("without an address: %v", got)
	}
	f.Settings.Address.IP = []string{"192.168.50.10/24"}
	if got := f.VirtualIP(t.Context()); got == nil || got.String() != "no host has the virtual IP 192.168.50.10" {
		t.Fatalf("before a host has it: %v", got)
	}
	store := etcd.Address{KV: f.KV, Host: "h2"}
	done, ended := make(chan struct{}), make(chan struct{})
	defer func() { <-ended }()
	go func() {
		defer close(ended)
		for revision := int64(0); ; time.Sleep(100 * time.Millisecond) {
			r := address.Record{Host: "h2", Addresses: []netip.Addr{netip.MustParseAddr("192.168.50.10")}, Renewed: time.Now().Add(-time.Hour), Wait: fitness.Duration(2 * time.Second)}
			seen, _, _, err := store.Write(t.Context(), r, revision)
			if err != nil {
				t.Error(err)
				return
			}
			revision = seen.Revision
			select {
			case <-done:
				return
			default:
			}
		}
	}()
	for f.VirtualIP(t.Context()).Host == "" { // until it has begun
		time.Sleep(10 * time.Millisecond)
	}
	f.holder = address.Looker{} // another command
	if got := f.VirtualIP(t.Context()); got.Host != "h2" {
		t.Errorf("%v, want h2", got)
	}
	close(done)
	<-ended
	f.holder = address.Looker{}
	if got := f.VirtualIP(t.Context()); got.Host != "" {
		t.Errorf("%v, though it is silent", got)
	}
	seen, _, err := store.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	seen.Record.Wait = fitness.Duration(time.Hour)
	if _, _, _, err := store.Write(t.Context(), seen.Record, seen.Revision); err != nil {
		t.Fatal(err)
	}
	f.holder = address.Looker{}
	if got := f.VirtualIP(t.Context()); got.Host != "h2" || !got.Silent {
		t.Errorf("%v, and nobody waits for an hour", got)
	}
}

// A new controller waits for the snapshot that the last one ordered.
func TestSnapshotThatGoesOn(t *testing.T) {
	busy := host.Refuse(host.OrderUnderWay, "this host carries out another order").Err("h2", host.Order{})
	for _, tt := range []struct {
		verb membership.Verb
		err  error
		want bool
	}{
		{membership.SaveSnapshot, busy, true},
		{membership.Reboot, busy, false},
		{membership.Reboot, fmt.Errorf("h2: %w", agent.ErrUnknown), true},
		{membership.SaveSnapshot, errors.New("the disk is full"), false},
	} {
		if got := mayStillRun(tt.verb, tt.err); got != tt.want {
			t.Errorf("%s, %v: %v", tt.verb, tt.err, got)
		}
	}
}

func TestMain(m *testing.M) {
	membertest.Main()
	m.Run()
}
