package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/watch"

	"suffrage/membership"
)

const (
	// maxWatchSilence is how long a watch counts without an event. An API server sends a bookmark about once a minute.
	maxWatchSilence = 2 * time.Minute
	// maxWatchAge ends a watch, so that a list corrects whatever it has missed. The next one also returns to the local server.
	maxWatchAge = 10 * time.Minute
	// watchPause is the least time between the starts of two watches.
	watchPause = time.Minute
	// compactObjects prefers protobuf, because an API server compresses lists, but no watch.
	compactObjects = "application/vnd.kubernetes.protobuf, application/json"
)

// Cache follows the Nodes with a watch, which sends only those that change. Its answer may be two minutes old, so no change
// may rely on it. Its methods must not be called at the same time.
//
// Unlike an informer of client-go, it never resumes a watch, and never answers without one. It lists instead, because
// the datastore may have been restored meanwhile.
type Cache struct {
	Nodes *Nodes
	Log   *slog.Logger

	watch       *nodeWatch // nil while there is none
	started     time.Time  // of the last watch
	isForbidden bool       // the last watch was, and the log has said so
}

// Read returns what Nodes.Look and Nodes.Removals return. It lists the Nodes unless its watch is current.
func (c *Cache) Read(ctx context.Context) (Look, []membership.Removal, error) {
	nodes, err := c.readNodes(ctx)
	if err != nil {
		return Look{}, nil, err
	}

	var removals []membership.Removal
	for _, node := range nodes {
		if r, found := parseRemoval(node.PartialObjectMetadata); found {
			removals = append(removals, r)
		}
	}

	return lookAt(nodes), removals, nil
}

// Reset ends the watch, so the next Read lists. Call it after use too.
func (c *Cache) Reset() {
	if c.watch == nil {
		return
	}
	err := c.watch.stop()
	c.watch = nil

	isForbidden := apierrors.IsForbidden(err)
	if isForbidden && !c.isForbidden {
		c.Log.Warn("the Nodes are listed in every round, which takes more traffic", "err", err)
	}
	c.isForbidden = isForbidden
}

func (c *Cache) readNodes(ctx context.Context) ([]statusNode, error) {
	if c.watch != nil && c.watch.isOver() {
		c.Reset()
	}
	if c.watch != nil {
		if nodes, isOpen := c.watch.snapshot(); isOpen {
			return nodes, nil
		}
	}

	nodes, version, err := listVersioned[statusNode](ctx, c.Nodes, fullNodes)
	if err != nil {
		return nil, err
	}

	if c.watch == nil && time.Since(c.started) >= watchPause {
		c.watch, c.started = c.Nodes.startWatch(nodes, version), time.Now()
	}
	return nodes, nil
}

// nodeWatch is one list of the Nodes, and the watch that continues it.
type nodeWatch struct {
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // why it has ended; read it only then

	mu     sync.Mutex
	nodes  map[string]statusNode
	isOpen bool      // the API server has accepted the watch
	heard  time.Time // of the list, or of the last event
}

// startWatch follows the Nodes from a list's version on. It does not wait for the API server.
func (n *Nodes) startWatch(listed []statusNode, version string) *nodeWatch {
	ctx, cancel := context.WithTimeout(context.Background(), maxWatchAge)
	w := &nodeWatch{cancel: cancel, ended: make(chan struct{}), nodes: map[string]statusNode{}, heard: time.Now()}
	for _, node := range listed {
		w.nodes[node.Name] = node
	}

	go func() {
		defer close(w.ended)
		if err := w.follow(ctx, n, version); err != nil {
			w.err = n.api.Failed("kube: watch Nodes", err, "")
		}
	}()
	return w
}

func (w *nodeWatch) follow(ctx context.Context, n *Nodes, version string) error {
	events, err := n.api.Verb("GET").Resource("nodes").SetHeader("Accept", compactObjects).
		Param("watch", "true").Param("allowWatchBookmarks", "true").Param("resourceVersion", version).Watch(ctx)
	if err != nil {
		return err
	}
	defer events.Stop()

	w.mu.Lock()
	w.isOpen = true
	w.mu.Unlock()

	for event := range events.ResultChan() {
		if err := w.apply(event); err != nil {
			return err
		}
	}
	return nil
}

// apply takes one event. After an error the Nodes may be incomplete.
func (w *nodeWatch) apply(event watch.Event) error {
	full, isNode := event.Object.(*core.Node)
	if !isNode {
		return apierrors.FromObject(event.Object)
	}
	node, err := toStatusNode(full)
	if err != nil {
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.heard = time.Now()
	switch event.Type {
	case watch.Added, watch.Modified:
		w.nodes[node.Name] = node
	case watch.Deleted:
		delete(w.nodes, node.Name)
	}

	if len(w.nodes) > maxListed {
		return fmt.Errorf("there are more than %d", maxListed)
	}
	return nil
}

// toStatusNode keeps the fields that a list would decode.
func toStatusNode(full *core.Node) (node statusNode, err error) {
	text, err := json.Marshal(full)
	if err != nil {
		return node, err
	}
	err = json.Unmarshal(text, &node)
	return node, err
}

// isOver reports whether the watch has ended, or has been silent for too long.
func (w *nodeWatch) isOver() bool {
	select {
	case <-w.ended:
		return true
	default:
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	// Only the wall clock runs while a laptop sleeps.
	silence := max(time.Since(w.heard), time.Since(w.heard.Round(0)))
	return silence >= maxWatchSilence
}

// snapshot returns the Nodes by name, as a list does.
func (w *nodeWatch) snapshot() (nodes []statusNode, isOpen bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(w.nodes)) {
		nodes = append(nodes, w.nodes[name])
	}
	return nodes, w.isOpen
}

// stop ends the watch, and returns why it has ended.
func (w *nodeWatch) stop() error {
	w.cancel()
	<-w.ended
	return w.err
}
