package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/internal/identity"
	"suffrage/membership"
	"suffrage/membership/host"
)

// Server is this host's etcd server, as far as the agent needs it.
type Server interface {
	// Order carries out one order.
	Order(ctx context.Context, o host.Order) host.Result
	// Facts gives the state of the server. An error means that it is unknown.
	Facts(ctx context.Context) (fitness.ServerFacts, error)
	// FinishSwap completes a swap that has ended without this host, if there is one.
	FinishSwap(ctx context.Context) (retired bool, err error)
}

const (
	// orderTime is the timeout for an order. A snapshot has a longer one.
	orderTime    = 2 * time.Minute
	snapshotTime = time.Hour
	// answerTime is how long one request may wait for the end of an order. It is below the
	// server's own timeout for an answer.
	answerTime = 45 * time.Second
	// defaultDeadline is for an order without a deadline. Older controllers send none, and count on this one.
	defaultDeadline = 30 * time.Second
)

// orders takes orders, one at a time. An order goes on even if its sender goes away. If the
// same order comes again meanwhile, both wait for one end.
//
// Each order names the newest order of which its sender knew. If others were carried out since
// then, it is late and refused. It may have waited in a frozen process or on a dead connection.
// It is also late after its deadline.
type orders struct {
	server   Server
	reboot   func(ctx context.Context, downtime string) error
	program  func(ctx context.Context, downtime string) error
	instance string
	now      clock
	log      *slog.Logger
	// excuse is called before an order, and the function that it returns with the result.
	excuse func(membership.Verb) func(host.Result)
	// after is called once an order has ended.
	after func(context.Context)

	mu      sync.Mutex
	ctx     context.Context // of Run; nil while Run does not run
	begun   uint64
	job     *job
	running sync.WaitGroup
}

// job is an order under way, or the last one.
type job struct {
	order  host.Order
	done   chan struct{}
	result host.Result // set before done is closed
}

// envelope is what comes with an order.
type envelope struct {
	by       string // the host that sent it
	after    string // the newest order of which the sender knew
	deadline int64  // by the clock of orders
}

// readEnvelope reads the query of an order. Its "after" is an answer of last. The deadline counts from that
// answer, so it includes the time that the order spent on its way.
func (s *orders) readEnvelope(by string, query url.Values) (e envelope, err error) {
	from, within := s.now(), defaultDeadline
	after, stamp, stamped := strings.Cut(query.Get("after"), "@")
	if stamped {
		if from, err = strconv.ParseInt(stamp, 10, 64); err != nil {
			return e, fmt.Errorf("after=%.80q: want the answer to GET /v1/order", query.Get("after"))
		}
	}
	if query.Has("within") {
		if within, err = time.ParseDuration(query.Get("within")); err != nil {
			return e, fmt.Errorf("within=%.80q: want a duration such as 25s", query.Get("within"))
		}
	}
	return envelope{by, after, min(from, s.now()) + min(within, orderTime).Microseconds()}, nil
}

// open accepts orders until the context ends. The function that it returns waits for the last
// one.
func (s *orders) open(ctx context.Context) (wait func()) {
	s.mu.Lock()
	s.ctx = ctx
	s.mu.Unlock()
	if s.server != nil {
		s.running.Go(func() { s.finishSwaps(ctx) })
	}
	return func() {
		s.mu.Lock()
		s.ctx = nil
		s.mu.Unlock()
		s.running.Wait()
	}
}

// last names the newest order that was begun, and the present time. Senders of all versions return it unread.
func (s *orders) last() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprintf("%s@%d", s.name(), s.now())
}

func (s *orders) name() string { return fmt.Sprintf("%s-%d", s.instance, s.begun) }

// give begins an order, or finds the same one under way.
func (s *orders) give(o host.Order, e envelope) (*job, host.Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o.Verb == membership.Reboot && s.reboot == nil {
		return nil, host.Refuse(host.NoReboot, "the settings of this host do not allow it: run there: %s", membership.AllowReboots)
	}
	if o.Verb == membership.Run && s.program == nil {
		return nil, host.Refuse(host.NoRun, "the agent of this host runs no programs of its owner")
	}
	if o.Verb != membership.Reboot && o.Verb != membership.Run && s.server == nil {
		return nil, host.Refuse(host.NoServer, "the agent of this host does not run an etcd server: set agent.unit there")
	}
	if s.ctx == nil || s.ctx.Err() != nil {
		return nil, host.Refuse(host.OrderUnderWay, "the agent of this host is stopping: give it again")
	}
	if s.job != nil {
		select {
		case <-s.job.done:
		default:
			if reflect.DeepEqual(s.job.order, o) {
				return s.job, host.Result{}
			}
			return nil, host.Refuse(host.OrderUnderWay, "this host carries out another order (%s): give it again when that has ended", s.job.order)
		}
	}
	if e.after != s.name() {
		return nil, host.Refuse(host.LateOrder, "it was given after order %.80q, and %q was begun since: look, and decide again", e.after, s.name())
	}
	s.begun++
	j := &job{order: o, done: make(chan struct{})}
	s.job = j
	left := func() time.Duration { return time.Duration(e.deadline-s.now()) * time.Microsecond }
	ctx := host.WithEnvelope(s.ctx, host.Envelope{Sender: e.by, Expired: func() bool { return left() <= 0 }, Left: left})
	s.running.Go(func() { s.carryOut(ctx, j, e.by) })
	return j, host.Result{}
}

func (s *orders) carryOut(ctx context.Context, j *job, by string) {
	limit := orderTime
	if j.order.Verb == membership.SaveSnapshot {
		limit = snapshotTime
	}
	work, cancel := context.WithTimeout(ctx, limit)
	began := time.Now()
	done := s.excuse(j.order.Verb)
	r := s.do(work, j.order)
	done(r)
	cancel()
	r.Reason = clip(r.Reason)
	level := slog.LevelInfo
	if r.Outcome != host.Done {
		level = slog.LevelWarn
	}
	s.log.Log(ctx, level, "order", "verb", j.order.Verb, "term", j.order.Term, "op", j.order.Operation, "by", by,
		"outcome", r.Outcome, "code", r.Code, "reason", r.Reason, "ms", time.Since(began).Milliseconds())
	// The next report has to tell what it did.
	s.after(ctx)
	j.result = r
	close(j.done)
}

func (s *orders) do(ctx context.Context, o host.Order) host.Result {
	do, refusal := s.reboot, host.NoReboot
	switch o.Verb {
	case membership.Reboot:
	case membership.Run:
		do, refusal = s.program, host.NoRun
	default:
		return s.server.Order(ctx, o)
	}
	if err := do(ctx, o.Operation); err != nil {
		return host.Refuse(refusal, "%v", err)
	}
	return host.Result{Outcome: host.Done}
}

// orderState is the answer to GET /v1/order.
type orderState struct {
	// Last names the newest order that was begun. The next order has to name it.
	Last string `json:"last"`
}

// serveLast answers GET /v1/order.
func (a *Agent) serveLast(w http.ResponseWriter, req *http.Request) {
	a.write(w, orderState{a.orders.last()})
}

// serveOrder answers POST /v1/order?after=NAME&within=DURATION with an order as its body.
func (a *Agent) serveOrder(w http.ResponseWriter, req *http.Request) {
	by, err := identity.PeerName(*req.TLS, a.roster.Load())
	if err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, req.Body, host.MaxOrder))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	o, err := host.DecodeOrder(body)
	e, unread := a.orders.readEnvelope(by, req.URL.Query())
	if err := errors.Join(err, unread); err != nil {
		a.write(w, host.Refuse(host.BadOrder, "%s", clip(err.Error())))
		return
	}
	j, refused := a.orders.give(o, e)
	if j == nil {
		a.write(w, refused)
		return
	}
	select {
	case <-j.done:
		a.write(w, j.result)
	case <-time.After(answerTime):
		a.write(w, host.Result{Outcome: host.UnderWay, Reason: "it goes on: give it again to wait for its end"})
	case <-req.Context().Done():
	}
}

func (a *Agent) write(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	if err := json.NewEncoder(w).Encode(v); err != nil {
		a.log.Debug("an answer was not taken in whole", "err", err)
	}
}

// readServer puts the server's state into the report. It does one read at a time. Otherwise an
// older state could replace a newer one.
func (a *Agent) readServer(ctx context.Context, _ time.Duration) error {
	a.looking.Lock()
	defer a.looking.Unlock()
	f, err := a.o.Server.Facts(ctx)
	a.store.tell(func(facts *fitness.Facts) {
		facts.Server, facts.ServerError = &f, ""
		if err != nil {
			facts.Server, facts.ServerError = nil, clip(err.Error()) // never report a state that is unknown
		}
	})
	return err
}

// afterOrder puts the new state into the report at once.
func (a *Agent) afterOrder(ctx context.Context) {
	if a.o.Server == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), runTimeout)
	defer cancel()
	if err := a.readServer(ctx, 0); err != nil {
		a.log.Warn("the state of the etcd server after an order is not known", "err", err)
	}
}
