package kube

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"suffrage/internal/apiserver"
	"suffrage/internal/rtt"
	"suffrage/internal/text"
	"suffrage/membership"
)

// Drainer moves a host's pods away before maintenance or a change of its K3s, by the rules of kubectl drain.
type Drainer struct {
	*Nodes
	// Address is the host's, if it is known. It shows whether the host's Node has another name.
	Address netip.Addr
	// DeleteEmptyDirData allows it to evict pods that lose data in emptyDir volumes.
	DeleteEmptyDirData bool
	// HostStaysUp leaves K3s's own pods alone. Most of them have one replica, so evicting one would
	// interrupt its Service. It also leaves the pods that can run nowhere else, and does not wait for
	// pods that are stuck terminating.
	HostStaysUp bool
	// WaitFor is a label selector, or empty. No pod is evicted until the pods that match have finished.
	WaitFor string
	// Timeout is how long the pods may take to end.
	Timeout time.Duration
}

// drainEvery is the time between two looks at the pods.
const drainEvery = time.Second

// stuckAfter is how long a kubelet may take to end a pod after its grace period. It also covers a
// difference between this host's clock and the API server's.
const stuckAfter = time.Minute

// isStuck reports whether the drain gives up waiting for a pod to terminate. Otherwise a host with a
// broken kubelet or disk would keep its vote. A pod's deletionTimestamp is the end of its grace period.
func (d Drainer) isStuck(p meta.ObjectMeta) bool {
	return d.HostStaysUp && p.DeletionTimestamp != nil && time.Since(p.DeletionTimestamp.Time) > stuckAfter
}

// DrainError is why a host's pods could not be moved away.
type DrainError struct {
	Host string
	Err  error
}

func (e *DrainError) Error() string { return fmt.Sprintf("drain %s: %v", e.Host, e.Err) }

func (e *DrainError) Unwrap() error { return e.Err }

// Drain cordons the host's Node, evicts its pods and waits until they have ended. tell gets progress. The
// Node is marked with the downtime, by which any process can undo the cordon: see Uncordon. An error is a
// DrainError.
func (d Drainer) Drain(ctx context.Context, host, downtime string, tell func(string)) error {
	err := d.drain(ctx, host, downtime, tell)
	if errors.Is(err, errNoNode) {
		if err = d.checkNoOtherName(ctx, host); err == nil {
			tell(host + " has no Node in Kubernetes, so no pods are moved away")
		}
	}
	if err != nil {
		return &DrainError{host, err}
	}
	return nil
}

func (d Drainer) drain(ctx context.Context, host, downtime string, tell func(string)) error {
	if off, err := d.begin(ctx, host, downtime); off || err != nil {
		return err
	}
	timeout := time.NewTimer(d.Timeout)
	defer timeout.Stop()
	if d.WaitFor != "" {
		if err := d.await(ctx, timeout, tell, func() (string, error) { return d.awaited(ctx, host) }); err != nil {
			return err
		}
	}
	all, err := d.podsOn(ctx, host)
	if err != nil {
		return err
	}
	var pinned []core.Pod
	if d.HostStaysUp {
		if pinned, all, err = d.splitPinned(ctx, host, slices.DeleteFunc(all, belongsToK3s)); err != nil {
			return err
		}
	}
	if len(pinned) > 0 {
		tell(fmt.Sprintf("Leaving %s on %s that may have no other host: %s", pods(len(pinned)), host, some(namesOf(pinned))))
	}
	if err := d.evictAll(ctx, host, all, timeout, tell); err != nil {
		return err
	}
	if len(pinned) > 0 && downtime == membership.CordonEtcdOnly {
		// This cordon would last for hours, and a pinned pod that is replaced could not start.
		return d.Uncordon(ctx, host, downtime)
	}
	return nil
}

// evictAll evicts those of the pods that have to move, and waits until they have ended.
func (d Drainer) evictAll(ctx context.Context, host string, all []core.Pod, timeout *time.Timer, tell func(string)) error {
	left, err := d.toMove(all)
	if err != nil || len(left) == 0 {
		return err
	}
	tell(fmt.Sprintf("Moving %s away from %s (timeout %s)", pods(len(left)), host, d.Timeout))
	return d.await(ctx, timeout, tell, func() (string, error) {
		still, err := d.pass(ctx, host, left)
		if err == nil {
			left = still
		}
		return waitingFor(left), err
	})
}

// await calls look until that waits for nothing more.
func (d Drainer) await(ctx context.Context, timeout *time.Timer, tell func(string), look func() (waiting string, err error)) error {
	for said := ""; ; {
		now, err := look()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case apiserver.Away(err): // this host may have led its etcd
			now = text.Line(err.Error())
		case err != nil || now == "":
			return err
		}
		if now != said {
			tell("Waiting: " + now)
			said = now
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout.C:
			return fmt.Errorf("not done after %s: %s", d.Timeout, now)
		case <-time.After(drainEvery):
		}
	}
}

// begin cordons the Node, and reports whether the host is off. Then its pods cannot end.
func (d Drainer) begin(ctx context.Context, host, downtime string) (off bool, err error) {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	if err := d.cordon(ctx, host, downtime); err != nil {
		return false, err
	}
	node, err := node[whole](ctx, d.Nodes, wholly, host)
	ready := node.state().Ready
	return ready != nil && ready.Status == "Unknown", err
}

// awaited names the unfinished pods that match WaitFor.
func (d Drainer) awaited(ctx context.Context, host string) (string, error) {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	q := on(host, metadataOnly, page)
	q.fields, q.labels = q.fields+",status.phase!=Succeeded,status.phase!=Failed", d.WaitFor
	running, err := pages[core.Pod](ctx, d.Nodes, q)
	if running = slices.DeleteFunc(running, func(p core.Pod) bool { return d.isStuck(p.ObjectMeta) }); len(running) == 0 {
		return "", err
	}
	return fmt.Sprintf("%s with %s still running: %s", pods(len(running)), d.WaitFor, some(namesOf(running))), nil
}

// leaving is a pod that has to end.
type leaving struct {
	core.Pod
	why string // it stays; empty while it ends
}

// pass asks for the end of the pods that are there and do not end yet. It gives those that are still there.
func (d Drainer) pass(ctx context.Context, host string, left []leaving) (still []leaving, err error) {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	there, err := pages[meta.PartialObjectMetadata](ctx, d.Nodes, on(host, metadataOnly, page))
	if err != nil {
		return nil, err
	}
	ending := make(map[types.UID]bool, len(there))
	for _, p := range there {
		if !d.isStuck(p.ObjectMeta) {
			ending[p.UID] = p.DeletionTimestamp != nil
		}
	}
	for _, p := range left {
		ends, there := ending[p.UID]
		if !there {
			continue
		}
		if p.why = ""; !ends {
			err := d.evict(ctx, p.Pod)
			switch {
			case apierrors.IsForbidden(err) && !apierrors.HasStatusCause(err, core.NamespaceTerminatingCause):
				return nil, d.api.Failed("evict pod "+nameOf(p.Pod), err, "")
			case err != nil && !apierrors.IsNotFound(err):
				p.why = whyNot(err)
			}
		}
		still = append(still, p)
	}
	return still, nil
}

// waitingFor says what keeps the pods that are left.
func waitingFor(left []leaving) string {
	var reasons []string
	names := map[string][]string{}
	for _, p := range left {
		if names[p.why] == nil {
			reasons = append(reasons, p.why)
		}
		names[p.why] = append(names[p.why], nameOf(p.Pod))
	}
	var out []string
	for _, why := range reasons {
		if why == "" {
			out = append(out, fmt.Sprintf("%s still ending: %s", pods(len(names[why])), some(names[why])))
		} else {
			out = append(out, fmt.Sprintf("%s cannot be evicted yet: %s: %s", pods(len(names[why])), some(names[why]), why))
		}
	}
	return strings.Join(out, "; ")
}

func pods(n int) string {
	if n == 1 {
		return "1 pod"
	}
	return fmt.Sprintf("%d pods", n)
}
