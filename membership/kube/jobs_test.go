package kube_test

import (
	"slices"
	"testing"

	"suffrage/membership/kube"
	"suffrage/mesh-tests/kubetest"
)

// An evicted job has failed. So it stays on a host that stays up, even if the data in its emptyDir may be lost.
func TestRunningJobsAreNotEvicted(t *testing.T) {
	t.Parallel()
	const user = "system:serviceaccount:suffrage:suffrage"
	s := kubetest.New(t, user)
	forK3s(t, s)
	for _, h := range []string{"h1", "h2"} {
		s.Create(t, nodes, `{"metadata":{"name":"`+h+`"},"spec":{"podCIDR":"10.42.0.0/24"}}`)
	}
	s.Pod(t, "h2", "web", kubetest.ByReplicaSet, "")
	for _, job := range []struct{ name, api, kind, restart string }{
		{"backup", "batch/v1", "Job", "OnFailure"},
		{"ci", "ci.example.com/v1", "Runner", "Never"},
	} {
		s.Create(t, kubetest.Pods, `{"metadata":{"name":"`+job.name+`",
			"ownerReferences":[{"apiVersion":"`+job.api+`","kind":"`+job.kind+`","name":"a","uid":"3","controller":true}]},
			"spec":{"nodeName":"h2","restartPolicy":"`+job.restart+`",
			"containers":[{"name":"c","image":"i"}],"volumes":[`+kubetest.EmptyDir+`]}}`)
		s.Patch(t, kubetest.Pods+"/"+job.name+"/status", `{"status":{"phase":"Running"}}`)
	}
	n, err := kube.New(s.Config(user))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)

	d := kube.Drainer{Nodes: n, HostStaysUp: true, DeleteEmptyDirData: true}
	until(t, func() error { return d.Drain(patient(t), "h2", "down-1", func(string) {}) })
	if _, ended := s.Kubelet(t); !slices.Equal(ended, []string{"web"}) {
		t.Errorf("a swap evicts %v", ended)
	}
	if names, err := d.PinnedPods(patient(t), "h2"); err != nil || names != "default/backup, default/ci (runs to completion)" {
		t.Errorf("the plan names %q: %v", names, err)
	}

	d.HostStaysUp = false
	err = d.Drain(patient(t), "h2", "down-2", func(string) {}) // it times out, because no kubelet ends the pods
	if _, ended := s.Kubelet(t); !slices.Equal(ended, []string{"backup", "ci"}) {
		t.Errorf("maintenance evicts %v: %v", ended, err)
	}
}
