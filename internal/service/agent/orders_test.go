package agent

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/membership"
	"suffrage/membership/host"
)

// slowServer is a host's server whose snapshots take as long as the test wants. The rest is
// real, with a unit that never runs anything.
type slowServer struct {
	*host.Server
	data  string
	begun chan host.Order
	end   chan bool
}

type idleUnit struct {
	data string
	mu   sync.Mutex
	err  error
}

func (u *idleUnit) Start(context.Context) error { return host.Fenced(u.data) }
func (u *idleUnit) Stop(context.Context) error  { return nil }
func (u *idleUnit) State(context.Context) (host.UnitState, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return host.UnitState{}, u.err
}

func newSlowServer(t *testing.T) (*slowServer, *idleUnit) {
	t.Helper()
	s := &slowServer{begun: make(chan host.Order, 9), end: make(chan bool, 9)}
	data := t.TempDir()
	s.data = data
	u := &idleUnit{data: data}
	var err error
	s.Server, err = host.New(host.Options{Host: "h2", Data: data, Datastore: filepath.Join(data, "etcd"), Snapshots: data, Unit: u,
		Save: func(ctx context.Context, _ string) (fitness.SnapshotFacts, error) {
			s.begun <- host.Order{}
			select {
			case <-s.end:
				return fitness.SnapshotFacts{}, errors.New("the disk is full")
			case <-ctx.Done():
				return fitness.SnapshotFacts{}, ctx.Err()
			}
		}})
	if err != nil {
		t.Fatal(err)
	}
	return s, u
}

func orderOf(v membership.Verb, term uint64) host.Order {
	return host.Order{Verb: v, Term: term, Operation: "op", Member: "aa"}
}

func TestOrders(t *testing.T) {
	f := newTestFleet(t, "h1", "h2", "h3")
	s, u := newSlowServer(t)
	o := f.options("h2")
	o.Etcd.Server = s
	f.start(o)
	f.start(f.options("h3"))
	c := f.client("h1")
	facts := func() fitness.Facts {
		r, err := c.Pull(t.Context(), "h2", 0)
		if err != nil {
			t.Fatal(err)
		}
		return r.Facts
	}
	if err := c.Order(t.Context(), "h2", orderOf(membership.Fence, 5)); err != nil {
		t.Fatal(err)
	}
	if got := facts().Server; got == nil || !got.Fenced || got.Term != 5 || got.Role != host.Standby {
		t.Errorf("the report after the answer says %+v", got)
	}
	err := c.Order(t.Context(), "h2", orderOf(membership.Unfence, 4))
	if e, ok := errors.AsType[*host.LowerTermError](err); !ok || e.Seen != 5 || e.Got != 4 || !strings.Contains(err.Error(), "stale-term") {
		t.Errorf("a lower term: %v", err)
	}
	err = c.Order(t.Context(), "h3", orderOf(membership.Fence, 5))
	if e, ok := errors.AsType[*host.OrderError](err); !ok || e.Result.Code != host.NoServer || e.Result.Outcome != host.Refused {
		t.Errorf("an agent that runs no server: %v", err)
	}
	for why, tt := range map[string]struct {
		host string
		o    host.Order
	}{
		"no such host": {"h9", orderOf(membership.Fence, 5)},
		"no order":     {"h2", orderOf(membership.Promote, 5)},
		"nobody there": {"h1", orderOf(membership.Fence, 5)},
	} {
		if err := c.Order(t.Context(), tt.host, tt.o); err == nil || errors.Is(err, ErrUnknown) || !strings.Contains(err.Error(), "order") {
			t.Errorf("%s: %v; it was not given, and that is known", why, err)
		}
	}
	if f.log.count("msg=order") != 2 {
		t.Error("want one line in the log for each order")
	}
	u.mu.Lock()
	u.err = errors.New("the bus is gone")
	u.mu.Unlock()
	polltest.Until(t, time.Minute, "what is not known is not told, but why", func() bool {
		got := facts()
		return got.Server == nil && strings.Contains(got.ServerError, "the bus is gone")
	})
}

// Without both, a controller would advise the owner to set agent.unit.
func TestFirstReportHasTheServerOrWhyNot(t *testing.T) {
	f := newTestFleet(t, "h1", "h2")
	s, u := newSlowServer(t)
	o := f.options("h2")
	o.Etcd.Server = s
	u.mu.Lock() // systemd does not answer yet
	f.start(o)
	r, err := f.client("h1").Pull(t.Context(), "h2", 0)
	u.mu.Unlock()
	if err != nil || r.Facts.Server != nil || r.Facts.ServerError == "" {
		t.Errorf("%v: the server is %+v, and the error %q", err, r.Facts.Server, r.Facts.ServerError)
	}
}

func TestTwoOrdersAtOnce(t *testing.T) {
	f := newTestFleet(t, "h1", "h2")
	s, _ := newSlowServer(t)
	o := f.options("h2")
	o.Etcd.Server = s
	a := f.start(o)
	c := f.client("h1")
	save := orderOf(membership.SaveSnapshot, 1)

	// The sender does not wait for its end.
	ctx, cancel := context.WithCancel(t.Context())
	first := make(chan error)
	go func() { first <- c.Order(ctx, "h2", save) }()
	<-s.begun
	cancel()
	if err := <-first; !errors.Is(err, ErrUnknown) {
		t.Errorf("%v, want ErrUnknown", err)
	}
	err := c.Order(t.Context(), "h2", orderOf(membership.Fence, 1))
	if e, ok := errors.AsType[*host.OrderError](err); !ok || e.Result.Code != host.OrderUnderWay {
		t.Errorf("another order meanwhile: %v", err)
	}
	// The same order again waits for the first one. It skips the network, because a client cannot tell when it has arrived.
	again, refusal := a.orders.startOrder(save, envelope{})
	if again == nil {
		t.Fatalf("the same order again: %+v", refusal)
	}
	select {
	case <-again.done:
		t.Fatalf("it did not wait: %+v", again.result)
	default:
	}
	s.end <- true
	select {
	case <-again.done:
	case <-s.begun:
		t.Fatal("it was begun twice")
	}
	if again.result.Code != membership.SnapshotFailed {
		t.Errorf("the end of the first order: %+v", again.result)
	}
	// A sender that waits learns of the failure.
	s.end <- true
	err = c.Order(t.Context(), "h2", save)
	if e, ok := errors.AsType[*host.OrderError](err); !ok || e.Result.Outcome != host.Failed || e.Result.Code != membership.SnapshotFailed {
		t.Fatalf("%v", err)
	}
	<-s.begun
	// Stopping the agent ends the order that is under way.
	go c.Order(t.Context(), "h2", save)
	<-s.begun
	if err := a.stop(); err != nil {
		t.Error(err)
	}
}

// If an order arrives late, after another one was carried out, it does nothing.
func TestLateOrder(t *testing.T) {
	f := newTestFleet(t, "h1", "h2")
	s, _ := newSlowServer(t)
	o := f.options("h2")
	o.Etcd.Server = s
	a := f.start(o)
	c := f.client("h1")
	post := func(after, body string) (int, host.Result) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+connectionName(f.hosts["h2"])+"/v1/order?after="+after, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		resp, err := c.transport.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		b, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		var r host.Result
		_ = json.Unmarshal(b, &r)
		return resp.StatusCode, r
	}
	text := func(o host.Order) string { b, _ := json.Marshal(o); return string(b) }
	before := a.orders.stampedLastID()
	if err := c.Order(t.Context(), "h2", orderOf(membership.Fence, 1)); err != nil {
		t.Fatal(err)
	}
	for why, tt := range map[string]struct {
		after, body string
		status      int
		want        membership.Code
	}{
		"given before the fence":    {before, text(orderOf(membership.Unfence, 1)), 200, host.LateOrder},
		"given to an earlier agent": {"OTHER-1", text(orderOf(membership.Unfence, 1)), 200, host.LateOrder},
		"without its place":         {"", text(orderOf(membership.Unfence, 1)), 200, host.LateOrder},
		"a shell":                   {a.orders.stampedLastID(), `{"verb":"exec","term":1,"operation":"op"}`, 200, host.BadOrder},
		"another key":               {a.orders.stampedLastID(), `{"verb":"unfence","term":1,"operation":"op","force":true}`, 200, host.BadOrder},
		"endless":                   {a.orders.stampedLastID(), strings.Repeat(" ", host.MaxOrder+1), 400, ""},
	} {
		if status, r := post(tt.after, tt.body); status != tt.status || r.Code != tt.want {
			t.Errorf("%s: %d %+v, want %d %s", why, status, r, tt.status, tt.want)
		}
	}
	if host.Fenced(s.data) == nil {
		t.Error("the fence is gone")
	}
	// A host that was removed from the roster can give no orders, even if its connection is
	// still open.
	f.write(f.roster, "h2")
	polltest.Until(t, time.Minute, "the roster is taken up", func() bool { return a.roster.Load().Len() == 1 })
	if err := c.Order(t.Context(), "h2", orderOf(membership.Unfence, 1)); err == nil || !strings.Contains(err.Error(), "it answers 403") || errors.Is(err, ErrUnknown) {
		t.Errorf("%v", err)
	}
}

func TestAnswersToOrdersThatMeanNothing(t *testing.T) {
	for why, tt := range map[string]struct {
		answer  string
		unknown bool
	}{
		"cut off":              {`{"outcome":"do`, true},
		"no outcome":           {`{}`, true},
		"one of another build": {`{"outcome":"later"}`, true},
		"under way":            {`{"outcome":"under-way"}`, true},
		"refused":              {`{"outcome":"refused","code":"late-order"}`, false},
	} {
		f := newTestFleet(t, "h1", "h2")
		hostile(t, f, "h2", []string{"h2"}, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				io.WriteString(w, `{"last":"A-0"}`)
				return
			}
			io.WriteString(w, tt.answer)
		})
		err := f.client("h1").Order(t.Context(), "h2", orderOf(membership.Fence, 1))
		if err == nil || errors.Is(err, ErrUnknown) != tt.unknown {
			t.Errorf("%s: %v, want unknown %v", why, err, tt.unknown)
		}
	}
}

// A reboot needs its own setting, and no etcd server.
func TestRebootOrder(t *testing.T) {
	f := newTestFleet(t, "h1", "h2", "h3")
	asked := make(chan string, 1)
	o := f.options("h2")
	o.Maintenance.Reboot = func(_ context.Context, downtime string) error {
		if asked <- downtime; downtime != "down-1" {
			return errors.New("h2 is not in maintenance")
		}
		return nil
	}
	f.start(o)
	f.start(f.options("h3"))
	c := f.client("h1")
	reboot := host.Order{Verb: membership.Reboot, Term: 1, Operation: "down-1"}
	if err := c.Order(t.Context(), "h2", reboot); err != nil || <-asked != "down-1" {
		t.Error(err)
	}
	for name, why := range map[string]string{"h2": "h2 is not in maintenance", "h3": "run there: sudo suffrage config set --local agent.reboot true"} {
		reboot.Operation = "down-2"
		err := c.Order(t.Context(), name, reboot)
		if e, ok := errors.AsType[*host.OrderError](err); !ok || e.Result.Code != host.NoReboot || e.Result.Outcome != host.Refused || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
