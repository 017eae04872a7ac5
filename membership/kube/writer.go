package kube

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/rtt"
	"suffrage/internal/rules/event"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

const (
	// annotationMaxAge is how old the figures in a Node's annotations, and AsOf, may get.
	annotationMaxAge = 10 * time.Minute
	// resyncInterval is how often the Nodes are read if nothing is new. Somebody may have recreated or
	// edited one.
	resyncInterval = time.Minute
	// callTimeout bounds one call.
	callTimeout = 10 * time.Second
	// maxQueuedEvents limits the Events that wait for the API server. The oldest are dropped.
	maxQueuedEvents = 500
	// eventMaxAge is the age at which a waiting Event is dropped.
	eventMaxAge = time.Hour
	// A Node gets at most eventBurst Events at once, and then one in each eventInterval.
	eventBurst    = 25
	eventInterval = time.Minute
	// maxBackoff is the longest pause after failures. Each pause is twice the one before.
	maxBackoff = time.Minute
)

// Writer publishes on Nodes what the leading controller measures, decides and does. It writes the
// annotations of Reported, and Events with the Reasons. It also clears what an earlier removal has left on a voter.
//
// Nothing waits for it: Offer never blocks on the API server, and Run writes only the newest round. A
// Node is written when something has changed, and otherwise every ten minutes. The pause between two
// passes grows while the API server fails. Annotations and Events fail independently. Up to 500 Events
// wait for an hour.
type Writer struct {
	Nodes *Nodes
	Host  string        // the controller's, which Events name
	Pace  time.Duration // the least pause between two passes
	Log   *slog.Logger
	// Rollout returns the newest rollout, or nil. It may be nil, and must not block.
	Rollout func() *rollout.Rollout

	mu      sync.Mutex // guards what Offer hands to Run
	events  event.Stream
	now     time.Time // of the newest round
	desired map[string]nodeAnnotations
	voters  map[string]string // see managedVoters
	waiting []nodeEvent
	dropped int // Events, since the last pass
	limits  map[string]*rate.Limiter
	wake    chan struct{}

	written    map[string]nodeAnnotations // the last write to each Node; only Run uses it
	series     seriesCache
	lastErrors map[string]string // what failed last, by kind, which is logged once
}

// NewWriter returns a Writer for one term of a leading controller.
func NewWriter(nodes *Nodes, host string, log *slog.Logger) *Writer {
	return &Writer{
		Nodes: nodes, Host: host, Pace: 5 * time.Second, Log: log,
		limits: map[string]*rate.Limiter{}, wake: make(chan struct{}, 1),
		written: map[string]nodeAnnotations{}, series: seriesCache{}, lastErrors: map[string]string{},
	}
}

// Offer queues the annotations and Events of a round for Run. It does not call the API server.
func (w *Writer) Offer(in membership.Inputs, d membership.Decision) {
	w.mu.Lock()
	defer w.mu.Unlock()
	round := event.Round{Inputs: in, Decision: d}
	if w.Rollout != nil {
		round.Rollout = w.Rollout()
	}
	desired := annotationsOf(in, d)
	changed := !maps.EqualFunc(desired, w.desired, func(a, b nodeAnnotations) bool { return a.key == b.key })
	voters := managedVoters(in)
	changed = changed || !maps.Equal(voters, w.voters)
	w.now, w.desired, w.voters = in.Now, desired, voters
	for _, e := range w.events.Take(round) {
		// A round shows only the marks that count, and shows them again after a restart. OfferEvent gets their changes.
		if !e.Minor && e.Kind != event.MarkChanged && eventActions[string(e.Kind)] != "" {
			w.enqueue(e)
			changed = true
		}
	}
	if changed {
		w.wakeUp()
	}
}

// OfferEvent queues an Event that the rounds do not show. It does not call the API server.
func (w *Writer) OfferEvent(e event.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.enqueue(e)
	w.wakeUp()
}

// enqueue adds an Event for each Node that it concerns, within the limits. The caller holds mu.
func (w *Writer) enqueue(e event.Event) {
	for _, host := range e.Hosts {
		if w.limits[host] == nil {
			w.limits[host] = rate.NewLimiter(rate.Every(eventInterval), eventBurst)
		}
		if w.limits[host].AllowN(w.now, 1) {
			w.waiting = append(w.waiting, nodeEvent{e, host})
		} else {
			w.dropped++
		}
	}
	if over := len(w.waiting) - maxQueuedEvents; over > 0 {
		w.waiting, w.dropped = w.waiting[over:], w.dropped+over
	}
}

func (w *Writer) wakeUp() {
	select {
	case w.wake <- struct{}{}:
	default: // Run knows already
	}
}

// Run writes until the context ends.
func (w *Writer) Run(ctx context.Context) error {
	pause := w.Pace
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.wake:
		case <-time.After(resyncInterval):
		}
		err := w.syncNodes(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err == nil {
			pause = w.Pace
		} else {
			pause = min(2*pause, max(maxBackoff, w.Pace))
			w.wakeUp() // retry even if nothing changes
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
	}
}

// syncNodes reads the Nodes once, updates their annotations and creates the waiting Events.
func (w *Writer) syncNodes(ctx context.Context) error {
	w.mu.Lock()
	desired, voters, dropped := w.desired, w.voters, w.dropped
	w.dropped = 0
	w.mu.Unlock()
	if dropped > 0 {
		w.Log.Warn("dropped Events for Nodes, because there are too many", "count", dropped)
	}
	if desired == nil {
		return nil
	}
	read, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	nodes, err := w.Nodes.listMetadata(read)
	cancel()
	w.logFailureOrRecovery("Nodes", err)
	if err != nil {
		return err
	}
	err = w.Nodes.clearStaleRemovals(ctx, nodes, voters) // first, because it needs the Nodes unchanged
	err = errors.Join(err, w.syncAnnotations(ctx, nodes, desired))
	w.logFailureOrRecovery("annotations", err)
	eventErr := w.flushEvents(ctx, nodes)
	w.logFailureOrRecovery("events", eventErr)
	return errors.Join(err, eventErr)
}

// syncAnnotations writes the annotations that are wrong or too old. If one Node fails it continues with
// the next, unless that would fail too.
func (w *Writer) syncAnnotations(ctx context.Context, nodes []meta.PartialObjectMetadata, desired map[string]nodeAnnotations) error {
	var failed error
	exists := map[string]bool{}
	for _, node := range nodes {
		exists[node.Name] = true
		want, old := desired[node.Name], w.written[node.Name]
		if old.matchesNode(node) && old.key == want.key && want.at.Sub(old.at) < annotationMaxAge {
			continue
		}
		call, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
		err := w.Nodes.writeAnnotations(call, node.Name, want)
		cancel()
		switch {
		case err == nil:
			w.written[node.Name] = want
		case apierrors.IsNotFound(err): // deleted since
		default:
			failed = w.Nodes.api.Failed("kube: annotate Node "+node.Name, err, "")
			if affectsAllNodes(err) {
				return failed
			}
		}
	}
	maps.DeleteFunc(w.written, func(node string, _ nodeAnnotations) bool { return !exists[node] })
	return failed
}

// flushEvents creates the waiting Events, in order, until one fails.
func (w *Writer) flushEvents(ctx context.Context, nodes []meta.PartialObjectMetadata) error {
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
		late := w.now.Sub(e.At) > eventMaxAge
		w.mu.Unlock()
		node, ok := named[e.node]
		if !ok || late {
			continue
		}
		call, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
		err := w.Nodes.emitEvent(call, w.series, node, w.Host, e)
		cancel()
		if err == nil {
			continue
		}
		err = w.Nodes.events.Failed("kube: make an Event on Node "+node.Name, err, "")
		if apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
			w.Log.Error("Kubernetes rejects an Event", "reason", string(e.Kind), "err", err) // a retry would fail too
			continue
		}
		w.mu.Lock()
		w.waiting = append([]nodeEvent{e}, w.waiting...)
		w.mu.Unlock()
		return err
	}
}

// affectsAllNodes reports whether the next Node would give this error too: the API server does not
// answer, or denies access.
func affectsAllNodes(err error) bool {
	var status apierrors.APIStatus
	return !errors.As(err, &status) || apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err)
}

// logFailureOrRecovery logs once when a kind of call begins to fail, and once when it works again.
func (w *Writer) logFailureOrRecovery(what string, err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	switch old := w.lastErrors[what]; {
	case text != "" && old == "":
		w.Log.Warn("cannot report on the Nodes", "what", what, "err", err)
	case text == "" && old != "":
		w.Log.Info("reporting on the Nodes works again", "what", what)
	}
	w.lastErrors[what] = text
}

// Forget removes the controller's reports from a host's Node when a fleet ends. While a controller
// leads, it does that itself for hosts that have left.
func (n *Nodes) Forget(ctx context.Context, host string) error {
	var err error
	for range patchAttempts {
		node, gerr := n.readMetadata(ctx, host)
		if errors.Is(gerr, errNoNode) {
			return nil
		}
		if gerr != nil {
			return fmt.Errorf("kube: forget %s: %w", host, gerr)
		}
		gone := map[string]any{}
		for _, name := range Reported() {
			if _, there := node.Annotations[name]; there {
				gone[name] = nil
			}
		}
		if len(gone) == 0 {
			return nil
		}
		if err = n.patchMetadataIfUnchanged(ctx, node, gone); err != nil && !apierrors.IsConflict(err) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("kube: forget %s: %w", host, err)
	}
	return nil
}
