package kube

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
)

// fullPodPageSize is small, because a pod usually takes 10 kB, and much more with long lists of
// variables.
const fullPodPageSize = 20

// hostPodsQuery returns the query for the pods on a host.
func hostPodsQuery(host, accept string, size int) listQuery {
	return listQuery{kind: "Pods", accept: accept, size: size, fields: "spec.nodeName=" + host}
}

// listPodsOn reads all pods on a host, with their specs and states.
func (n *Nodes) listPodsOn(ctx context.Context, host string) ([]core.Pod, error) {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	return listAll[core.Pod](ctx, n, hostPodsQuery(host, fullObjects, fullPodPageSize))
}

// ControlPlanePods names the pods on a host that can run only on control-plane nodes.
func (n *Nodes) ControlPlanePods(ctx context.Context, host string) (string, error) {
	all, err := n.listPodsOn(ctx, host)
	selecting := slices.DeleteFunc(all, func(p core.Pod) bool { return isFinished(p) || !selectsControlPlane(p.Spec) })
	return joinFirstFew(podNames(selecting)), err
}

// selectsControlPlane reports whether a pod's node selector, or each term of its required node affinity,
// needs a label that only control-plane nodes have.
func selectsControlPlane(spec core.PodSpec) bool {
	isRole := func(label string) bool { return label == k3sControlPlane || label == k3sMaster }
	for label := range spec.NodeSelector {
		if isRole(label) {
			return true
		}
	}
	if spec.Affinity == nil || spec.Affinity.NodeAffinity == nil {
		return false
	}
	required := spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	if required == nil {
		return false
	}
	needsRole := func(r core.NodeSelectorRequirement) bool {
		return isRole(r.Key) && (r.Operator == core.NodeSelectorOpIn || r.Operator == core.NodeSelectorOpExists)
	}
	for _, term := range required.NodeSelectorTerms {
		if !slices.ContainsFunc(term.MatchExpressions, needsRole) {
			return false
		}
	}
	return true
}

// belongsToK3s recognises the pods of K3s's packaged components, and those that their controllers start.
func belongsToK3s(p core.Pod) bool {
	l := p.Labels
	return p.Namespace == meta.NamespaceSystem && (isCoreDNS(p.ObjectMeta) || l["k8s-app"] == "metrics-server" ||
		l["app"] == "local-path-provisioner" || strings.HasPrefix(p.Name, "helper-pod-") ||
		l["app.kubernetes.io/name"] == "traefik" || l["helmcharts.helm.cattle.io/chart"] != "")
}

// isCoreDNS recognises the pods behind the Service kube-dns.
func isCoreDNS(p meta.ObjectMeta) bool {
	return p.Namespace == meta.NamespaceSystem && p.Labels["k8s-app"] == "kube-dns"
}

// isFinished reports whether a pod has succeeded or failed, so that nothing runs in it.
func isFinished(p core.Pod) bool {
	return p.Status.Phase == core.PodSucceeded || p.Status.Phase == core.PodFailed
}

// drainIgnores reports whether every drain leaves a pod alone. Static pods and those of DaemonSets go
// down and come back with the host, and nothing runs in a finished pod.
func drainIgnores(p core.Pod) bool {
	owner := meta.GetControllerOfNoCopy(&p)
	_, static := p.Annotations[core.MirrorPodAnnotationKey]
	return static || isFinished(p) || owner != nil && owner.Kind == "DaemonSet"
}

// selectPodsToEvict returns the pods that have to end before the host does, by the rules of kubectl drain. The
// error names the pods that a person has to decide about.
func (d Drainer) selectPodsToEvict(all []core.Pod) (out []leavingPod, err error) {
	var unmanaged, withEmptyDir []string
	for _, p := range all {
		isHelper := belongsToK3s(p) && meta.GetControllerOfNoCopy(&p) == nil // it makes or deletes a volume on this host
		if drainIgnores(p) || isHelper {
			continue
		}
		switch d.evictionHarm(p) {
		case noController:
			unmanaged = append(unmanaged, podName(p))
		case usesEmptyDir:
			withEmptyDir = append(withEmptyDir, podName(p))
		}
		out = append(out, leavingPod{Pod: p})
	}
	var errs []error
	if len(unmanaged) > 0 {
		errs = append(errs, errors.New("no controller would start these pods again, so delete them yourself: "+joinFirstFew(unmanaged)))
	}
	if len(withEmptyDir) > 0 {
		errs = append(errs, errors.New("these pods would lose the data in their emptyDir volumes, so allow it this once with --delete-emptydir-data: "+joinFirstFew(withEmptyDir)))
	}
	return out, errors.Join(errs...)
}

func hasEmptyDir(p core.Pod) bool {
	for _, v := range p.Spec.Volumes {
		if v.EmptyDir != nil {
			return true
		}
	}
	return false
}

// podName returns "namespace/name".
func podName(p core.Pod) string { return p.Namespace + "/" + p.Name }

func podNames(pods []core.Pod) (names []string) {
	for _, p := range pods {
		names = append(names, podName(p))
	}
	return names
}

// joinFirstFew joins up to five names for a message, and marks the rest with an ellipsis.
func joinFirstFew(names []string) string {
	const few = 5
	if len(names) > few {
		names = append(names[:few:few], "…")
	}
	return strings.Join(names, ", ")
}

// evictPod asks the API server to end a pod, which it refuses while a disruption budget needs the pod.
func (n *Nodes) evictPod(ctx context.Context, p core.Pod) error {
	body, err := json.Marshal(policy.Eviction{
		TypeMeta:      meta.TypeMeta{APIVersion: "policy/v1", Kind: "Eviction"},
		ObjectMeta:    meta.ObjectMeta{Name: p.Name, Namespace: p.Namespace},
		DeleteOptions: &meta.DeleteOptions{Preconditions: &meta.Preconditions{UID: &p.UID}}, // not its successor of the same name
	})
	if err != nil {
		return err
	}
	return n.api.Verb("POST").Namespace(p.Namespace).Resource("pods").Name(p.Name).SubResource("eviction").
		SetHeader("Content-Type", "application/json").Body(body).Do(ctx).Error()
}

// describeEvictionError returns why the API server refused an eviction. It names the disruption budget,
// if that is the cause.
func describeEvictionError(err error) string {
	if cause, is := apierrors.StatusCause(err, policy.DisruptionBudgetCause); is {
		return text.Line(cause.Message)
	}
	return text.Line(err.Error())
}

// upgradeNode is the label of system-upgrade-controller's pods. Its value is the Node that the pod upgrades.
const upgradeNode = "upgrade.cattle.io/node"

// Upgrades returns the unfinished pod of system-upgrade-controller for each Node that has one.
func (n *Nodes) Upgrades(ctx context.Context) (map[string]string, error) {
	pods, err := listAll[meta.PartialObjectMetadata](ctx, n, listQuery{kind: "Pods", accept: metadataOnly, size: pageSize,
		labels: upgradeNode, fields: "status.phase!=Succeeded,status.phase!=Failed"})
	byNode := map[string]string{}
	for _, p := range pods {
		byNode[p.Labels[upgradeNode]] = text.Line(p.Namespace + "/" + p.Name)
	}
	return byNode, err
}
