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

	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
	"suffrage/membership"
	"suffrage/membership/control"
)

// Drainer moves a host's pods away before maintenance or a change of its K3s, by the rules of kubectl drain.
type Drainer struct {
	*Nodes
	// Address is the host's, if it is known. It shows whether the host's Node has another name.
	Address netip.Addr
	// DeleteEmptyDirData allows it to evict pods that lose data in emptyDir volumes.
	DeleteEmptyDirData bool
	// HostStaysUp leaves pods running that would otherwise make the drain fail: those without a controller,
	// with an emptyDir volume or with no other host, and those that have not left at the timeout. It also
	// leaves K3s's own pods. Most of them have one replica, so evicting one would interrupt its Service.
	// Pods that run to completion stay too.
	HostStaysUp bool
	// WaitFor is a label selector, or empty. No pod is evicted until the pods that match have finished.
	WaitFor string
	// Timeout is how long the pods may take to end.
	Timeout time.Duration
}

// drainPollInterval is the time between two checks of the pods.
const drainPollInterval = time.Second

// stuckAfter is how long a kubelet may take to end a pod after its grace period. It also covers a
// difference between this host's clock and the API server's.
const stuckAfter = time.Minute

// isStuck reports whether the drain gives up waiting for a pod to terminate. Otherwise a host with a
// broken kubelet or disk would keep its vote for longer. A pod's deletionTimestamp is the end of its grace period.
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

// Obstacle says what kept the pods, without the host and the timeout.
func (e *DrainError) Obstacle() string {
	if timeout, ok := errors.AsType[*drainTimeoutError](e.Err); ok {
		return timeout.waiting
	}
	return e.Err.Error()
}

var _ control.DrainFailure = (*DrainError)(nil)

// drainTimeoutError means that the pods did not leave in time.
type drainTimeoutError struct {
	after   time.Duration
	waiting string // what kept them
}

func (e *drainTimeoutError) Error() string {
	return fmt.Sprintf("not done after %s: %s", e.after, e.waiting)
}

// Drain cordons the host's Node, evicts its pods and waits until they have ended. tell gets progress. The
// Node is marked with the downtime, by which any process can undo the cordon: see Uncordon. An error is a
// DrainError.
func (d Drainer) Drain(ctx context.Context, host, downtime string, tell func(string)) error {
	err := d.drainNode(ctx, host, downtime, tell)
	if errors.Is(err, errNoNode) {
		if err = d.checkNoOtherName(ctx, host); err == nil {
			tell(host + " has no Node in Kubernetes, so no pods are moved away")
		}
	}
	if err != nil {
		return &DrainError{Host: host, Err: err}
	}
	return nil
}

// drainNode cordons the Node, waits for the pods that match WaitFor, and evicts the pods that have to
// move. It only cordons the Node of a host that is off.
func (d Drainer) drainNode(ctx context.Context, host, downtime string, tell func(string)) error {
	if off, err := d.beginDrain(ctx, host, downtime); off || err != nil {
		return err
	}
	timeout := time.NewTimer(d.Timeout)
	defer timeout.Stop()
	if d.WaitFor != "" {
		if err := d.pollUntilDone(ctx, timeout, tell, func() (string, error) { return d.describeAwaitedPods(ctx, host) }); err != nil {
			return err
		}
	}
	all, err := d.listPodsOn(ctx, host)
	if err != nil {
		return err
	}
	if !d.HostStaysUp {
		return d.drainForDowntime(ctx, host, all, timeout, tell)
	}
	stay, leave, err := d.splitStaying(ctx, []string{host}, all)
	if err != nil {
		return err
	}
	stay.report(host, tell)
	err = d.evictAll(ctx, host, leave, timeout, tell)
	if _, late := errors.AsType[*drainTimeoutError](err); err != nil && !late {
		return err
	}
	if downtime != membership.CordonEtcdOnly {
		return nil
	}
	if len(stay[noOtherHost])+len(stay[dataOnHost]) > 0 || d.hasStrandedReplacement(ctx, leave) {
		// This cordon would last for hours, and a pinned pod that is replaced could not start, or would start without its data.
		return d.Uncordon(ctx, host, downtime)
	}
	return ctx.Err()
}

// drainForDowntime evicts the pods of a host that goes down. A pod that would start elsewhere without its data goes down
// and comes back with the host.
func (d Drainer) drainForDowntime(ctx context.Context, host string, all []core.Pod, timeout *time.Timer, tell func(string)) error {
	replaced := slices.DeleteFunc(slices.Clone(all), func(p core.Pod) bool {
		return drainIgnores(p) || p.DeletionTimestamp != nil || meta.GetControllerOfNoCopy(&p) == nil
	})
	to, err := d.readDestinations(ctx, []string{host}, replaced)
	if err != nil {
		return err
	}
	stay := stayingPods{dataOnHost: slices.DeleteFunc(replaced, func(p core.Pod) bool { return !to.wouldLeaveData(p) })}
	stay.report(host, tell)
	return d.evictAll(ctx, host, slices.DeleteFunc(all, stay.has), timeout, tell)
}

// evictAll evicts those of the pods that have to move, and waits until they have ended.
func (d Drainer) evictAll(ctx context.Context, host string, all []core.Pod, timeout *time.Timer, tell func(string)) error {
	left, err := d.selectPodsToEvict(all)
	if err != nil || len(left) == 0 {
		return err
	}
	tell(fmt.Sprintf("Moving %s away from %s (timeout %s)", formatPodCount(len(left)), host, d.Timeout))
	return d.pollUntilDone(ctx, timeout, tell, func() (string, error) {
		still, err := d.evictRemaining(ctx, host, left)
		if err == nil {
			left = still
		}
		return describeRemaining(left), err
	})
}

// pollUntilDone calls check until it returns "" or fails, or until the timeout. check returns what it
// still waits for, and tell gets each change of that. An API server that does not answer is retried.
func (d Drainer) pollUntilDone(ctx context.Context, timeout *time.Timer, tell func(string), check func() (waiting string, err error)) error {
	for reported := ""; ; {
		waiting, err := check()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case apiserver.Away(err): // this host may have led its etcd
			waiting = text.Line(err.Error())
		case err != nil || waiting == "":
			return err
		}
		if waiting != reported {
			tell(control.WaitingLine(waiting))
			reported = waiting
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout.C:
			return &drainTimeoutError{after: d.Timeout, waiting: waiting}
		case <-time.After(drainPollInterval):
		}
	}
}

// beginDrain cordons the Node, and reports whether the host is off. Then its pods cannot end.
func (d Drainer) beginDrain(ctx context.Context, host, downtime string) (off bool, err error) {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	if err := d.cordon(ctx, host, downtime); err != nil {
		return false, err
	}
	node, err := readNode[statusNode](ctx, d.Nodes, fullObjects, host)
	ready := node.toState().Ready
	return ready != nil && ready.Status == "Unknown", err
}

// describeAwaitedPods names the host's unfinished pods that match WaitFor, or returns "" if there are
// none.
func (d Drainer) describeAwaitedPods(ctx context.Context, host string) (string, error) {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	q := hostPodsQuery(host, metadataOnly, pageSize)
	q.fields, q.labels = q.fields+unfinishedOnly, d.WaitFor
	running, err := listAll[core.Pod](ctx, d.Nodes, q)
	if running = slices.DeleteFunc(running, func(p core.Pod) bool { return d.isStuck(p.ObjectMeta) }); len(running) == 0 {
		return "", err
	}
	return fmt.Sprintf("%s with %s still running: %s", formatPodCount(len(running)), d.WaitFor, joinFirstFew(podNames(running))), nil
}

// leavingPod is a pod that has to end.
type leavingPod struct {
	core.Pod
	obstacle string // why its eviction failed; empty while it terminates
}

// evictRemaining tries once to evict each pod in left that is not terminating yet. It returns the pods
// that still exist, except those that are stuck.
func (d Drainer) evictRemaining(ctx context.Context, host string, left []leavingPod) (still []leavingPod, err error) {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	there, err := listAll[meta.PartialObjectMetadata](ctx, d.Nodes, hostPodsQuery(host, metadataOnly, pageSize))
	if err != nil {
		return nil, err
	}
	terminating := make(map[types.UID]bool, len(there))
	for _, p := range there {
		if !d.isStuck(p.ObjectMeta) {
			terminating[p.UID] = p.DeletionTimestamp != nil
		}
	}
	for _, p := range left {
		isTerminating, there := terminating[p.UID]
		if !there {
			continue
		}
		p.obstacle = ""
		if !isTerminating {
			err := d.evictPod(ctx, p.Pod)
			switch {
			case apierrors.IsForbidden(err) && !apierrors.HasStatusCause(err, core.NamespaceTerminatingCause):
				return nil, d.api.Failed("evict pod "+podName(p.Pod), err, "")
			case err != nil && !apierrors.IsNotFound(err):
				p.obstacle = describeEvictionError(err)
			}
		}
		still = append(still, p)
	}
	return still, nil
}

// describeRemaining names the pods that a drain still waits for, grouped by the reason.
func describeRemaining(left []leavingPod) string {
	var reasons []string
	names := map[string][]string{}
	for _, p := range left {
		if names[p.obstacle] == nil {
			reasons = append(reasons, p.obstacle)
		}
		names[p.obstacle] = append(names[p.obstacle], podName(p.Pod))
	}
	var out []string
	for _, why := range reasons {
		if why == "" {
			out = append(out, fmt.Sprintf("%s still ending: %s", formatPodCount(len(names[why])), joinFirstFew(names[why])))
		} else {
			out = append(out, fmt.Sprintf("%s cannot be evicted yet: %s: %s", formatPodCount(len(names[why])), joinFirstFew(names[why]), why))
		}
	}
	return strings.Join(out, "; ")
}

func formatPodCount(n int) string {
	if n == 1 {
		return "1 pod"
	}
	return fmt.Sprintf("%d pods", n)
}
