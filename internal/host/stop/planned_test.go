package stop

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

func TestCheckSpare(t *testing.T) {
	voters := func(leader string, h3Answers bool) []membership.Member {
		return []membership.Member{
			{ID: "1", Host: "h1", Responding: true, Leader: leader},
			{ID: "2", Host: "h2", Responding: true, Leader: leader},
			{ID: "3", Host: "h3", Responding: h3Answers, Leader: leader},
		}
	}
	for want, members := range map[string][]membership.Member{
		"<nil>":                           voters("2", true),
		"it leads etcd":                   voters("1", true),
		"the voter h3 does not answer":    voters("2", false),
		"etcd's members cannot be listed": nil,
	} {
		if got := fmt.Sprint(checkSpare(members, "h1", "")); got != want {
			t.Errorf("%s, want %s", got, want)
		}
		if members != nil {
			members[0].Responding, members[0].Leader = false, ""
			if got := fmt.Sprint(checkSpare(members, "h1", "")); got != want {
				t.Errorf("without an answer from h1: %s, want %s", got, want)
			}
		}
	}
}

// seenLease is a store that answers with one record. Without a record it hangs.
type seenLease struct {
	lease.Store
	seen lease.Seen
}

func (l seenLease) Get(ctx context.Context) (lease.Seen, error) {
	if l.seen.Version == "" {
		<-ctx.Done()
	}
	return l.seen, ctx.Err()
}

func TestPlannedStopEndsWithTheLease(t *testing.T) {
	held := func(term lease.Term) lease.Record {
		return lease.Record{Term: term, Holder: lease.Holder{Host: "h2", Instance: "a"}}
	}
	for _, tc := range []struct {
		name  string
		seen  lease.Seen
		stops bool
	}{
		{"the sender holds it", lease.Seen{Version: "9", Record: held(7)}, false},
		{"the sender has released it", lease.Seen{Version: "9", Record: lease.Record{Term: 7}}, true},
		{"another controller holds it", lease.Seen{Version: "9", Record: held(8)}, true},
		{"another program holds it", lease.Seen{Version: "9", Record: held(7), Foreign: &lease.Foreign{Holder: "script"}}, true},
		{"the API server hangs", lease.Seen{}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			right := etcd.Lease{Store: seenLease{seen: tc.seen}}.Right(7)
			if err := checkLease(t.Context(), right, slog.New(slog.DiscardHandler)); (err != nil) != tc.stops {
				t.Errorf("%s: %v", tc.name, err)
			}
		})
	}
}

// The plan has no endpoints of etcd, so it is never allowed to stop.
func TestClientsMoveUnlessTheLeaseIsLost(t *testing.T) {
	for answer, want := range map[error]bool{nil: true, errors.New("the API server is starved"): true, lease.ErrLost: false} {
		moved := false
		p := Plan{Host: "h1", Log: slog.New(slog.DiscardHandler),
			Lease:          func(context.Context) (clientv3.Cmp, error) { return clientv3.Cmp{}, answer },
			HandOverLeader: func(context.Context) error { moved = true; return nil }}
		err := Server(t.Context(), Guarded(p), func(context.Context) error { return nil })
		if moved != want || !errors.Is(err, ErrNotStopped) || errors.Is(err, lease.ErrLost) == want {
			t.Errorf("the Lease answers %v: the leader has moved: %t; %v", answer, moved, err)
		}
	}
}

// The search for a ready API server can take longer than one look may. The last look needs its result.
func TestSlowFirstLookAtTheLeaseIsNotCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reads sync.WaitGroup
		connected := false
		err := peekAtLease(t.Context(), func(ctx context.Context) (clientv3.Cmp, error) {
			connected = poll.Sleep(ctx, 10*time.Second)
			return clientv3.Cmp{}, lease.ErrLost
		}, &reads)
		if reads.Wait(); err != nil || !connected {
			t.Errorf("the clients wait for a slow Lease: %v; connected: %t", err, connected)
		}
	})
}

// slowLinks has this process measure round trips of 600 ms, until the test ends.
func slowLinks(t *testing.T) {
	laptop := netip.MustParseAddr("192.0.2.1")
	rtt.Record(laptop, 600*time.Millisecond)
	t.Cleanup(func() { rtt.Record(laptop, 0) })
}

func TestPlannedStopReadsTheLeaseOnSlowLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slowLinks(t)
		lost := func(ctx context.Context) (clientv3.Cmp, error) {
			if !poll.Sleep(ctx, 3*time.Second) { // five round trips
				return clientv3.Cmp{}, ctx.Err()
			}
			return clientv3.Cmp{}, lease.ErrLost
		}
		if err := checkLease(t.Context(), lost, slog.New(slog.DiscardHandler)); !errors.Is(err, lease.ErrLost) {
			t.Errorf("the stop goes on although the Lease is lost: %v", err)
		}
	})
}

// A starved API server neither leaves the Service nor shows the Lease. That must not use up the order's time.
func TestPlannedStopOnSlowLinksMeetsTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slowLinks(t)
		deadline := time.Now().Add(17 * time.Second) // what is left when the order has arrived and was checked
		ctx := host.WithEnvelope(t.Context(), host.Envelope{Left: func() time.Duration { return time.Until(deadline) }})
		err := moveThenCheck(ctx, func(ctx context.Context) { <-ctx.Done() }, func(ctx context.Context) error {
			return checkLease(ctx, etcd.Lease{Store: seenLease{}}.Right(7), slog.New(slog.DiscardHandler))
		})
		if late := time.Since(deadline); err != nil || late >= 0 {
			t.Errorf("the restart comes %v after the deadline: %v", late, err)
		}
	})
}

func TestPlannedStopIsCheckedLastAndNeverLate(t *testing.T) {
	silent := errors.New("the voter h3 does not answer")
	for _, tc := range []struct {
		name       string
		checkTakes time.Duration
		meanwhile  error // what happens to etcd while the clients move
		want       string
	}{
		{"clients that do not move are no reason to refuse", time.Second, nil, "<nil>"},
		{"a voter fails meanwhile", time.Second, silent, silent.Error()},
		{"a good answer comes too late", 9 * time.Second, nil, "its clients and etcd took more than 27s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var state error
			move := func(ctx context.Context) { <-ctx.Done(); state = tc.meanwhile }
			check := func(context.Context) error { time.Sleep(tc.checkTakes); return state }
			if got := fmt.Sprint(moveThenCheck(t.Context(), move, check)); got != tc.want {
				t.Errorf("%s: %s, want %s", tc.name, got, tc.want)
			}
		})
	}
}

func TestStandbyNeedsNoOtherVoter(t *testing.T) {
	members := []membership.Member{{ID: "1", Responding: true, Leader: "1"}, {ID: "2", Host: "h2"}}
	if err := checkSpare(members, "h4", ""); err != nil {
		t.Errorf("a standby: %v", err)
	}
	if checkSpare(members, "h1", "1") == nil {
		t.Error("the leader may stop, because the host list has another address for it")
	}
}

func TestClientsGetALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		err := moveThenCheck(t.Context(), func(ctx context.Context) { <-ctx.Done() }, func(context.Context) error { return nil })
		if took := time.Since(began); err != nil || took != clientsTime {
			t.Errorf("it waited for %s: %v", took, err)
		}
		for address, want := range map[string]time.Duration{"127.0.0.1/8": virtualIPTime, "127.0.0.99/8": 0} {
			began = time.Now()
			if awaitVirtualIP(t.Context(), []netip.Prefix{netip.MustParsePrefix(address)}); time.Since(began) != want {
				t.Errorf("it waited %s for %s to leave, want %s", time.Since(began), address, want)
			}
		}
	})
}

func TestNoStopAfterTheOrdersDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		deadline := time.Now().Add(5 * time.Second)
		ctx := host.WithEnvelope(t.Context(), host.Envelope{Left: func() time.Duration { return time.Until(deadline) }})
		slow := func(context.Context) error { time.Sleep(6 * time.Second); return nil }
		if err := moveThenCheck(ctx, func(context.Context) {}, slow); !errors.Is(err, ErrDeadline) {
			t.Errorf("a planned stop: %v", err)
		}
		if err := Server(ctx, Ordered(), slow); !errors.Is(err, ErrDeadline) {
			t.Errorf("a step up: %v", err)
		}
	})
}
