package kube

import (
	"context"
	"slices"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
)

// schedulerChecks is how often a drain looks whether the scheduler has decided about the replacements.
const schedulerChecks = 10

// hasStrandedReplacement reports whether the scheduler finds no Node for the replacement of an evicted pod. The prediction
// before the eviction cannot rule that out: the scheduler may pack the pods differently, and has further rules.
func (n *Nodes) hasStrandedReplacement(ctx context.Context, evicted []core.Pod) bool {
	if len(evicted) == 0 {
		return false
	}
	for range schedulerChecks {
		if !poll.Sleep(ctx, drainPollInterval) { // a StatefulSet makes the replacement only after the pod has ended
			return false
		}
		waiting, err := n.listWaitingReplacements(ctx, evicted)
		if slices.ContainsFunc(waiting, isUnschedulable) {
			return true
		}
		if err == nil && len(waiting) == 0 {
			return false
		}
	}
	return false
}

// listWaitingReplacements returns the pods without a Node that have the controller of an evicted pod.
func (n *Nodes) listWaitingReplacements(ctx context.Context, evicted []core.Pod) ([]core.Pod, error) {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	waiting, err := listAll[core.Pod](ctx, n, hostPodsQuery("", fullObjects, fullPodPageSize))
	return slices.DeleteFunc(waiting, func(p core.Pod) bool {
		return !slices.ContainsFunc(evicted, func(old core.Pod) bool { return haveOneController(p, old) })
	}), err
}

func haveOneController(a, b core.Pod) bool {
	ofA, ofB := meta.GetControllerOfNoCopy(&a), meta.GetControllerOfNoCopy(&b)
	return ofA != nil && ofB != nil && ofA.UID == ofB.UID
}

func isUnschedulable(p core.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c core.PodCondition) bool {
		return c.Type == core.PodScheduled && c.Reason == core.PodReasonUnschedulable
	})
}
