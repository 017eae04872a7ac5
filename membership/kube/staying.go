package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"suffrage/internal/base/rtt"
)

// stayReason is why a drain leaves a pod running on a host that stays up.
type stayReason string

const (
	noOtherHost   stayReason = "no other host"
	dataOnHost    stayReason = "data on this host"
	usesEmptyDir  stayReason = "emptyDir"
	usesEphemeral stayReason = "ephemeral volume"
	noController  stayReason = "no controller"
	runningJob    stayReason = "runs to completion"
	closedBudget  stayReason = "unless a disruption budget opens"
	partOfK3s     stayReason = "part of K3s"
)

// stayingPods are the pods that a drain leaves on a host.
type stayingPods map[stayReason][]core.Pod

// String is "shop/db-0 (no other host); ops/prometheus-0, ops/grafana-0 (emptyDir)".
func (s stayingPods) String() string {
	var groups []string
	for _, why := range []stayReason{noOtherHost, dataOnHost, usesEmptyDir, usesEphemeral, noController, runningJob, closedBudget, partOfK3s} {
		if pods := s[why]; len(pods) > 0 {
			groups = append(groups, fmt.Sprintf("%s (%s)", joinFirstFew(podNames(pods)), why))
		}
	}
	return strings.Join(groups, "; ")
}

// report tells which pods a drain leaves on a host, if any.
func (s stayingPods) report(host string, tell func(string)) {
	if names := s.String(); names != "" {
		tell(fmt.Sprintf("Leaving these pods on %s: %s", host, names))
	}
}

// has reports whether a pod stays, for any reason.
func (s stayingPods) has(p core.Pod) bool {
	for _, pods := range s {
		if slices.Contains(podNames(pods), podName(p)) {
			return true
		}
	}
	return false
}

// splitStaying separates the pods that keep running on hosts that stay up from those that have to end. The
// plan and the drain both use it.
func (d Drainer) splitStaying(ctx context.Context, hosts []string, all []core.Pod) (stay stayingPods, leave []core.Pod, err error) {
	stay = stayingPods{}
	var owners []core.Pod
	for _, p := range all {
		switch {
		case drainIgnores(p):
		case belongsToK3s(p):
			stay[partOfK3s] = append(stay[partOfK3s], p)
		case p.DeletionTimestamp != nil: // somebody has decided already
			leave = append(leave, p)
		default:
			owners = append(owners, p)
		}
	}
	to, err := d.readDestinations(ctx, hosts, owners)
	if err != nil {
		return nil, nil, err
	}
	var movable []core.Pod
	for _, p := range owners {
		if why := d.findStayReason(p, to); why != "" {
			stay[why] = append(stay[why], p)
		} else {
			movable = append(movable, p)
		}
	}
	fit, rest := d.splitByRoom(ctx, to, movable)
	stay[noOtherHost] = append(stay[noOtherHost], rest...)
	return stay, append(leave, fit...), nil
}

// findStayReason says why a running pod of the owner's stays on a host that stays up, or returns "".
func (d Drainer) findStayReason(p core.Pod, to destinations) stayReason {
	harm := d.evictionHarm(p)
	switch {
	case to.wouldLeaveData(p):
		return dataOnHost
	case len(to.findAllowed(p)) == 0:
		return noOtherHost
	case harm != noController && runsToCompletion(p):
		return runningJob
	case harm == "" && !d.DeleteEmptyDirData && hasEphemeralClaim(p):
		return usesEphemeral
	}
	return harm
}

// runsToCompletion reports whether a pod ends by itself, so that an eviction would lose its work. The restart policy
// shows that for any controller: Deployments and StatefulSets allow only Always, and Jobs forbid it.
func runsToCompletion(p core.Pod) bool {
	restart := p.Spec.RestartPolicy
	return p.DeletionTimestamp == nil && (restart == core.RestartPolicyNever || restart == core.RestartPolicyOnFailure)
}

// evictionHarm says why an eviction would lose a pod or its data, or returns "". The emptyDir volumes of K3s's
// own pods have only temporary files.
func (d Drainer) evictionHarm(p core.Pod) stayReason {
	switch {
	case belongsToK3s(p):
	case p.DeletionTimestamp != nil: // somebody has decided already
	case meta.GetControllerOfNoCopy(&p) == nil:
		return noController
	case !d.DeleteEmptyDirData && hasEmptyDir(p):
		return usesEmptyDir
	}
	return ""
}

// PinnedPods is Drainer.PinnedPods with the default settings.
func (n *Nodes) PinnedPods(ctx context.Context, host string) (string, error) {
	return Drainer{Nodes: n}.PinnedPods(ctx, host)
}

// PinnedPods names the pods that the drain would not move away from a host that stays up, each with the reason.
// It changes nothing.
func (d Drainer) PinnedPods(ctx context.Context, host string) (string, error) {
	pinned, _, err := d.ForeseeDrain(ctx, host)
	return pinned, err
}

// ForeseeDrain is PinnedPods, and also reports whether a disruption budget holds one of these pods.
func (d Drainer) ForeseeDrain(ctx context.Context, host string) (pinned string, isHeld bool, err error) {
	all, err := d.listPodsOn(ctx, host)
	if err != nil {
		return "", false, err
	}
	var awaited []core.Pod
	if selector, err := labels.Parse(d.WaitFor); err == nil && d.WaitFor != "" {
		isAwaited := func(p core.Pod) bool { return !isFinished(p) && selector.Matches(labels.Set(p.Labels)) }
		awaited = slices.DeleteFunc(slices.Clone(all), func(p core.Pod) bool { return !isAwaited(p) })
		all = slices.DeleteFunc(all, isAwaited)
	}
	stay, leave, err := d.splitStaying(ctx, []string{host}, all)
	if err != nil {
		return "", false, err
	}
	stay[closedBudget] = d.selectHeldByBudgets(ctx, leave)
	isHeld = len(stay[closedBudget]) > 0
	if len(awaited) == 0 {
		return stay.String(), isHeld, nil
	}
	names := fmt.Sprintf("%s (must finish within %s, or the change is undone); %s", joinFirstFew(podNames(awaited)), d.Timeout, stay)
	return strings.TrimSuffix(names, "; "), isHeld, nil
}

// selectHeldByBudgets returns the pods whose disruption budget allows no eviction now. The drain still tries,
// because a budget may open after the cordon, as Longhorn's does. The result is empty if the budgets cannot be
// read, as with the permissions that older versions installed.
func (n *Nodes) selectHeldByBudgets(ctx context.Context, pods []core.Pod) []core.Pod {
	if len(pods) == 0 {
		return nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	budgets, _ := listAll[policy.PodDisruptionBudget](ctx, n, listQuery{api: "/apis/policy/v1", kind: "PodDisruptionBudgets", accept: fullObjects, size: pageSize})
	return slices.DeleteFunc(slices.Clone(pods), func(p core.Pod) bool {
		return p.DeletionTimestamp != nil || !slices.ContainsFunc(budgets, func(b policy.PodDisruptionBudget) bool {
			return b.Namespace == p.Namespace && b.Status.DisruptionsAllowed == 0 && selectsPod(b.Spec.Selector, p)
		})
	})
}
