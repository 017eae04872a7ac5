package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

func TestVirtualIPLeavesAServerThatStepsDown(t *testing.T) {
	const stepped = "disable-apiserver: true\n"
	for _, tc := range []struct {
		name, grade, flags, address string
		serves                      int
		loses, waits                bool
	}{
		{"a full server keeps it", "", "", "127.0.0.1/8", 6443, false, false},
		{"it serves something else", stepped, "", "127.0.0.1/8", 443, false, false},
		{"this host has it", stepped, "", "127.0.0.1/8", 6443, true, true},
		{"the unit sets the port", stepped, "--https-listen-port 443", "127.0.0.1/8", 443, true, true},
		{"the supervisor has another port", stepped, "--supervisor-port 9345", "127.0.0.1/8", 6443, true, true},
		{"another host has it", stepped, "", "127.0.0.99/8", 6443, true, false},
	} {
		var s settings.Settings
		s.Flavour, s.K3s.ConfigDir = membership.K3s, filepath.Join(t.TempDir(), "config.yaml.d")
		s.Agent.Unit = "k3s-test.service"
		machinetest.UseManager(t, machinetest.Services{Commands: map[string]string{s.Agent.Unit: "k3s server " + tc.flags}})
		s.Address.IP, s.Address.Serves = []string{tc.address}, []int{tc.serves}
		err := os.Mkdir(s.K3s.ConfigDir, 0o700)
		if err == nil && tc.grade != "" {
			err = os.WriteFile(filepath.Join(s.K3s.ConfigDir, "99-suffrage-grade.yaml"), []byte(tc.grade), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			k3s := followK3sSettings(t.Context(), s)()
			awaitVirtualIP(t.Context(), s, k3s)
			if loses, waits := losesAPIServer(s, k3s), time.Now().After(began); loses != tc.loses || waits != tc.waits {
				t.Errorf("%s: gives it away %t, the agent waits %t", tc.name, loses, waits)
			}
		})
	}
}

func TestVirtualIPLeavesAFormerServer(t *testing.T) {
	for _, tc := range []struct {
		name           string
		flavour        string
		serves         []int
		fenced, leaves bool
	}{
		{"a server", membership.K3s, nil, false, false},
		{"a former server", membership.K3s, nil, true, true},
		{"a port check decides", membership.K3s, []int{443}, true, false},
		{"a standby of Suffrage's etcd", settings.Default().Flavour, nil, true, false},
	} {
		var s settings.Settings
		s.Flavour, s.Data, s.Address.Serves = tc.flavour, t.TempDir(), tc.serves
		if tc.fenced {
			if err := os.WriteFile(filepath.Join(s.Data, "fence.json"), []byte("{}"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := isFormerServer(s); got != tc.leaves {
			t.Errorf("%s: gives it away: %t", tc.name, got)
		}
	}
}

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
		if got := fmt.Sprint(checkSpare(members, "h1")); got != want {
			t.Errorf("%s, want %s", got, want)
		}
		if members != nil {
			members[0].Responding, members[0].Leader = false, ""
			if got := fmt.Sprint(checkSpare(members, "h1")); got != want {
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

func TestStepDownEndsWithTheLease(t *testing.T) {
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

// slowLinks has this process measure round trips of 600 ms, until the test ends.
func slowLinks(t *testing.T) {
	laptop := netip.MustParseAddr("192.0.2.1")
	rtt.Record(laptop, 600*time.Millisecond)
	t.Cleanup(func() { rtt.Record(laptop, 0) })
}

func TestStepDownReadsTheLeaseOnSlowLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slowLinks(t)
		lost := func(ctx context.Context) (clientv3.Cmp, error) {
			if !poll.Sleep(ctx, 3*time.Second) { // five round trips
				return clientv3.Cmp{}, ctx.Err()
			}
			return clientv3.Cmp{}, lease.ErrLost
		}
		if err := checkLease(t.Context(), lost, slog.New(slog.DiscardHandler)); !errors.Is(err, lease.ErrLost) {
			t.Errorf("the step-down goes on although the Lease is lost: %v", err)
		}
	})
}

// A starved API server neither leaves the Service nor shows the Lease. That must not use up the order's time.
func TestStepDownOnSlowLinksMeetsTheDeadline(t *testing.T) {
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

func TestStepDownIsCheckedLastAndNeverLate(t *testing.T) {
	silent := errors.New("the voter h3 does not answer")
	for _, tc := range []struct {
		name       string
		checkTakes time.Duration
		meanwhile  error // what happens to etcd while the clients move
		want       string
	}{
		{"clients that do not move are no reason to refuse", time.Second, nil, "<nil>"},
		{"a voter fails meanwhile", time.Second, silent, silent.Error()},
		{"a good answer comes too late", 13 * time.Second, nil, "its clients and etcd took more than 27s"},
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
