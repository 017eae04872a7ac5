package endpoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/history"
)

// fleet is a cluster and an endpoint in front of it.
type fleet struct {
	*membertest.Cluster
	t      testing.TB
	o      Options
	end    func() // the endpoint's
	e      *Endpoint
	log    *logBuffer
	client *clientv3.Client
	gone   int // the first so many members are no more
}

// alive are the members that were not swapped out.
func (f *fleet) alive() []*membertest.Member { return f.Members[f.gone:] }

// logBuffer collects the endpoint's log for tests to read.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *logBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *logBuffer) text() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// testOptions returns the options of an endpoint for a cluster, on a host that has no member.
func testOptions(t testing.TB, c *membertest.Cluster) (Options, *logBuffer) {
	at := c.Members[0].Address.As4()
	at[3] = 100
	log := &logBuffer{}
	o := Options{
		Config:  Config{Listen: netip.AddrPortFrom(netip.AddrFrom4(at), 2379).String()},
		Address: netip.AddrFrom4(at),
		Etcd:    etcd.DefaultConfig(),
		Log:     slog.New(slog.NewTextHandler(log, nil)),
	}
	o.Etcd.Endpoints, o.Etcd.CA, o.Etcd.Cert, o.Etcd.Key = c.Endpoints(), c.CA, c.Cert, c.Key
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the endpoint's log:\n%s", log.text())
		}
	})
	return o, log
}

func newFleet(t *testing.T, change func(*Options, *membertest.Cluster)) *fleet {
	t.Helper()
	return startFleet(t, membertest.Options{}, change)
}

// newSteadyFleet is for tests in which no write may fail.
func newSteadyFleet(t *testing.T, change func(*Options, *membertest.Cluster)) *fleet {
	t.Helper()
	return startFleet(t, membertest.Options{Set: membertest.SlowElections}, change)
}

func startFleet(t *testing.T, o membertest.Options, change func(*Options, *membertest.Cluster)) *fleet {
	t.Helper()
	f := &fleet{Cluster: membertest.New(t, o), t: t}
	f.o, f.log = testOptions(t, f.Cluster)
	if change != nil {
		change(&f.o, f.Cluster)
	}
	f.start()
	f.client = f.dial()
	return f
}

// start starts an endpoint, also after end.
func (f *fleet) start() {
	f.t.Helper()
	var err error
	if f.o.Metrics, err = NewMetrics(prometheus.NewRegistry()); err != nil {
		f.t.Fatal(err)
	}
	if f.e, err = New(f.o); err != nil {
		f.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- f.e.Run(ctx) }()
	f.end = sync.OnceFunc(func() {
		stop()
		select {
		case err := <-done:
			if err != nil {
				f.t.Error(err)
			}
		case <-time.After(membertest.Patience):
			f.t.Error("the endpoint does not end")
		}
	})
	f.t.Cleanup(f.end)
	f.waitUntil("it listens", func() bool { return testutil.ToFloat64(f.o.Metrics.listening) == 1 })
}

// dial is a client as an API server has one.
func (f *fleet) dial() *clientv3.Client {
	f.t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{"http://" + f.o.Config.Listen}, DialTimeout: 20 * time.Second, Logger: zap.NewNop()})
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { c.Close() })
	return c
}

func (f *fleet) waitUntil(what string, so func() bool) {
	f.t.Helper()
	for end := time.Now().Add(membertest.Patience); !so(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			f.t.Fatalf("waited in vain until %s; %+v", what, f.e.Facts())
		}
	}
}

// startWriting begins to write and to watch. The function that it returns ends both, and checks that no
// call failed, that no write was lost, and that the watch saw every write.
func (f *fleet) startWriting() (judge func()) {
	f.t.Helper()
	ctx, stop := context.WithCancel(f.t.Context())
	w := &writes{client: f.client, ended: make(chan struct{})}
	go w.run(ctx)
	watched := f.client.Watch(f.t.Context(), "w/", clientv3.WithPrefix(), clientv3.WithRev(1))
	h := history.Clients{Client: f.client, Prefix: "h/"}
	histories := make(chan func(), 1)
	go func() {
		got, seen := h.Run(ctx)
		histories <- func() { f.checkHistory(got, seen, w.failed) }
	}()
	return func() {
		f.t.Helper()
		stop()
		<-w.ended
		(<-histories)()
		f.t.Logf("%d writes, longest %v; repeated %v", w.done, w.slowest, testutil.ToFloat64(f.o.Metrics.repeated))
		if w.done == 0 {
			f.t.Error("no write was acknowledged")
		}
		w.readEvents(f.t, watched)
	}
}

// checkHistory fails the test for a wrong history, and for the error of each call that was tried only once.
func (f *fleet) checkHistory(h history.History, seen history.Writes, failures []string) {
	f.t.Helper()
	history.Judge(f.t, h, seen, "")
	for _, failure := range failures {
		f.t.Error(failure)
	}
}

// writes are puts, each of a key of its own and tried once, as an API server does.
type writes struct {
	client  *clientv3.Client
	ended   chan struct{}
	done    int
	failed  []string
	slowest time.Duration
}

func (w *writes) run(ctx context.Context) {
	defer close(w.ended)
	for ctx.Err() == nil {
		call, cancel := context.WithTimeout(context.WithoutCancel(ctx), 20*time.Second)
		began := time.Now()
		_, err := w.client.Txn(call).If(clientv3.Compare(clientv3.ModRevision(w.key(w.done)), "=", 0)).Then(clientv3.OpPut(w.key(w.done), "x")).Commit()
		cancel()
		w.slowest = max(w.slowest, time.Since(began))
		if err != nil {
			w.failed = append(w.failed, err.Error())
			if len(w.failed) > 10 {
				return
			}
			continue
		}
		w.done++
		time.Sleep(2 * time.Millisecond)
	}
}

func (w *writes) key(n int) string { return fmt.Sprintf("w/%06d", n) }

func (w *writes) readEvents(t testing.TB, events clientv3.WatchChan) {
	t.Helper()
	seen := 0
	for end := time.After(membertest.Patience); seen < w.done; {
		select {
		case r, ok := <-events:
			if !ok || r.Err() != nil {
				t.Fatalf("the watch ended after %d of %d writes: %v", seen, w.done, r.Err())
			}
			for _, e := range r.Events {
				if string(e.Kv.Key) != w.key(seen) {
					t.Fatalf("the watch saw %s, want %s", e.Kv.Key, w.key(seen))
				}
				seen++
			}
		case <-end:
			t.Fatalf("the watch saw %d of %d writes", seen, w.done)
		}
	}
}

// memberID returns the ID under which the cluster lists a member.
func (f *fleet) memberID(name string) string {
	f.t.Helper()
	c := f.directClient()
	defer c.Close()
	for end := time.Now().Add(membertest.Patience); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Second)
		list, err := c.MemberList(ctx)
		cancel()
		if err != nil {
			continue
		}
		for _, m := range list.Members {
			if m.Name == name {
				return etcd.ID(m.ID)
			}
		}
	}
	f.t.Fatal("no member " + name)
	return ""
}

// directClient is a client that goes to the members themselves.
func (f *fleet) directClient() *clientv3.Client {
	f.t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: f.Endpoints()[f.gone:], Logger: zap.NewNop(), DialKeepAliveTime: time.Second, DialKeepAliveTimeout: time.Second})
	if err != nil {
		f.t.Fatal(err)
	}
	return c
}

// moveLeader has the leader hand over to a member, unless that one leads. It tries
// again if an election interferes.
func (f *fleet) moveLeader(c *clientv3.Client, to *membertest.Member) {
	f.t.Helper()
	id, err := strconv.ParseUint(f.memberID(to.Name), 16, 64)
	if err != nil {
		f.t.Fatal(err)
	}
	f.waitUntil(to.Name+" leads", func() bool {
		ctx, cancel := context.WithTimeout(f.t.Context(), 10*time.Second)
		defer cancel()
		s, err := c.Status(ctx, f.Endpoints()[f.gone])
		if err != nil || s.Leader == 0 {
			return false
		}
		if s.Leader == id {
			return true
		}
		at, err := clientv3.New(clientv3.Config{Endpoints: []string{f.memberWithID(etcd.ID(s.Leader)).Config.AdvertiseClient}, Logger: zap.NewNop()})
		if err != nil {
			f.t.Fatal(err)
		}
		defer at.Close()
		if _, err := at.MoveLeader(ctx, id); err != nil {
			f.t.Logf("move the leader to %s: %v", to.Name, err)
			return false
		}
		return true
	})
}

// memberWithID is the member with an ID.
func (f *fleet) memberWithID(id string) *membertest.Member {
	f.t.Helper()
	for _, m := range f.alive() {
		if f.memberID(m.Name) == id {
			return m
		}
	}
	f.t.Fatal("no member of the test has the ID " + id)
	return nil
}

// waitForFacts waits until the endpoint's facts meet a condition, and returns them.
func (f *fleet) waitForFacts(what string, so func(*fitness.EndpointFacts) bool) *fitness.EndpointFacts {
	f.t.Helper()
	f.waitUntil(what, func() bool { return so(f.e.Facts()) })
	return f.e.Facts()
}

func hasRoute(x *fitness.EndpointFacts) bool { return x.Reads != "" && x.Error == "" }

func notOn(id string) func(*fitness.EndpointFacts) bool {
	return func(x *fitness.EndpointFacts) bool { return hasRoute(x) && !slices.Contains(x.On, id) }
}

var errNone = errors.New("none")

func errorContains(err error, text string) bool {
	if err == nil {
		err = errNone
	}
	return strings.Contains(err.Error(), text)
}
