package kube

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/event"
	"suffrage/internal/rtt"
	"suffrage/membership"
)

const (
	// refresh is how old what stands on a Node may get: figures in it, and AsOf.
	refresh = 10 * time.Minute
	// repair is after how long the Nodes are looked at again although there is
	// nothing new: one may have been made anew, or edited by hand.
	repair = time.Minute
	// callTimeout bounds one call.
	callTimeout = 10 * time.Second
	// maxWaiting bounds the Events that wait for the API server; the oldest go.
	maxWaiting = 500
	// maxWait is when an Event is too old to be told.
	maxWait = time.Hour
	// A Node has at most burst Events at once, and one more each perEvent.
	burst    = 25
	perEvent = time.Minute
	// longest is the longest pause after failures; each is twice the one before.
	longest = time.Minute
)

// Writer says on Nodes what the controller that leads measured, decided and does:
// the annotations of Reported, and Events with the Reasons.
//
// Nothing waits for it. Offer takes a round and never blocks on the API server; Run
// writes on its own, the newest round only, each Node when something changed and
// else every ten minutes, with a pause between two passes that grows while the API
// server fails. Annotations and Events fail apart from each other. Events that
// cannot be told wait, 500 of them, for an hour.
type Writer struct {
	Nodes *Nodes
	Host  string        // the controller's, which Events name
	Pace  time.Duration // the least pause between two passes
	Log   *slog.Logger
	// Rollout returns the newest rollout, or nil. It may be nil, and must not block.
	Rollout func() *membership.Rollout

	mu      sync.Mutex // guards what Offer hands to Run
	events  event.Stream
	now     time.Time // of the newest round
	desired map[string]nodeAnnotations
	waiting []nodeEvent
	lost    int // Events, since the last pass
	limits  map[string]*rate.Limiter
	news    chan struct{}

	written map[string]nodeAnnotations // by Node, as it stands there; Run's
	series  seriesCache
	trouble map[string]string // what failed last, by kind, which is logged once
}

// NewWriter makes one for a term of leadership.
func NewWriter(nodes *Nodes, host string, log *slog.Logger) *Writer {
	return &Writer{
		Nodes: nodes, Host: host, Pace: 5 * time.Second, Log: log,
		limits: map[string]*rate.Limiter{}, news: make(chan struct{}, 1),
		written: map[string]nodeAnnotations{}, series: seriesCache{}, trouble: map[string]string{},
	}
}

// Offer takes one round in.
func (w *Writer) Offer(in membership.Inputs, d membership.Decision) {
	w.mu.Lock()
	defer w.mu.Unlock()
	round := event.Round{Inputs: in, Decision: d}
	if w.Rollout != nil {
		round.Rollout = w.Rollout()
	}
	desired := annotationsOf(in, d)
	fresh := !maps.EqualFunc(desired, w.desired, func(a, b nodeAnnotations) bool { return a.key == b.key })
	w.now, w.desired = in.Now, desired
	for _, e := range w.events.Take(round) {
		if e.Minor || actions[string(e.Kind)] == "" {
			continue
		}
		fresh = true
		for _, host := range e.Hosts {
			if w.limits[host] == nil {
				w.limits[host] = rate.NewLimiter(rate.Every(perEvent), burst)
			}
			if w.limits[host].AllowN(in.Now, 1) {
				w.waiting = append(w.waiting, nodeEvent{e, host})
			} else {
				w.lost++
			}
		}
	}
	if over := len(w.waiting) - maxWaiting; over > 0 {
		w.waiting, w.lost = w.waiting[over:], w.lost+over
	}
	if fresh {
		select {
		case w.news <- struct{}{}:
		default: // Run knows already
		}
	}
}

// Run writes until the context ends.
func (w *Writer) Run(ctx context.Context) error {
	pause := w.Pace
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.news:
		case <-time.After(repair):
		}
		err := w.pass(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if pause = 2 * pause; err == nil {
			pause = w.Pace
		} else {
			select { // try again without news
			case w.news <- struct{}{}:
			default:
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(min(pause, max(longest, w.Pace))):
		}
	}
}

// pass looks at the Nodes and writes what is to be written.
func (w *Writer) pass(ctx context.Context) error {
	w.mu.Lock()
	desired, lost := w.desired, w.lost
	w.lost = 0
	w.mu.Unlock()
	if lost > 0 {
		w.Log.Warn("events left out: too many", "count", lost)
	}
	if desired == nil {
		return nil
	}
	read, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	nodes, err := w.Nodes.all(read)
	cancel()
	w.note("Nodes", err)
	if err != nil {
		return err
	}
	err = w.annotate(ctx, nodes, desired)
	w.note("annotations", err)
	eventErr := w.emit(ctx, nodes)
	w.note("events", eventErr)
	return errors.Join(err, eventErr)
}

// annotate goes on with the next Node where one fails, but not where none can be
// reached.
func (w *Writer) annotate(ctx context.Context, nodes []meta.PartialObjectMetadata, desired map[string]nodeAnnotations) error {
	var failed error
	there := map[string]bool{}
	for _, node := range nodes {
		there[node.Name] = true
		want, old := desired[node.Name], w.written[node.Name]
		if old.stands(node) && old.key == want.key && want.at.Sub(old.at) < refresh {
			continue
		}
		call, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
		err := w.Nodes.annotate(call, node.Name, want)
		cancel()
		switch {
		case err == nil:
			w.written[node.Name] = want
		case apierrors.IsNotFound(err): // deleted since
		default:
			failed = w.Nodes.api.Failed("kube: annotate Node "+node.Name, err, "")
			if unreachable(err) {
				return failed
			}
		}
	}
	maps.DeleteFunc(w.written, func(node string, _ nodeAnnotations) bool { return !there[node] })
	return failed
}

// emit creates the waiting Events, in order, until one fails.
func (w *Writer) emit(ctx context.Context, nodes []meta.PartialObjectMetadata) error {
	named := map[string]meta.PartialObjectMetadata{}
	for _, node := range nodes {
		named[node.Name] = node
	}
	for {
		w.mu.Lock()
		if len(w.waiting) == 0 {
			w.mu.Unlock()
			return nil
		}
		e := w.waiting[0]
		w.waiting = w.waiting[1:]
		late := w.now.Sub(e.At) > maxWait
		w.mu.Unlock()
		node, ok := named[e.node]
		if !ok || late {
			continue
		}
		call, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
		err := w.Nodes.emit(call, w.series, node, w.Host, e)
		cancel()
		if err == nil {
			continue
		}
		err = w.Nodes.events.Failed("kube: make an Event on Node "+node.Name, err, "")
		if apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
			w.Log.Error("event not told", "reason", string(e.Kind), "err", err) // it never will be
			continue
		}
		w.mu.Lock()
		w.waiting = append([]nodeEvent{e}, w.waiting...)
		w.mu.Unlock()
		return err
	}
}

// unreachable is an error that the next Node would give too.
func unreachable(err error) bool {
	var status apierrors.APIStatus
	return !errors.As(err, &status) || apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err)
}

// note logs what fails when it begins to, and when it works again.
func (w *Writer) note(what string, err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	switch old := w.trouble[what]; {
	case text != "" && old == "":
		w.Log.Warn("not told in Kubernetes", "what", what, "err", err)
	case text == "" && old != "":
		w.Log.Info("told in Kubernetes again", "what", what)
	}
	w.trouble[what] = text
}
