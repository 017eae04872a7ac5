package etcd_test

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/rules/address"
	"suffrage/internal/service/virtualip/hold"
	"suffrage/membership/etcd"
)

// kernels are those of all hosts. They fail the test if two have the address.
type kernels struct {
	t        *testing.T
	mu       sync.Mutex
	host     string
	until    time.Time
	renewals int
}

func (k *kernels) state() (host string, renewals int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.host, k.renewals
}

// renewed waits for some more renewals.
func (k *kernels) renewed(what string, n int) {
	k.t.Helper()
	_, before := k.state()
	polltest.Until(k.t, membertest.Patience, what, func() bool { _, now := k.state(); return now >= before+n })
}

type kernel struct {
	*kernels
	name string
}

func (k kernel) Set(lifetime time.Duration) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.host != k.name && time.Now().Before(k.until) {
		k.t.Errorf("%s and %s have the address", k.host, k.name)
	}
	if until := time.Now().Add(lifetime); k.host != k.name || until.After(k.until.Add(time.Second/2)) {
		k.host, k.until = k.name, until
		k.renewals++
	}
	return nil
}

func (k kernel) Remove() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.host == k.name {
		k.until = time.Time{}
	}
	return nil
}

func (kernel) Others(context.Context) (net.HardwareAddr, error) { return nil, nil }
func (kernel) Announce() error                                  { return nil }
func (kernel) Connections() ([]time.Duration, error)            { return nil, nil }
func (kernel) Reset() error                                     { return nil }

// The holder goes on renewing while a real database is full and is repaired, and no other host takes the address.
func TestAddressWhileFull(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	t.Parallel()
	for name, quiet := range map[string]bool{"quiet": true, "with older hosts": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := membertest.New(t, membertest.Options{Size: 1, Quota: 4 << 20})
			cl, k, began := clientOf(t, c), &kernels{t: t}, time.Now()
			ctx, cancel := context.WithCancel(t.Context())
			var all sync.WaitGroup
			defer all.Wait()
			defer cancel()
			owner, timing := etcd.Address{KV: cl, Lease: cl}, address.TimingFor(2*time.Second)
			if _, _, _, err := owner.Write(ctx, address.Record{Host: "h0", Gone: true}, 0); err != nil {
				t.Fatal(err)
			}
			for _, host := range []string{"h1", "h2"} {
				metrics, _ := hold.NewMetrics(prometheus.NewRegistry())
				h := hold.New(address.New(host, "1", nil, timing), hold.Options{
					Store: etcd.Address{KV: cl, Lease: cl, Host: host, Heartbeat: new(atomic.Int64)}, Link: kernel{k, host}, Metrics: metrics,
					Healthy: func() error { return nil }, Quiet: quiet,
					Clock: func() time.Duration { return time.Since(began) }, Log: slog.New(slog.NewTextHandler(t.Output(), nil)).With("host", host)})
				all.Go(func() { _ = h.Run(ctx) })
			}
			k.renewed("a host has the address", 2)
			polltest.Until(t, membertest.Patience, "only a quiet holder adds no revision", func() bool {
				before, _, err1 := owner.Read(ctx)
				k.renewed("it renews", 3)
				after, _, err2 := owner.Read(ctx)
				return err1 == nil && err2 == nil && !after.Silent && (before.Revision == after.Revision) == quiet
			})
			membertest.Fill(t, cl)
			holder, _ := k.state()
			k.renewed("it renews for longer than others wait", int(timing.Wait/time.Second)+1)
			if now, _ := k.state(); now != holder {
				t.Errorf("the address moved from %s to %s", holder, now)
			}
			membertest.Empty(t, cl)
			polltest.Until(t, membertest.Patience, "the record names the holder", func() bool {
				seen, _, err := owner.Read(ctx)
				return err == nil && seen.Record.Host != ""
			})
			k.renewed("it renews after the repair", 2)
		})
	}
}
