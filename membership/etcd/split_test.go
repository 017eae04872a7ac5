package etcd_test

import (
	"context"
	"net"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// A server was removed while it was off, and then made to begin alone. It keeps the
// cluster's ID, and answers as any other.
func TestTwoClustersWithOneID(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	t.Parallel()
	c := membertest.New(t, membertest.Options{})
	cl, ctx := clientOf(t, c), patient(t)
	all := see(t, etcd.NewObserver(configOf(c), etcd.Options{HostOf: c.HostOf}), "all well", func(ob etcd.Observation) bool { return respond(ob, "h1", "h2", "h3") })
	gone := named(all, "h3")
	h3 := c.Members[2]
	h3.Signal(syscall.SIGTERM)
	if said, err := h3.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, said)
	}
	removed(t, ctx, cl, idOf(t, gone))
	// A member that has not applied the removal still calls h3, hears from the new
	// cluster that it is no part of it, and ends for good.
	for _, m := range all.Members {
		if m.ID != gone.ID {
			applied(t, ctx, all.Reached[m.ID])
		}
	}
	// The others would tell it that it was removed, and it would end.
	for _, m := range c.Members[:2] {
		m.Signal(syscall.SIGSTOP)
	}
	h3.StartAlone()
	h3.WaitServing()
	for _, m := range c.Members[:2] {
		m.Signal(syscall.SIGCONT)
	}

	cfg := configOf(c)
	for range 6 {
		ob := see(t, etcd.NewObserver(cfg, etcd.Options{HostOf: c.HostOf}), "two clusters", func(ob etcd.Observation) bool { return ob.Clusters != nil })
		if len(ob.Clusters) != 2 || ob.Clusters[0].ID != all.ClusterID || ob.Clusters[1].ID != all.ClusterID || ob.Clusters[1].Leader != gone.ID {
			t.Fatalf("clusters %+v; both are %s, and %s leads the second one", ob.Clusters, all.ClusterID, gone.ID)
		}
		if diff := cmp.Diff([][]string{{"h1", "h2"}, {"h3"}}, [][]string{ob.Clusters[0].Hosts, ob.Clusters[1].Hosts}); diff != "" {
			t.Errorf("who answers for which (-want +got):\n%s", diff)
		}
		var v membership.View
		if ob.Fill(&v); v.Error == "" || len(v.Members) != 0 {
			t.Errorf("a view with members, of which cluster? %+v", v)
		}
		if ob.Reached[gone.ID] == "" || len(ob.Reached) != 3 {
			t.Errorf("reached %v: a snapshot can be saved from each", ob.Reached)
		}
		cfg.Endpoints = append(cfg.Endpoints[1:], cfg.Endpoints[0]) // another one is asked first
	}
}

func idOf(t *testing.T, m membership.Member) uint64 {
	t.Helper()
	id, err := strconv.ParseUint(m.ID, 16, 64)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func removed(t *testing.T, ctx context.Context, cl *clientv3.Client, id uint64) {
	t.Helper()
	for {
		_, err := cl.MemberRemove(ctx, id)
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// applied returns once the member at this address has applied all that was decided
// before: it answers no such read sooner.
func applied(t *testing.T, ctx context.Context, address string) {
	t.Helper()
	cl, err := clientv3.New(clientv3.Config{Endpoints: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := cl.Get(ctx, "any"); err != nil {
		t.Fatal(err)
	}
}

// Everything that makes answers differ for a moment, while somebody looks all the time.
func TestOneClusterIsNeverTwo(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	t.Parallel()
	c := membertest.New(t, membertest.Options{})
	cl, ctx := clientOf(t, c), patient(t)
	looking, stop := context.WithCancel(ctx)
	done := make(chan int)
	go func() {
		n := 0
		for o := etcd.NewObserver(configOf(c), etcd.Options{HostOf: c.HostOf}); looking.Err() == nil; n++ {
			if ob := o.Observe(looking); ob.Clusters != nil {
				t.Errorf("one cluster is taken for %+v", ob.Clusters)
			}
		}
		done <- n
	}()
	o := etcd.NewObserver(configOf(c), etcd.Options{HostOf: c.HostOf})
	for range 10 {
		ob := see(t, o, "all well", func(ob etcd.Observation) bool { return respond(ob, "h1", "h2", "h3") })
		leader := membership.View{Members: ob.Members}.Leader()
		next := slices.IndexFunc(ob.Members, func(m membership.Member) bool { return m.ID != leader })
		moved, err := clientv3.New(clientv3.Config{Endpoints: []string{ob.Reached[leader]}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := moved.MoveLeader(ctx, idOf(t, ob.Members[next])); err != nil {
			t.Logf("move leader: %v", err) // it may have moved by itself
		}
		moved.Close()
	}
	// A voter is frozen while another is removed, and wakes with what it knew.
	ob := see(t, o, "all well", func(ob etcd.Observation) bool { return respond(ob, "h1", "h2", "h3") })
	c.Members[2].Signal(syscall.SIGSTOP)
	see(t, o, "h3 silent", func(ob etcd.Observation) bool { return respond(ob, "h1", "h2") && !named(ob, "h3").Responding })
	removed(t, ctx, cl, idOf(t, named(ob, "h3")))
	c.Members[2].Signal(syscall.SIGCONT)
	see(t, o, "two left", func(ob etcd.Observation) bool { return len(ob.Members) == 2 && respond(ob, "h1", "h2") })
	stop()
	t.Logf("looked %d times", <-done)
}

// A joining member accepts connections and stays silent. The observation ends without it.
func TestJoiningMemberIsNotAwaited(t *testing.T) {
	t.Parallel()
	c := membertest.New(t, membertest.Options{Size: 1})
	ctx, joining := patient(t), c.Another()
	silent, err := net.Listen("tcp", joining.Address.String()+":2379")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	if _, err := clientOf(t, c).MemberAddAsLearner(ctx, []string{joining.Config.AdvertisePeer}); err != nil {
		t.Fatal(err)
	}
	cfg := configOf(c)
	cfg.Endpoints, cfg.Timeout = append(cfg.Endpoints, joining.Config.AdvertiseClient), fitness.Duration(time.Hour)
	ob := etcd.NewObserver(cfg, etcd.Options{}).Observe(ctx)
	// The words depend on whether the connection stood when the request ended.
	isCanceled := len(ob.Unmatched) == 1 && regexp.MustCompile(`(?i)cancel|given up`).MatchString(ob.Unmatched[0].What)
	if ob.Error != "" || len(ob.Members) != 2 || !isCanceled || ctx.Err() != nil {
		t.Errorf("the request to the joining member must be canceled: %+v, %v", ob, ctx.Err())
	}
}
