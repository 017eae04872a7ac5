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

	"suffrage/internal/rtt"
	"suffrage/internal/text"
)

// pagePods is of whole pods: ten kilobytes each as a rule, and much more with long lists of variables.
const pagePods = 20

// on are the pods of a host, in a form.
func on(host, form string, size int) query {
	return query{kind: "Pods", form: form, size: size, fields: "spec.nodeName=" + host}
}

func (n *Nodes) podsOn(ctx context.Context, host string) ([]core.Pod, error) {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	return pages[core.Pod](ctx, n, on(host, wholly, pagePods))
}

// ControlPlanePods names the pods on a host that can run only on control-plane nodes.
func (n *Nodes) ControlPlanePods(ctx context.Context, host string) (string, error) {
	all, err := n.podsOn(ctx, host)
	return some(namesOf(slices.DeleteFunc(all, func(p core.Pod) bool { return finished(p) || !selectsControlPlane(p.Spec) }))), err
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
	required := requiredNodes(spec)
	if required == nil {
		return false
	}
	needsRole := func(r core.NodeSelectorRequirement) bool {
		return isRole(r.Key) && (r.Operator == core.NodeSelectorOpIn || r.Operator == core.NodeSelectorOpExists)
	}
	terms := required.NodeSelectorTerms
	return !slices.ContainsFunc(terms, func(t core.NodeSelectorTerm) bool { return !slices.ContainsFunc(t.MatchExpressions, needsRole) })
}

// belongsToK3s recognises the pods of K3s's packaged components, and those that their controllers start.
func belongsToK3s(p core.Pod) bool {
	l := p.Labels
	return p.Namespace == meta.NamespaceSystem && (l["k8s-app"] == "kube-dns" || l["k8s-app"] == "metrics-server" ||
		l["app"] == "local-path-provisioner" || strings.HasPrefix(p.Name, "helper-pod-") ||
		l["app.kubernetes.io/name"] == "traefik" || l["helmcharts.helm.cattle.io/chart"] != "")
}

func finished(p core.Pod) bool {
	return p.Status.Phase == core.PodSucceeded || p.Status.Phase == core.PodFailed
}

// drainIgnores reports whether every drain leaves a pod alone. Static pods and those of DaemonSets go
// down and come back with the host, and nothing runs in a finished pod.
func drainIgnores(p core.Pod) bool {
	owner := meta.GetControllerOfNoCopy(&p)
	_, static := p.Annotations[core.MirrorPodAnnotationKey]
	return static || finished(p) || owner != nil && owner.Kind == "DaemonSet"
}

// toMove returns the pods that have to end before the host does, by the rules of kubectl drain. The
// error names the pods that a person has to decide about. K3s's own pods are never among those: their
// emptyDir volumes have only temporary files.
func (d Drainer) toMove(all []core.Pod) (out []leaving, err error) {
	var alone, local []string
	for _, p := range all {
		owner := meta.GetControllerOfNoCopy(&p)
		switch {
		case drainIgnores(p):
			continue
		case belongsToK3s(p) && owner == nil: // a helper that makes or deletes a volume on this host
			continue
		case belongsToK3s(p):
		case p.DeletionTimestamp != nil: // somebody has decided already
		case owner == nil:
			alone = append(alone, nameOf(p))
		case !d.DeleteEmptyDirData && hasLocal(p):
			local = append(local, nameOf(p))
		}
		out = append(out, leaving{Pod: p})
	}
	var errs []error
	if len(alone) > 0 {
		errs = append(errs, errors.New("no controller would start these pods again, so delete them yourself: "+some(alone)))
	}
	if len(local) > 0 {
		remedy := "allow it this once with --delete-emptydir-data"
		if d.HostStaysUp { // an operation has no flags
			remedy = "move them yourself, or allow it for all pods and drains with the setting kubernetes.delete_emptydir_data"
		}
		errs = append(errs, errors.New("these pods would lose the data in their emptyDir volumes, so "+remedy+": "+some(local)))
	}
	return out, errors.Join(errs...)
}

func hasLocal(p core.Pod) bool {
	for _, v := range p.Spec.Volumes {
		if v.EmptyDir != nil {
			return true
		}
	}
	return false
}

func nameOf(p core.Pod) string { return p.Namespace + "/" + p.Name }

func namesOf(pods []core.Pod) (names []string) {
	for _, p := range pods {
		names = append(names, nameOf(p))
	}
	return names
}

// some names a few of many.
func some(names []string) string {
	const few = 5
	if len(names) > few {
		names = append(names[:few:few], "…")
	}
	return strings.Join(names, ", ")
}

// evict asks the API server to end a pod, which it refuses while a disruption budget needs the pod.
func (n *Nodes) evict(ctx context.Context, p core.Pod) error {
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

// whyNot is what the API server has against an eviction. It names the disruption budget.
func whyNot(err error) string {
	if cause, is := apierrors.StatusCause(err, policy.DisruptionBudgetCause); is {
		return text.Line(cause.Message)
	}
	return text.Line(err.Error())
}
