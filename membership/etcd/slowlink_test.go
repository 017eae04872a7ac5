package etcd_test

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/rules/address"
	"suffrage/membership/etcd"
)

// distantLease answers after two slow round trips, with a heartbeat that is three seconds old.
type distantLease struct{ clientv3.Lease }

func (distantLease) TimeToLive(ctx context.Context, _ clientv3.LeaseID, _ ...clientv3.LeaseOption) (*clientv3.LeaseTimeToLiveResponse, error) {
	if !poll.Sleep(ctx, 1200*time.Millisecond) {
		return nil, ctx.Err()
	}
	return &clientv3.LeaseTimeToLiveResponse{GrantedTTL: 900, TTL: 897}, nil
}

// It is not parallel, because the measured round trip belongs to the process.
func TestSlowHeartbeatIsNotSilent(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	cl := clientOf(t, membertest.New(t, membertest.Options{Size: 1}))
	holder := etcd.Address{KV: cl, Lease: cl, Heartbeat: new(atomic.Int64)}
	if err := holder.Beat(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, _, _, err := holder.Write(t.Context(), address.Record{Host: "h1", QuietWait: 7e9}, 0); err != nil {
		t.Fatal(err)
	}
	laptop := netip.MustParseAddr("192.0.2.1")
	defer rtt.Record(laptop, 0)
	for _, roundTrip := range []time.Duration{0, 600 * time.Millisecond} {
		rtt.Record(laptop, roundTrip)
		seen, _, err := etcd.Address{KV: cl, Lease: distantLease{}}.Read(t.Context())
		if err != nil || seen.Silent != (roundTrip == 0) {
			t.Errorf("with round trips of %v: %+v, %v", roundTrip, seen, err)
		}
	}
}
