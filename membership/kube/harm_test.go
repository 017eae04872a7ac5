package kube_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"suffrage/membership"
	"suffrage/membership/kube"
	"suffrage/mesh-tests/kubetest"
)

// workloads is an API server with the Nodes h1 and h2, and a client with Suffrage's permissions.
type workloads struct {
	cluster
	drainer kube.Drainer
}

func startWorkloads(t *testing.T) workloads {
	const user = "system:serviceaccount:suffrage:suffrage"
	s := kubetest.New(t, user)
	forK3s(t, s)
	for host, memory := range map[string]string{"h1": "1Gi", "h2": "8Gi"} {
		s.Create(t, nodes, fmt.Sprintf(`{"metadata":{"name":%q},"spec":{"podCIDR":"10.42.0.0/24"},
			"status":{"allocatable":{"memory":%q,"pods":"110"}}}`, host, memory))
	}
	n, err := kube.New(s.Config(user))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	until(t, func() error { _, err := n.PinnedPods(patient(t), "h2"); return err })
	return workloads{cluster{t, s}, kube.Drainer{Nodes: n, HostStaysUp: true, Timeout: kubetest.Patience}}
}

// run starts a pod of a ReplicaSet. container and volumes are more JSON of it.
func (w workloads) run(host, name, container, volumes string) {
	w.Create(w, kubetest.Pods, fmt.Sprintf(`{"metadata":{"name":%q,%s},
		"spec":{"nodeName":%q,"containers":[{"name":"c","image":"i",%s}],"volumes":[%s]}}`,
		name, kubetest.ByReplicaSet, host, container, volumes))
	w.Patch(w, kubetest.Pods+"/"+name+"/status", `{"status":{"phase":"Running"}}`)
}

// strand makes a pod for which the scheduler has found no Node.
func (w workloads) strand(name, owner string) {
	w.Create(w, kubetest.Pods, fmt.Sprintf(`{"metadata":{"name":%q,%s},"spec":{"containers":[{"name":"c","image":"i"}]}}`, name, owner))
	w.Patch(w, kubetest.Pods+"/"+name+"/status",
		`{"status":{"conditions":[{"type":"PodScheduled","status":"False","reason":"Unschedulable"}]}}`)
}

// stepDown drains h2 as for a step down. It checks what the plan names, which pods remain, and whether the cordon stays.
func (w workloads) stepDown(plan string, remain []string, cordoned bool) {
	w.Helper()
	if names, err := w.drainer.PinnedPods(patient(w.T), "h2"); err != nil || names != plan {
		w.Errorf("the plan names %q, want %q: %v", names, plan, err)
	}
	done := make(chan error, 1)
	go func() { done <- w.drainer.Drain(patient(w.T), "h2", membership.CordonEtcdOnly, func(string) {}) }()
	for len(done) == 0 {
		w.Kubelet(w)
		time.Sleep(50 * time.Millisecond)
	}
	if err := <-done; err != nil {
		w.Fatal(err)
	}
	if names, _ := w.Kubelet(w); !slices.Equal(names, remain) {
		w.Errorf("%q remain, want %q", names, remain)
	}
	if got, _ := w.node("h2"); got != cordoned {
		w.Errorf("h2 is cordoned: %t", got)
	}
}

func TestDrainLosesNoData(t *testing.T) {
	t.Parallel()
	w := startWorkloads(t)
	const writes, hostPath = `"volumeMounts":[{"name":"v","mountPath":"/v"}]`, `{"name":"v","hostPath":{"path":"/srv/db"}}`
	w.Create(t, "/api/v1/persistentvolumes", `{"metadata":{"name":"data"},"spec":{"capacity":{"storage":"1Gi"},
		"accessModes":["ReadWriteOnce"],"hostPath":{"path":"/srv/data"},"claimRef":{"namespace":"default","name":"data"}}}`)
	w.run("h2", "claims", writes, `{"name":"v","persistentVolumeClaim":{"claimName":"data"}}`)
	w.run("h2", "writes", writes, hostPath)
	w.run("h2", "reads", `"volumeMounts":[{"name":"v","mountPath":"/v","readOnly":true}]`, hostPath)
	w.run("h2", "socket", writes, `{"name":"v","hostPath":{"path":"/srv/api","type":"Socket"}}`)

	w.stepDown("default/claims, default/writes (data on this host)", []string{"claims", "writes"}, false)
}

func TestStepDownStrandsNoPod(t *testing.T) {
	t.Parallel()
	w := startWorkloads(t)
	needs := func(memory string) string { return `"resources":{"requests":{"memory":"` + memory + `"}}` }
	w.run("h1", "resident", needs("512Mi"), "")
	w.run("h2", "large", needs("6Gi"), "")
	w.run("h2", "medium", needs("768Mi"), "")
	w.run("h2", "small", needs("256Mi"), "")
	w.stepDown("default/large, default/medium (no other host)", []string{"large", "medium", "resident"}, false)

	// A pod that never ran on h2 does not end the cordon.
	w.Delete(t, kubetest.Pods+"/large?gracePeriodSeconds=0")
	w.Delete(t, kubetest.Pods+"/medium?gracePeriodSeconds=0")
	w.strand("foreign", kubetest.ByNobody)
	w.run("h2", "small", needs("256Mi"), "")
	w.stepDown("", []string{"foreign", "resident"}, true)

	// The scheduler has the last word.
	w.strand("replacement", kubetest.ByReplicaSet)
	w.run("h2", "small", needs("256Mi"), "")
	w.stepDown("", []string{"foreign", "replacement", "resident"}, false)

	// The owner's cordon stays.
	w.Patch(t, nodes+"/h2", `{"spec":{"unschedulable":true}}`)
	w.run("h2", "large", needs("6Gi"), "")
	w.stepDown("default/large (no other host)", []string{"foreign", "large", "replacement", "resident"}, true)
}

func TestLastBalancer(t *testing.T) {
	t.Parallel()
	w := startWorkloads(t)
	check := func(want string, remaining ...string) {
		t.Helper()
		if got := w.drainer.LastBalancer(patient(t), "h2", remaining); got != want {
			t.Errorf("with the servers %q: %q, want %q", remaining, got, want)
		}
	}
	w.Pod(t, "h2", "exporter-h2", static, "")
	w.Pod(t, "h2", "kube-vip-ds-x7k2p", kubetest.ByDaemonSet, "")
	check("", "h1")
	w.Pod(t, "h2", "kube-vip-h2", static, "")
	w.Pod(t, "h3", "kube-vip-h3", static, "") // a former server keeps its static pods
	check("default/kube-vip", "h1")
	check("", "h1", "h3")
}
