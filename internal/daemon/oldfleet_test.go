package daemon

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/daemon/page"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

func TestRunningOldHosts(t *testing.T) {
	var hosts []etcd.OldHost
	for i, name := range []string{"runs", "off", "joined", "member"} {
		l, err := net.Listen("tcp", net.IPv4(127, 0, 0, byte(i+2)).String()+":0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if hosts = append(hosts, etcd.OldHost{Name: name, Peer: "https://" + l.Addr().String()}); name == "off" {
			l.Close()
		}
	}
	v := membership.View{Hosts: []membership.Host{{Address: "127.0.0.4"}}, Members: []membership.Member{{PeerURLs: []string{hosts[3].Peer}}}}
	if got := runningOldHosts(t.Context(), hosts, v); !slices.Equal(got, []string{"runs"}) {
		t.Errorf("etcd of the old fleet runs on %q", got)
	}
}

func TestAServerThatHasJustJoinedIsNoOldHost(t *testing.T) {
	hosts := []etcd.OldHost{{Name: "h1", Peer: "https://127.0.0.2:2380"}, {Name: "h2", Peer: "https://127.0.0.3:2380"}}
	now := membership.View{Members: []membership.Member{{PeerURLs: []string{hosts[0].Peer}, Learner: true}}}
	if got := dropMembers([]string{"h1", "h2"}, hosts, now); !slices.Equal(got, []string{"h2"}) {
		t.Errorf("etcd of the old fleet runs on %q", got)
	}
}

// newClientOfOneMember returns a client of a real etcd.
func newClientOfOneMember(t *testing.T) *fleet.Client {
	t.Helper()
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c := membertest.New(t, membertest.Options{Size: 1})
	s := settings.Default()
	s.Flavour, s.Dir, s.Data = "external", t.TempDir(), t.TempDir()
	s.Etcd.Endpoints, s.Etcd.Timeout = c.Endpoints(), fitness.Duration(time.Minute)
	f, err := fleet.New(s, nil, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// K3s's etcd takes writes while no API server is ready.
func TestTheOldFleetIsWatchedWithoutAnAPIServer(t *testing.T) {
	f := newClientOfOneMember(t)
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	old := etcd.OldFleet{Until: time.Now().Add(time.Hour), Hosts: []etcd.OldHost{{Name: "h2", Peer: "https://" + peer.Addr().String()}}}
	if err := etcd.SaveOldFleet(t.Context(), f.KV, old); err != nil {
		t.Fatal(err)
	}
	v := f.ViewEtcd(t.Context())
	v.Error = "the owner's marks could not be read: no host has an API server that is ready"
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_ = etcd.Lead(ctx, f.KV, etcd.Candidate{Host: "h1", Instance: "one"}, time.Minute, func(ctx context.Context, l etcd.Leadership) error {
		defer cancel()
		_, err = checkOldFleet(ctx, f, l, v, slog.New(slog.DiscardHandler))
		return nil
	})
	if running, _ := etcd.OldHostsRunning(t.Context(), f.KV); !slices.Equal(running, []string{"h2"}) {
		t.Errorf("etcd of the old fleet runs on %q: %v", running, err)
	}
}

// The web UI of the leading controller shows its own round. That has to have the same facts as status.
func TestLeadingControllerShowsTheOldCluster(t *testing.T) {
	f := newClientOfOneMember(t)
	loop := &control.Loop{Round: 100 * time.Millisecond, Log: slog.New(slog.DiscardHandler)}
	control.NewMetrics(prometheus.NewRegistry(), loop)
	source := &pageSource{fleet: f, loop: loop, history: &page.History{}}
	ended := make(chan error, 1)
	go func() {
		ended <- etcd.Lead(t.Context(), f.KV, etcd.Candidate{Host: "h1", Instance: "one"}, time.Minute, func(ctx context.Context, l etcd.Leadership) error {
			loop.Gatherer = f.NewGatherer(&l)
			source.leads.Store(&l)
			return loop.Run(ctx)
		})
	}()
	t.Cleanup(func() { <-ended })
	polltest.Until(t, time.Minute, "the controller has decided", func() bool { return loop.Last() != nil })

	for _, running := range [][]string{{"h2", "h3"}, nil} {
		if err := etcd.SaveOldHostsRunning(t.Context(), f.KV, *source.leads.Load(), running); err != nil {
			t.Fatal(err)
		}
		before := loop.Last()
		polltest.Until(t, time.Minute, "another round has ended", func() bool { return loop.Last() != before })
		l, err := source.Look(t.Context())
		if err != nil || !l.Leads {
			t.Fatalf("this is not the leader's round: %v", err)
		}
		var shown []string
		if l.OtherCluster != nil {
			shown = l.OtherCluster.Hosts
		}
		if !slices.Equal(shown, running) {
			t.Errorf("the old cluster runs on %q, but the web UI gets %q", running, shown)
		}
	}
}
