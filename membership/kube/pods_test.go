package kube

import (
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestSelectsControlPlane(t *testing.T) {
	term := func(key string, op core.NodeSelectorOperator) core.NodeSelectorTerm {
		return core.NodeSelectorTerm{MatchExpressions: []core.NodeSelectorRequirement{{Key: "kubernetes.io/os", Operator: core.NodeSelectorOpExists}, {Key: key, Operator: op}}}
	}
	requires := func(terms ...core.NodeSelectorTerm) core.PodSpec {
		return core.PodSpec{Affinity: &core.Affinity{NodeAffinity: &core.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &core.NodeSelector{NodeSelectorTerms: terms}}}}
	}
	const master = "node-role.kubernetes.io/master"
	for _, tt := range []struct {
		name string
		spec core.PodSpec
		want bool
	}{
		{"no selector", core.PodSpec{}, false},
		{"another label", core.PodSpec{NodeSelector: map[string]string{"disk": "ssd"}}, false},
		{"a node selector", core.PodSpec{NodeSelector: map[string]string{k3sControlPlane: "true"}}, true},
		{"either role, as kube-vip has it", requires(term(master, core.NodeSelectorOpExists), term(k3sControlPlane, core.NodeSelectorOpExists)), true},
		{"the role or another label", requires(term(k3sControlPlane, core.NodeSelectorOpIn), term("disk", core.NodeSelectorOpIn)), false},
		{"it avoids the role", requires(term(k3sControlPlane, core.NodeSelectorOpDoesNotExist)), false},
		{"only a preference", core.PodSpec{Affinity: &core.Affinity{NodeAffinity: &core.NodeAffinity{}}}, false},
	} {
		if got := selectsControlPlane(tt.spec); got != tt.want {
			t.Errorf("%s: %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestBelongsToK3s(t *testing.T) {
	for _, tt := range []struct {
		namespace, name, label, value string
		want                          bool
	}{
		{"kube-system", "coredns-1", "k8s-app", "kube-dns", true},
		{"kube-system", "metrics-server-1", "k8s-app", "metrics-server", true},
		{"kube-system", "local-path-provisioner-1", "app", "local-path-provisioner", true},
		{"kube-system", "helper-pod-create-pvc-1", "", "", true},
		{"kube-system", "traefik-1", "app.kubernetes.io/name", "traefik", true},
		{"kube-system", "helm-install-traefik-1", "helmcharts.helm.cattle.io/chart", "traefik", true},
		{"kube-system", "sealed-secrets-1", "app.kubernetes.io/name", "sealed-secrets", false},
		{"ingress", "traefik-1", "app.kubernetes.io/name", "traefik", false},
	} {
		p := core.Pod{ObjectMeta: meta.ObjectMeta{Namespace: tt.namespace, Name: tt.name, Labels: map[string]string{tt.label: tt.value}}}
		if got := belongsToK3s(p); got != tt.want {
			t.Errorf("%s: %t, want %t", podName(p), got, tt.want)
		}
	}
}

// The rules are those of kubectl drain with --ignore-daemonsets, except that finished pods stay.
func TestToMove(t *testing.T) {
	by := func(kind string) meta.ObjectMeta {
		return meta.ObjectMeta{Namespace: "default", Name: "p", OwnerReferences: []meta.OwnerReference{{Kind: kind, Name: "o", Controller: new(true)}}}
	}
	alone := meta.ObjectMeta{Namespace: "default", Name: "p"}
	static, ending := alone, alone
	static.Annotations = map[string]string{core.MirrorPodAnnotationKey: "x"}
	ending.DeletionTimestamp = &meta.Time{}
	metrics, usersMetrics := by("ReplicaSet"), by("ReplicaSet")
	metrics.Namespace, metrics.Labels = meta.NamespaceSystem, map[string]string{"k8s-app": "metrics-server"}
	usersMetrics.Labels = metrics.Labels
	helper := meta.ObjectMeta{Namespace: meta.NamespaceSystem, Name: "helper-pod-create-pvc-1"}
	local := core.PodSpec{Volumes: []core.Volume{{Name: "tmp", VolumeSource: core.VolumeSource{EmptyDir: &core.EmptyDirVolumeSource{}}}}}
	for _, tt := range []struct {
		why         string
		pod         core.Pod
		deleteLocal bool
		moves       bool
		refused     string
	}{
		{"a ReplicaSet starts it elsewhere", core.Pod{ObjectMeta: by("ReplicaSet")}, false, true, ""},
		{"a DaemonSet would start it here again", core.Pod{ObjectMeta: by("DaemonSet"), Spec: local}, false, false, ""},
		{"the kubelet starts it from a file", core.Pod{ObjectMeta: static}, false, false, ""},
		{"nothing runs in it", core.Pod{ObjectMeta: alone, Spec: local, Status: core.PodStatus{Phase: core.PodSucceeded}}, false, false, ""},
		{"nobody would start it again", core.Pod{ObjectMeta: alone}, true, true, "delete them yourself: default/p"},
		{"somebody has deleted it", core.Pod{ObjectMeta: ending, Spec: local}, false, true, ""},
		{"its data would be lost", core.Pod{ObjectMeta: by("StatefulSet"), Spec: local}, false, true, "--delete-emptydir-data: default/p"},
		{"K3s's own pod has only temporary files", core.Pod{ObjectMeta: metrics, Spec: local}, false, true, ""},
		{"a user's pod looks like it", core.Pod{ObjectMeta: usersMetrics, Spec: local}, false, true, "--delete-emptydir-data: default/p"},
		{"K3s's helper has no controller", core.Pod{ObjectMeta: helper}, false, false, ""},
		{"its data may be lost", core.Pod{ObjectMeta: by("StatefulSet"), Spec: local}, true, true, ""},
	} {
		moves, err := Drainer{DeleteEmptyDirData: tt.deleteLocal}.selectPodsToEvict([]core.Pod{tt.pod})
		if (len(moves) == 1) != tt.moves || (err != nil) != (tt.refused != "") || err != nil && !strings.Contains(err.Error(), tt.refused) {
			t.Errorf("%s: moves %t, %v; want %t and %q", tt.why, len(moves) == 1, err, tt.moves, tt.refused)
		}
	}
}
