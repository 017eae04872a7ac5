package etcd_test

import (
	"context"
	"net/netip"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll/polltest"
	"suffrage/membership/etcd"
)

func testWithdrawAPIServer(t *testing.T, cl *clientv3.Client) {
	ctx := patient(t)
	const leases, addresses = "/registry/masterleases/", "k3s/apiaddresses"
	put := func(key, value string) {
		t.Helper()
		if _, err := cl.Put(ctx, key, value); err != nil {
			t.Fatal(err)
		}
	}
	has := func(ip string) bool {
		t.Helper()
		got, err := cl.Get(ctx, leases+ip)
		if err != nil {
			t.Fatal(err)
		}
		return got.Count > 0
	}
	isOwn := func(a netip.Addr) bool { return a.String() == "10.0.0.1" }

	put(leases+"10.0.0.1", "")
	if err := etcd.WithdrawAPIServer(ctx, cl, isOwn); err != nil || !has("10.0.0.1") {
		t.Errorf("the only API server was withdrawn: %v", err)
	}
	put(leases+"10.0.0.11", "")
	put(addresses, `["10.0.0.1:6443","10.0.0.11:6443"]`)
	for _, all := range []bool{false, true} {
		if err := etcd.WithdrawAPIServer(ctx, cl, func(netip.Addr) bool { return all }); err != nil || !has("10.0.0.1") || !has("10.0.0.11") {
			t.Errorf("all addresses are its own: %t; an API server was withdrawn: %v", all, err)
		}
	}
	short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	if err := etcd.WithdrawAPIServer(short, cl, isOwn); err == nil || !has("10.0.0.1") {
		t.Errorf("it was withdrawn before a renewal: %v", err)
	}

	deleted := cl.Watch(ctx, leases+"10.0.0.1", clientv3.WithFilterPut())
	done := make(chan error, 1)
	go func() { done <- etcd.WithdrawAPIServer(ctx, cl, isOwn) }()
	for renews := true; renews; {
		put(leases+"10.0.0.1", "")
		select {
		case <-deleted:
			renews = false
		case <-time.After(100 * time.Millisecond):
		}
	}
	select {
	case err := <-done:
		t.Fatalf("it did not wait for the Service: %v", err)
	case <-time.After(200 * time.Millisecond):
	}
	put(addresses, `["10.0.0.11:6443"]`)
	if err := <-done; err != nil || !has("10.0.0.11") {
		t.Errorf("after the Service dropped it: %v; the other one has its key: %t", err, has("10.0.0.11"))
	}

	// On a slow link the time for the withdrawal can end before a renewal.
	put(leases+"10.0.0.1", "")
	keepOut, err := etcd.PrepareKeepOut(ctx, cl, isOwn)
	if err != nil {
		t.Fatal(err)
	}
	go keepOut(ctx)
	polltest.Until(t, 30*time.Second, "the key is deleted without a renewal", func() bool { return !has("10.0.0.1") })
}
