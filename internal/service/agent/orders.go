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
	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/membership/rollout"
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
	// orderTimeout is the timeout for an order. A snapshot has a longer one.
	orderTimeout    = 2 * time.Minute
	snapshotTimeout = time.Hour
	// answerTimeout is how long one request may wait for the end of an order. It is below the
	// server's own timeout for an answer.
	answerTimeout = 45 * time.Second
	// defaultDeadline is for an order without a deadline, such as a reboot.
	defaultDeadline = 30 * time.Second
)

// orderRunner takes orders, one at a time. An order goes on even if its sender goes away. If the
// same order comes again meanwhile, both wait for one end.
//
// Each order names the newest order of which its sender knew. If others were carried out since
// then, it is late and refused. It may have waited in a frozen process or on a dead connection.
// It is also late after its deadline.
type orderRunner struct {
	hostName string
	server   Server
	reboot   func(ctx context.Context, downtime string) error
	program  func(ctx context.Context, downtime string) error
	instance string
	now      clock
	log      *slog.Logger
	// excuse is called before an order, and the function that it returns with the result.
	excuse func(membership.Verb) func(host.Result)
	// afterOrder is called once an order has ended.
	afterOrder func(context.Context)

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

// envelope has an order's sender, predecessor and deadline.
type envelope struct {
	by       string // the host that sent it
	after    string // the newest order of which the sender knew
	deadline int64  // by the clock of the orderRunner
}

// readEnvelope parses the query of an order. Its "after" comes from stampedLastID. The deadline counts from
// that stamp, so it includes the time that the order spent on its way.
func (s *orderRunner) readEnvelope(by string, query url.Values) (e envelope, err error) {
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
	return envelope{by, after, min(from, s.now()) + min(within, orderTimeout).Microseconds()}, nil
}

// acceptOrders accepts orders until the context ends. The function that it returns waits for the last
// one.
func (s *orderRunner) acceptOrders(ctx context.Context) (wait func()) {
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

// stampedLastID returns the ID of the newest order that was begun, and the present time. Senders of all
// versions pass it back unchanged with their order.
func (s *orderRunner) stampedLastID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprintf("%s@%d", s.lastID(), s.now())
}

// lastID returns the ID of the newest order that was begun. The caller holds mu.
func (s *orderRunner) lastID() string { return fmt.Sprintf("%s-%d", s.instance, s.begun) }

// startOrder starts an order, or returns the job of the same order if that is running. It returns nil and a
// refusal if this host does not allow the order, is stopping or is busy, or if the order is late.
func (s *orderRunner) startOrder(o host.Order, e envelope) (*job, host.Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o.Verb == membership.Reboot && s.reboot == nil {
		return nil, host.Refuse(host.NoReboot, "the settings of this host do not allow it: run there: %s", rollout.AllowRebootsCommand)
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
	if e.after != s.lastID() {
		return nil, host.Refuse(host.LateOrder, "it was given after order %.80q, and %q was begun since: look, and decide again", e.after, s.lastID())
	}
	s.begun++
	j := &job{order: o, done: make(chan struct{})}
	s.job = j
	left := func() time.Duration { return time.Duration(e.deadline-s.now()) * time.Microsecond }
	ctx := host.WithEnvelope(s.ctx, host.Envelope{Sender: e.by, Expired: func() bool { return left() <= 0 }, Left: left})
	s.running.Go(func() { s.runJob(ctx, j, e.by) })
	return j, host.Result{}
}

// runJob carries out an order within its timeout, and logs the result. It updates the report before it wakes
// those who wait.
func (s *orderRunner) runJob(ctx context.Context, j *job, by string) {
	limit := orderTimeout
	if j.order.Verb == membership.SaveSnapshot {
		limit = snapshotTimeout
	}
	work, cancel := context.WithTimeout(ctx, limit)
	began := time.Now()
	done := s.excuse(j.order.Verb)
	r := s.dispatchOrder(WithOrder(work, j.order), j.order)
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
	s.afterOrder(ctx)
	j.result = r
	close(j.done)
}

type orderKey struct{}

// WithOrder returns the context in which an order is carried out.
func WithOrder(ctx context.Context, o host.Order) context.Context {
	return context.WithValue(ctx, orderKey{}, o)
}

// OrderOf returns the context's order, or a zero Order.
func OrderOf(ctx context.Context) host.Order {
	o, _ := ctx.Value(orderKey{}).(host.Order)
	return o
}

// dispatchOrder reboots the host, runs the owner's program, or passes the order to the etcd server.
func (s *orderRunner) dispatchOrder(ctx context.Context, o host.Order) host.Result {
	do, refusal := s.reboot, host.NoReboot
	switch o.Verb {
	case membership.Reboot:
	case membership.Run:
		do, refusal = s.program, host.NoRun
	default:
		return s.server.Order(ctx, o)
	}
	if err := do(ctx, o.Operation); err != nil {
		return host.Refuse(refusal, "%s", advice.Of(err).On(s.hostName))
	}
	return host.Result{Outcome: host.Done}
}

// orderState is the answer to GET /v1/order.
type orderState struct {
	// Last names the newest order that was begun. The next order has to name it.
	Last string `json:"last"`
}

// serveLastOrder answers GET /v1/order with the ID of the newest order, which the next order has to name.
func (a *Agent) serveLastOrder(w http.ResponseWriter, req *http.Request) {
	a.writeJSON(w, orderState{a.orders.stampedLastID()})
}

// serveOrder answers POST /v1/order?after=NAME&within=DURATION. It starts the order in the body, and waits
// up to answerTimeout for its result.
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
	e, envelopeErr := a.orders.readEnvelope(by, req.URL.Query())
	if err := errors.Join(err, envelopeErr); err != nil {
		a.writeJSON(w, host.Refuse(host.BadOrder, "%s", clip(err.Error())))
		return
	}
	j, refused := a.orders.startOrder(o, e)
	if j == nil {
		a.writeJSON(w, refused)
		return
	}
	select {
	case <-j.done:
		a.writeJSON(w, j.result)
	case <-time.After(answerTimeout):
		a.writeJSON(w, host.Result{Outcome: host.UnderWay, Reason: "it goes on: give it again to wait for its end"})
	case <-req.Context().Done():
	}
}

// writeJSON sends v as a JSON answer that must not be cached.
func (a *Agent) writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	if err := json.NewEncoder(w).Encode(v); err != nil {
		a.log.Debug("an answer was not taken in whole", "err", err)
	}
}

// readServer puts the server's state into the report. It does one read at a time. Otherwise an
// older state could replace a newer one.
func (a *Agent) readServer(ctx context.Context, _ time.Duration) error {
	a.readingServer.Lock()
	defer a.readingServer.Unlock()
	f, err := a.o.Etcd.Server.Facts(ctx)
	a.store.updateFacts(func(facts *fitness.Facts) {
		facts.Server, facts.ServerError = &f, ""
		if err != nil {
			facts.Server, facts.ServerError = nil, clip(err.Error()) // never report a state that is unknown
		}
	})
	return err
}

// refreshServerFacts puts the etcd server's state into the report right after an order.
func (a *Agent) refreshServerFacts(ctx context.Context) {
	if a.o.Etcd.Server == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), runTimeout)
	defer cancel()
	if err := a.readServer(ctx, 0); err != nil {
		a.log.Warn("the state of the etcd server after an order is not known", "err", err)
	}
}

// swapInterval is the time between two looks at a swap that this host has stored.
const swapInterval = 10 * time.Second

// finishSwaps retires this host if Suffrage has removed its member while it was away. It does so in every mode, because it
// only finishes that operation.
func (s *orderRunner) finishSwaps(ctx context.Context) {
	for logged := ""; poll.Sleep(ctx, swapInterval); {
		work, cancel := context.WithTimeout(ctx, orderTimeout)
		retired, err := s.server.FinishSwap(work)
		cancel()
		switch {
		case retired:
			s.log.Info("this host lost its vote while it was away, and is a standby now")
			s.afterOrder(ctx)
		case err != nil && ctx.Err() == nil && err.Error() != logged:
			logged = err.Error()
			s.log.Warn("this host may have lost its vote, and is no standby yet; trying again", "err", err)
		}
	}
}
