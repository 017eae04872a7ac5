package main

import (
	"net/netip"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/address"
	"suffrage/internal/member/membertest"
	"suffrage/internal/settings"
	"suffrage/membership/etcd"
)

// The clock of the host with the address is an hour behind. It is named while it renews the address, and not after.
func TestAddressHolderWithAnotherClock(t *testing.T) {
	f := &fleet{Settings: settings.Default(), client: configured(t, membertest.New(t, membertest.Options{Size: 1}))}
	if got := f.sharedAddress(t.Context()); got != nil {
		t.Fatalf("without an address: %v", got)
	}
	f.Settings.Address.IP = []string{"192.168.50.10/24"}
	if got := f.sharedAddress(t.Context()); got == nil || got.String() != "no host has the fleet's address 192.168.50.10" {
		t.Fatalf("before a host has it: %v", got)
	}
	store := etcd.Address{KV: f.client, Host: "h2"}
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
	for f.sharedAddress(t.Context()).Host == "" { // until it has begun
		time.Sleep(10 * time.Millisecond)
	}
	f.holder = address.Looker{} // another command
	if got := f.sharedAddress(t.Context()); got.Host != "h2" {
		t.Errorf("%v, want h2", got)
	}
	close(done)
	<-ended
	f.holder = address.Looker{}
	if got := f.sharedAddress(t.Context()); got.Host != "" {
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
	if got := f.sharedAddress(t.Context()); got.Host != "h2" || !got.Silent {
		t.Errorf("%v, and nobody waits for an hour", got)
	}
}
