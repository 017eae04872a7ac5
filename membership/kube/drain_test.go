package kube_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"

	"suffrage/membership"
	"suffrage/membership/kube"
	"suffrage/mesh-tests/kubetest"
)

const (
	budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
	static  = `"annotations":{"kubernetes.io/config.mirror":"x","kubernetes.io/config.source":"file"}`
)

// cluster is an API server with what the controller of disruption budgets does.
type cluster struct {
	*testing.T
	*kubetest.Server
}

// allow says how many of the budget's pods may end now.
func (c cluster) allow(budget string, n int) {
	c.Helper()
	c.Patch(c, budgets+"/"+budget+"/status", fmt.Sprintf(`{"status":{"observedGeneration":1,"expectedPods":2,"desiredHealthy":1,"currentHealthy":2,"disruptionsAllowed":%d,"disruptedPods":null}}`, n))
}

// node is whether a Node accepts no new pods, and the downtime on it.
func (c cluster) node(host string) (unschedulable bool, downtime string) {
	c.Helper()
	var n core.Node
	if err := json.Unmarshal(c.Get(c, nodes+"/"+host), &n); err != nil {
		c.Fatal(err)
	}
	return n.Spec.Unschedulable, n.Annotations[kube.Cordoned]
}

// A host's pods leave it as kubectl drain would have it, one at a time where a disruption budget wants that,
// under the rules of deploy/kubernetes.
func TestDrain(t *testing.T) {
	t.Parallel()
	const user = "system:serviceaccount:suffrage:suffrage"
	s := kubetest.New(t, user)
	forK3s(t, s)
	c := cluster{t, s}
	for _, h := range []string{"h1", "h2", "h3"} {
		s.Create(t, nodes, `{"apiVersion":"v1","kind":"Node","metadata":{"name":"`+h+`"},"spec":{"podCIDR":"10.42.0.0/24"}}`)
	}
	s.Patch(t, nodes+"/h3", `{"spec":{"unschedulable":true}}`) // by its owner
	n, err := kube.New(s.Config(user))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	until(t, func() error { _, err := n.Removals(patient(t)); return err })

	s.Pod(t, "h2", "static", static, "")
	s.Pod(t, "h2", "log", kubetest.ByDaemonSet, kubetest.EmptyDir)
	s.Pod(t, "h2", "done", kubetest.ByNobody, kubetest.EmptyDir)
	s.Patch(t, kubetest.Pods+"/done/status", `{"status":{"phase":"Succeeded"}}`)
	s.Pod(t, "h2", "web-1", kubetest.ByReplicaSet, "")
	s.Pod(t, "h2", "web-2", kubetest.ByReplicaSet, "")
	s.Pod(t, "h1", "web-3", kubetest.ByReplicaSet, "")
	s.Pod(t, "h2", "shell", kubetest.ByNobody, "")
	s.Pod(t, "h2", "cache", kubetest.ByReplicaSet, kubetest.EmptyDir)
	s.Create(t, budgets, `{"metadata":{"name":"web-budget"},"spec":{"minAvailable":1,"selector":{"matchLabels":{"app":"web"}}}}`)
	c.allow("web-budget", 0)

	var mu sync.Mutex
	var told []string
	drain := func(ctx context.Context, host, downtime string, d kube.Drainer) error {
		d.Nodes = n
		return d.Drain(ctx, host, downtime, func(s string) { mu.Lock(); told = append(told, s); mu.Unlock() })
	}
	says := func(err error, want ...string) {
		t.Helper()
		for _, w := range want {
			if err == nil || !strings.Contains(err.Error(), w) {
				t.Errorf("%v, want %q", err, w)
			}
		}
	}
	is := func(host string, unschedulable bool, downtime string) {
		t.Helper()
		if u, d := c.node(host); u != unschedulable || d != downtime {
			t.Errorf("Node %s: unschedulable %t, downtime %q, want %t and %q", host, u, d, unschedulable, downtime)
		}
	}

	// What a person has to decide. The rules count a moment later.
	until(t, func() error {
		err := drain(patient(t), "h2", "down-1", kube.Drainer{Timeout: time.Minute})
		if err == nil || !strings.Contains(err.Error(), "default/shell") {
			return fmt.Errorf("%v, want the pod without a controller", err)
		}
		says(err, "delete them yourself: default/shell", "--delete-emptydir-data: default/cache")
		return nil
	})
	is("h2", true, "down-1")
	if err := errors.Join(n.Uncordon(patient(t), "h2", "down-0")); err != nil { // an earlier one, whose process is late
		t.Error(err)
	}
	is("h2", true, "down-1")
	if err := errors.Join(n.Uncordon(patient(t), "h2", "down-2"), n.Uncordon(patient(t), "h2", "down-2")); err != nil {
		t.Error(err)
	}
	is("h2", false, "")
	s.Delete(t, kubetest.Pods+"/shell?gracePeriodSeconds=0")

	// A budget that allows nothing, and somebody who stops.
	all := kube.Drainer{DeleteEmptyDirData: true, Timeout: time.Nanosecond}
	says(drain(patient(t), "h2", "down-3", all), "default/web-1, default/web-2: The disruption budget web-budget needs 1 healthy pods")
	ctx, stop := context.WithCancel(t.Context())
	all.Timeout = kubetest.Patience
	stopped := make(chan error)
	mu.Lock()
	told = nil
	mu.Unlock()
	go func() { stopped <- drain(ctx, "h2", "down-4", all) }()
	until(t, func() error {
		mu.Lock()
		defer mu.Unlock()
		if len(told) < 2 {
			return errors.New("it says nothing")
		}
		return nil
	})
	stop()
	if err := <-stopped; !errors.Is(err, context.Canceled) {
		t.Errorf("stopped: %v", err)
	}
	is("h2", true, "down-4")

	// The budget lets one go after the other.
	done := make(chan error, 1)
	go func() { done <- drain(patient(t), "h2", "down-5", all) }()
	allowed := false
	until(t, func() error {
		names, ended := s.Kubelet(t)
		if slices.Contains(ended, "web-1") && slices.Contains(ended, "web-2") {
			t.Fatal("both of the budget's pods end at once")
		}
		if slices.ContainsFunc(ended, func(p string) bool { return strings.HasPrefix(p, "web") }) {
			allowed = false
		}
		if !allowed {
			c.allow("web-budget", 1)
			allowed = true
		}
		if len(done) == 0 {
			return fmt.Errorf("there are still %v", names)
		}
		return nil
	})
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if names, _ := s.Kubelet(t); !slices.Equal(names, []string{"done", "log", "static", "web-3"}) {
		t.Errorf("%v are left", names)
	}
	is("h2", true, "down-5")
	if err := n.Uncordon(patient(t), "h2", "down-5"); err != nil {
		t.Error(err)
	}
	is("h2", false, "")

	// It waits for a job, and evicts nothing meanwhile. The job has no controller, and is not refused.
	s.Pod(t, "h2", "ci-1", kubetest.ByNobody, kubetest.EmptyDir)
	s.Pod(t, "h2", "api-1", kubetest.ByReplicaSet, "")
	s.Pod(t, "h1", "ci-2", kubetest.ByNobody, "")
	waits := kube.Drainer{WaitFor: "app in (ci)", Timeout: time.Nanosecond}
	says(drain(patient(t), "h2", membership.CordonEtcdOnly, waits), "1 pod with app in (ci) still running: default/ci-1")
	if _, ended := s.Kubelet(t); len(ended) > 0 {
		t.Errorf("%v were evicted while the job ran", ended)
	}
	s.Patch(t, kubetest.Pods+"/ci-1/status", `{"status":{"phase":"Failed"}}`)
	says(drain(patient(t), "h2", membership.CordonEtcdOnly, waits), "1 pod still ending: default/api-1")
	s.Kubelet(t)

	// The cordon of an etcd-only server outlasts maintenance.
	if err := errors.Join(drain(patient(t), "h2", "down-6", waits), n.Uncordon(patient(t), "h2", "down-6")); err != nil {
		t.Error(err)
	}
	is("h2", true, membership.CordonEtcdOnly)
	if err := n.Uncordon(patient(t), "h2", membership.CordonEtcdOnly); err != nil {
		t.Error(err)
	}
	is("h2", false, "")

	// K3s's own pods block neither maintenance nor a swap. Here one also selects control-plane nodes.
	const system = "/api/v1/namespaces/kube-system/pods"
	s.Create(t, system, `{"metadata":{"name":"helper-pod-1"},"spec":{"nodeName":"h2","nodeSelector":{"node-role.kubernetes.io/control-plane":"true"},"containers":[{"name":"c","image":"i"}]}}`)
	if err := errors.Join(drain(patient(t), "h2", "down-6", all), drain(patient(t), "h2", "down-6", kube.Drainer{HostStaysUp: true}), n.Uncordon(patient(t), "h2", "down-6")); err != nil {
		t.Error(err)
	}
	if names, err := n.ControlPlanePods(patient(t), "h2"); names != "kube-system/helper-pod-1" || err != nil {
		t.Errorf("pods that select control-plane nodes: %q, %v", names, err)
	}
	s.Delete(t, system+"/helper-pod-1?gracePeriodSeconds=0")

	// A host that stays up keeps the pod with a local volume. Telling it from the other one takes a permission.
	for name, affinity := range map[string]string{
		"local":  `,"nodeAffinity":{"required":{"nodeSelectorTerms":[{"matchFields":[{"key":"metadata.name","operator":"In","values":["h2"]}]}]}}`,
		"shared": "",
	} {
		s.Create(t, "/api/v1/persistentvolumes", `{"metadata":{"name":"`+name+`"},"spec":{"capacity":{"storage":"1Gi"},"accessModes":["ReadWriteOnce"],
			"hostPath":{"path":"/data"},"claimRef":{"namespace":"default","name":"`+name+`"}`+affinity+`}}`)
		s.Pod(t, "h2", name, kubetest.ByReplicaSet, `{"name":"v","persistentVolumeClaim":{"claimName":"`+name+`"}}`)
	}
	// It also keeps the pods that maintenance refuses, and one whose budget stays closed.
	s.Pod(t, "h2", "shell", kubetest.ByNobody, "")
	s.Pod(t, "h2", "cache", kubetest.ByReplicaSet, kubetest.EmptyDir)
	s.Pod(t, "h2", "web-5", kubetest.ByReplicaSet, "")
	c.allow("web-budget", 0)
	const staying = "default/local (no other host); default/cache (emptyDir); default/shell (no controller); default/web-5 (unless a disruption budget opens)"
	if names, err := n.PinnedPods(patient(t), "h2"); names != staying || err != nil {
		t.Errorf("the plan names %q, %v", names, err)
	}
	if err := drain(patient(t), "h2", "down-6", kube.Drainer{HostStaysUp: true}); err != nil {
		t.Error(err)
	}
	if _, ended := s.Kubelet(t); !slices.Equal(ended, []string{"shared"}) {
		t.Errorf("%v were evicted", ended)
	}
	for _, name := range []string{"local", "shell", "cache", "web-5"} {
		s.Delete(t, kubetest.Pods+"/"+name+"?gracePeriodSeconds=0")
	}

	// Its owner cordoned h3. There is no h9.
	for _, host := range []string{"h3", "h9"} {
		if err := errors.Join(drain(patient(t), host, "down-6", all), n.Uncordon(patient(t), host, "down-6")); err != nil {
			t.Errorf("%s: %v", host, err)
		}
	}
	is("h3", true, "")

	// h2 is off already, and gets more time.
	s.Pod(t, "h2", "web-4", kubetest.ByReplicaSet, "")
	s.Patch(t, nodes+"/h2/status", `{"status":{"conditions":[{"type":"Ready","status":"Unknown"}]}}`)
	if err := errors.Join(drain(patient(t), "h2", "down-7", all), n.Uncordon(patient(t), "h2", "down-7")); err != nil {
		t.Error(err)
	}
	s.Patch(t, nodes+"/h2/status", `{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`)

	// With one verb less it says what to do.
	path := "/apis/rbac.authorization.k8s.io/v1/clusterroles/suffrage-drain"
	var role rbac.ClusterRole
	if err := json.Unmarshal(s.Get(t, path), &role); err != nil || len(role.Rules) != 4 {
		t.Fatal(role.Rules, err)
	}
	for i, want := range []string{`cannot list resource "pods"`, `cannot create resource "pods/eviction"`} {
		if len(role.Rules[i].Verbs) != 1 {
			t.Errorf("%v: more than one verb", role.Rules[i])
		}
		less, err := json.Marshal(map[string]any{"rules": []rbac.PolicyRule{role.Rules[1-i]}})
		if err != nil {
			t.Fatal(err)
		}
		s.Patch(t, path, string(less))
		until(t, func() error {
			err := drain(patient(t), "h2", "down-8", kube.Drainer{Timeout: time.Nanosecond})
			if err == nil || !strings.Contains(err.Error(), want) {
				return fmt.Errorf("%v, want %q", err, want)
			}
			says(err, "kubectl apply -k deploy/kubernetes", "sudo suffrage init")
			return nil
		})
	}
	if got := n.Obstacles(patient(t), membership.Host{Name: "h2"}, nil, true); !strings.Contains(got, "lacks the permission to evict pods:") {
		t.Errorf("dry-run foresees %q", got)
	}
}
