package main

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"

	"suffrage/internal/show/view"
	"suffrage/membership/kube"
	"suffrage/mesh-tests/kubetest"
)

// TestKubernetesDrain: a host's pods leave it before it goes down, and may come back when it is up. What
// does not work is undone.
func TestKubernetesDrain(t *testing.T) {
	if os.Getenv(kubetest.Variable) == "" {
		t.Skip("SKIPPED: make kube-test runs it")
	}
	c := newPlainEtcd(t)
	user := "system:serviceaccount:suffrage:suffrage"
	s := kubetest.Over(t, c.Members[0].Address, kubetest.Below{Endpoints: c.Endpoints()}, user)
	for _, file := range []string{"namespace", "rbac", "nodes", "drain"} {
		s.Apply(t, "../../deploy/kubernetes/"+file+".yaml")
	}
	s.Create(t, "/api/v1/nodes", `{"metadata":{"name":"h2"}}`)
	s.Pod(t, "h2", "web-1", kubetest.ByReplicaSet, kubetest.EmptyDir)
	s.Create(t, "/apis/policy/v1/namespaces/default/poddisruptionbudgets", `{"metadata":{"name":"one-web"},"spec":{"minAvailable":1,"selector":{"matchLabels":{"app":"web"}}}}`)
	allow := func(n string) {
		s.Patch(t, "/apis/policy/v1/namespaces/default/poddisruptionbudgets/one-web/status",
			`{"status":{"observedGeneration":1,"expectedPods":1,"desiredHealthy":1,"currentHealthy":1,"disruptionsAllowed":`+n+`}}`)
	}
	allow("0")
	is := func(what string, down, cordoned bool) {
		t.Helper()
		var n core.Node
		if err := json.Unmarshal(s.Get(t, "/api/v1/nodes/h2"), &n); err != nil {
			t.Fatal(err)
		}
		var st view.Status
		if err := json.Unmarshal([]byte(c.is(exitOK, "", "status", "-o", "json")), &st); err != nil {
			t.Fatal(err)
		}
		if n.Spec.Unschedulable != cordoned || (n.Annotations[kube.Cordoned] != "") != cordoned || (st.Downtime != nil) != down {
			t.Fatalf("%s: h2 is down: %+v, cordoned: %t %v; want %t and %t", what, st.Downtime, n.Spec.Unschedulable, n.Annotations, down, cordoned)
		}
	}

	// Without a right it says so: the server learns of them by a watch, some time after they were made.
	c.set("kubernetes:\n  kubeconfig: " + s.Kubeconfig(t, user) + "\n")
	for {
		var notes strings.Builder
		_, code := c.run(t.Context(), &notes, "host", "down", "h2")
		said := notes.String()
		if code != exitFailed || !strings.Contains(said, "--no-drain") {
			t.Fatalf("exit %d: %s", code, said)
		}
		if strings.Contains(said, "default/web-1") && strings.Contains(said, "--delete-emptydir-data") {
			break
		}
		if !strings.Contains(said, "forbidden") {
			t.Fatal(said)
		}
	}
	is("it would lose data", false, false)

	ctx, stop := context.WithCancel(t.Context())
	notes := overheard{want: "default/web-1: The disruption budget one-web needs 1 healthy pods", now: make(chan bool, 1)}
	go func() { <-notes.now; stop() }()
	if _, code := c.run(ctx, &notes, "host", "down", "h2", "--delete-emptydir-data"); code != exitFailed || !strings.Contains(notes.said.String(), "it is not marked as down") {
		t.Errorf("Ctrl-C: exit %d: %s", code, notes.said.String())
	}
	is("Ctrl-C", false, false)

	c.is(exitOK, "you may switch h2 off", "host", "down", "h2", "--no-drain")
	is("without a drain", true, false)
	c.is(exitOK, "", "host", "up", "h2")

	allow("1")
	c.set("kubernetes:\n  delete_emptydir_data: true\n  kubeconfig: " + s.Kubeconfig(t, user) + "\n")
	ended := make(chan int)
	go func() {
		_, code := c.run(t.Context(), &overheard{}, "host", "down", "h2")
		ended <- code
	}()
	for code := -1; code < 0; {
		select {
		case code = <-ended:
			if code != exitOK {
				t.Errorf("exit %d", code)
			}
		default:
			s.Kubelet(t)
		}
	}
	if left, _ := s.Kubelet(t); len(left) > 0 {
		t.Errorf("%v are left", left)
	}
	is("down", true, true)

	// The Lease is in etcd, and the Node's readiness counts all the same.
	ready := func(status string) {
		s.Patch(t, "/api/v1/nodes/h2/status", `{"status":{"conditions":[{"type":"Ready","status":"`+status+`"}]}}`)
	}
	ready("False")
	ctx, stop = context.WithCancel(t.Context())
	waits := overheard{want: "'s Node is not Ready: False", now: make(chan bool, 1)}
	go func() { <-waits.now; stop() }()
	if _, code := c.run(ctx, &waits, "host", "up", "h2"); code != exitFailed {
		t.Errorf("host up while the Node is not Ready: exit %d: %s", code, waits.said.String())
	}
	is("not Ready", true, true)
	ready("True")
	c.is(exitOK, "h2 is healthy", "host", "up", "h2")
	is("up", false, false)
}
