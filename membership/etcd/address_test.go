package etcd_test

import (
	"net/netip"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/rules/address"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func testAddress(t *testing.T, cl *clientv3.Client) {
	ctx := patient(t)
	h1, h2 := etcd.Address{KV: cl, Host: "h1"}, etcd.Address{KV: cl, Host: "h2"}
	if seen, down, err := h1.Read(ctx); err != nil || seen.Revision != 0 || down {
		t.Fatalf("at first: %+v, %v, %v", seen, down, err)
	}
	record := address.Record{Host: "h1", Process: "a", Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.9")}, Wait: fitness.Duration(7 * time.Second)}
	first, done, _, err := h1.Write(ctx, record, 0)
	if err != nil || !done || first.Record.Process != "a" || first.Revision == 0 {
		t.Fatalf("a new record: %+v, %v, %v", first, done, err)
	}
	if seen, done, _, err := h2.Write(ctx, address.Record{Host: "h2"}, 0); err != nil || done || seen.Revision != first.Revision || seen.Record.Host != "h1" {
		t.Errorf("one that came too late: %+v, %v, %v", seen, done, err)
	}
	now := time.Now().UTC()
	if err := etcd.TakeDown(ctx, cl, nil, membership.Downtime{Host: "h1", By: "anna", Since: now, Until: now.Add(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	again, done, down, err := h1.Write(ctx, record, first.Revision)
	if err != nil || !done || !down || again.Revision <= first.Revision {
		t.Errorf("renewed on a host that is in maintenance: %+v, %v, %v, %v", again, done, down, err)
	}
	if _, down, err := h2.Read(ctx); err != nil || down {
		t.Errorf("another host is down: %v, %v", down, err)
	}
	freed, seen := etcd.AddressFreed(ctx, cl), again
	for record.Gone = true; len(freed) == 0; time.Sleep(10 * time.Millisecond) { // the watch may begin after a write
		if seen, _, _, err = h1.Write(ctx, record, seen.Revision); err != nil {
			t.Fatalf("nobody was told that the address is free: %v", err)
		}
	}
}
