package etcd_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// standing is one candidate for the leadership.
type standing struct {
	t      *testing.T
	stands chan error // what it was told last
	leads  chan etcd.Leadership
	ended  chan error
	stop   context.CancelFunc
}

// short is a TTL for those whose voters do not freeze.
const short = 5 * time.Second

func stand(t *testing.T, cl *clientv3.Client, host string, ttl time.Duration) *standing {
	ctx, stop := context.WithCancel(t.Context())
	s := &standing{t, make(chan error, 100), make(chan etcd.Leadership, 1), make(chan error, 1), stop}
	who := etcd.Candidate{Host: host, Instance: host, Stands: func(err error) { s.stands <- err }}
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.ended <- etcd.Lead(ctx, cl, who, ttl, func(ctx context.Context, l etcd.Leadership) error {
			s.leads <- l
			<-ctx.Done()
			return ctx.Err()
		})
	}()
	t.Cleanup(func() { stop(); <-done })
	return s
}

// until waits until the candidate is told what ok wants.
func (s *standing) until(what string, ok func(error) bool) {
	s.t.Helper()
	var last error
	for end := time.After(membertest.Patience); ; {
		select {
		case last = <-s.stands:
			if ok(last) {
				return
			}
		case err := <-s.ended:
			s.t.Fatalf("%s: it ended: %v", what, err)
		case <-end:
			s.t.Fatalf("%s: never; told last: %v", what, last)
		}
	}
}

func (s *standing) untilLeads() {
	s.t.Helper()
	select {
	case <-s.leads:
	case err := <-s.ended:
		s.t.Fatalf("it ended: %v", err)
	case <-time.After(membertest.Patience):
		s.t.Fatal("it never leads")
	}
}

func (s *standing) end() {
	s.t.Helper()
	s.stop()
	select {
	case err := <-s.ended:
		if !errors.Is(err, context.Canceled) {
			s.t.Errorf("told to end, it gave %v", err)
		}
	case <-time.After(membertest.Patience):
		s.t.Fatal("told to end, it does not")
	}
}

// A candidate that cannot take part in the election stays, says why, and leads once it can.
func TestCandidateStays(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	t.Parallel()
	c := membertest.New(t, membertest.Options{Quota: 4 << 20})
	cl := clientOf(t, c)

	t.Run("a full database", func(t *testing.T) {
		first := stand(t, cl, "h1", short)
		first.untilLeads()
		second := stand(t, cl, "h2", short)
		second.until("it stands", func(err error) bool { return err == nil })
		membertest.Fill(t, cl)
		first.end()
		second.untilLeads() // it had its place before
		second.end()
		third := stand(t, cl, "h3", short)
		third.until("it cannot stand", func(err error) bool { return errors.Is(err, rpctypes.ErrNoSpace) })
		membertest.Empty(t, cl)
		third.untilLeads()
		third.end()
	})
	t.Run("no etcd", func(t *testing.T) {
		leads := stand(t, cl, "h1", short)
		leads.untilLeads()
		waits := stand(t, cl, "h2", short)
		waits.until("it stands", func(err error) bool { return err == nil })
		for _, m := range c.Members {
			m.Signal(syscall.SIGKILL)
			if _, err := m.Wait(); err == nil {
				t.Error("killed, it ended well")
			}
		}
		waits.end()
		leads.end()
		late := stand(t, cl, "h3", short)
		late.until("it cannot stand", func(err error) bool { return err != nil })
		for _, m := range c.Members {
			m.Start(false, false)
		}
		late.untilLeads()
		late.end()
	})
}

// A candidate watches its predecessor's key at one member. If that member is cut off from the
// others, it never tells of the deletion, while the candidate's lease is renewed elsewhere.
func TestCandidateLeavesACutOffMember(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	t.Parallel()
	c, cutOff := membertest.New(t, membertest.Options{}), membertest.New(t, membertest.Options{})
	split := clientOf(t, c)
	own := split.Watcher
	split.Watcher = clientOf(t, cutOff).Watcher
	t.Cleanup(func() { split.Watcher = own })
	first := stand(t, clientOf(t, c), "h1", short)
	first.untilLeads()
	second := stand(t, split, "h2", short)
	polltest.Until(t, membertest.Patience, "both stand", func() bool {
		hosts, _ := etcd.Controllers(t.Context(), split)
		return len(hosts) == 2
	})
	for _, m := range cutOff.Members[1:] {
		m.Signal(syscall.SIGKILL)
		_, _ = m.Wait()
	}
	first.end()
	second.untilLeads()
	second.end()
}

// A voter freezes right before renewals are due. Whoever they go to, no candidate loses
// its place.
func TestFrozenVoterCostsNoLeadership(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a whole TTL")
	}
	c := membertest.New(t, membertest.Options{})
	cfg := configOf(c)
	ttl := etcd.MinTTL(c.Members[0].Config.ElectionTimeout.Std(), cfg.Timeout.Std())
	ob := see(t, etcd.NewObserver(cfg, etcd.Options{HostOf: c.HostOf}), "one leads", func(ob etcd.Observation) bool {
		return membership.View{Members: ob.Members}.Leader() != ""
	})
	leader := membership.View{Members: ob.Members}.Leader()
	host := ob.Members[slices.IndexFunc(ob.Members, func(m membership.Member) bool { return m.ID == leader })].Host
	var all []*standing
	var clients []*clientv3.Client
	for i := range 12 { // each has its renewals with one of three voters
		cl := clientOf(t, c)
		s := stand(t, cl, fmt.Sprintf("h%d", i), ttl)
		s.until("it stands", func(err error) bool { return err == nil })
		all, clients = append(all, s), append(clients, cl)
	}
	// Renewals are due after a third. Until then each connection is in use, so that its
	// silence begins with the freeze.
	for due := time.Now().Add(ttl / 4); time.Now().Before(due); time.Sleep(100 * time.Millisecond) {
		for _, cl := range clients {
			if _, err := cl.Get(t.Context(), "x"); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, m := range c.Members {
		if m.Name == host {
			m.Signal(syscall.SIGSTOP)
			defer m.Signal(syscall.SIGCONT)
		}
	}
	time.Sleep(ttl)
	for i, s := range all {
		select {
		case err := <-s.stands:
			t.Errorf("candidate %d lost its place: %v", i, err)
		case err := <-s.ended:
			t.Errorf("candidate %d ended: %v", i, err)
		default:
		}
	}
}
