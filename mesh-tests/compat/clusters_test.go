package compat

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/datastore/member"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/show/observe"
	"suffrage/membership/etcd"
)

// plain is how to reach a cluster without TLS at one endpoint.
func plain(endpoint string) etcd.Config {
	cfg := etcd.DefaultConfig()
	cfg.Endpoints = []string{endpoint}
	return cfg
}

// One of three members is left. It answers what it has in its own store, and no write passes.
func TestLostQuorum(t *testing.T) {
	each(t, func(t *testing.T, r release) {
		c := membertest.New(t, membertest.Options{Server: r.program})
		until(t, c, "all well", well)
		for _, m := range c.Members[1:] {
			m.Signal(syscall.SIGKILL)
			if _, err := m.Wait(); err == nil {
				t.Error("it was killed, and says that all went well")
			}
		}
		got, err := observe.Run(patient(t), observe.Options{Etcd: configOf(c), For: time.Second})
		if err != nil || got.Error == "" || len(got.Members) != 3 || named(got, "h1").Responding {
			t.Errorf("no quorum: %+v, %v", got, err)
		}
	})
}

// An etcd without TLS whose users have passwords.
func TestPassword(t *testing.T) {
	each(t, func(t *testing.T, r release) {
		c := membertest.New(t, membertest.Options{Server: r.program})
		cl, ctx := clientOf(t, c), patient(t)
		do := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		do(cl.UserAdd(ctx, "root", "secret"))
		do(cl.UserGrantRole(ctx, "root", "root"))
		do(cl.UserAdd(ctx, "guest", "welcome")) // may read nothing
		do(cl.AuthEnable(ctx))
		o := observe.Options{Etcd: configOf(c), For: time.Second, User: "guest", Password: "welcome"}
		got, err := observe.Run(ctx, o)
		if err != nil || len(got.Members) != 3 || !well(got) || len(got.Troubles) != 0 {
			t.Errorf("logged in: %+v, %v", got, err)
		}
		r.expect(t, got)
		o.Password = "wrong"
		if _, err := observe.Run(ctx, o); err == nil || !strings.Contains(err.Error(), `no user "guest" with this password`) || strings.Contains(err.Error(), "wrong") {
			t.Errorf("a wrong password: %v", err)
		}
	})
}

// balance is a TCP load balancer before some members. It takes them in turn.
func balance(t *testing.T, members []*membertest.Member) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var next atomic.Uint64
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			u, err := url.Parse(members[next.Add(1)%uint64(len(members))].Config.ListenClient)
			if err != nil {
				t.Error(err)
			}
			out, err := net.Dial("tcp", u.Host)
			if err != nil {
				in.Close()
				continue
			}
			end := func() { in.Close(); out.Close() }
			wg.Go(func() { io.Copy(out, in); end() })
			wg.Go(func() { io.Copy(in, out); end() })
			context.AfterFunc(ctx, end)
		}
	})
	t.Cleanup(func() { l.Close(); stop(); wg.Wait() })
	return "http://" + l.Addr().String()
}

// The members' own client URLs lead nowhere from here, as those of a cluster in containers.
func TestLoadBalancer(t *testing.T) {
	each(t, func(t *testing.T, r release) {
		port := 0
		c := membertest.New(t, membertest.Options{Server: r.program, Set: func(m *member.Config) {
			port++
			m.AdvertiseClient = fmt.Sprintf("http://127.0.0.1:%d", port)
		}})
		// Restarts and elections would be seen in a second run at the latest.
		for _, behind := range []int{3, 3, 1} {
			o := observe.Options{Etcd: plain(balance(t, c.Members[:behind])), For: time.Second}
			got, err := observe.Run(patient(t), o)
			unjudged := r.series == "3.4" && behind == 1
			if err != nil || (got.Error != "") != unjudged || got.LeaderChanges != 0 {
				t.Fatalf("%d of 3 behind one address: %+v, %v", behind, got, err)
			}
			seen := 0
			for _, m := range got.Members {
				if m.Responding {
					seen++
				}
			}
			if seen != behind {
				t.Errorf("%d of 3 behind one address, and %d are seen: %+v", behind, seen, got.Members)
			}
			if behind == 3 {
				r.expect(t, got)
			}
			told := 0
			for _, trouble := range got.Troubles {
				if strings.Contains(trouble.What, "leads to several members") {
					told++
				}
				if strings.Contains(trouble.What, "restarted") {
					t.Errorf("nothing restarted: %s", trouble)
				}
			}
			if (told == 1) != (behind > 1) {
				t.Errorf("%d of 3 behind one address: %v", behind, got.Troubles)
			}
		}
	})
}

// What the members advertise leads to one of them only, as "localhost" does. The endpoints
// that are given lead to all.
func TestWrongClientURLs(t *testing.T) {
	each(t, func(t *testing.T, r release) {
		first := ""
		c := membertest.New(t, membertest.Options{Server: r.program, Set: func(m *member.Config) {
			if first == "" {
				first = m.ListenClient
			}
			m.AdvertiseClient = first
		}})
		cfg := plain(first)
		for _, m := range c.Members[1:] {
			cfg.Endpoints = append(cfg.Endpoints, m.Config.ListenClient)
		}
		got, err := observe.Run(patient(t), observe.Options{Etcd: cfg, For: time.Second})
		if err != nil || len(got.Members) != 3 || !well(got) || len(got.Troubles) != 0 {
			t.Errorf("%+v, %v", got, err)
		}
		r.expect(t, got)
	})
}

// IPv6, a DNS name, and names of members that have every kind of character.
func TestOtherAddresses(t *testing.T) {
	if l, err := net.Listen("tcp", "[::1]:0"); err != nil {
		t.Skipf("this machine has no IPv6: %v", err)
	} else {
		l.Close()
	}
	each(t, func(t *testing.T, r release) {
		listen := []string{"[::1]", "127.0.0.1", "[::1]"}
		advertise := []string{"[::1]", "localhost", "[::1]"}
		names := []string{"knoten-1.büro.example", "[2001:db8::1]", "a b\x1b[31m"}
		n := 0
		c := membertest.New(t, membertest.Options{Server: r.program, Set: func(m *member.Config) {
			var free []string
			for range 3 {
				l, err := net.Listen("tcp", listen[n]+":0")
				if err != nil {
					t.Fatal(err)
				}
				defer l.Close()
				free = append(free, fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
			}
			m.Name = names[n]
			m.ListenPeer, m.ListenClient, m.Metrics = "http://"+listen[n]+":"+free[0], "http://"+listen[n]+":"+free[1], "http://"+listen[n]+":"+free[2]
			m.AdvertisePeer, m.AdvertiseClient = m.ListenPeer, "http://"+advertise[n]+":"+free[1]
			n++
		}})
		got := until(t, c, "all well", well)
		if len(got.Members) != 3 || len(got.Troubles) != 0 {
			t.Errorf("%+v", got)
		}
		r.expect(t, got)
	})
}
