package kube

import "testing"

// What the plan names is what the drain leaves. Maintenance refuses the same pods.
func TestPlanAndDrainAgree(t *testing.T) {
	const (
		bare     = `{"metadata":{"namespace":"shop","name":"shell","uid":"1","labels":{"app":"ci"}}}`
		dns      = `{"metadata":{"namespace":"kube-system","name":"coredns-1","uid":"1","labels":{"k8s-app":"kube-dns"},"ownerReferences":[{"kind":"ReplicaSet","controller":true}]}}`
		emptyDir = `"volumes":[{"emptyDir":{}}]`
	)
	budget := func(namespace, allowed string) string {
		return `{"metadata":{"namespace":"` + namespace + `"},"spec":{"selector":{}},"status":{"disruptionsAllowed":` + allowed + `}}`
	}
	for _, tt := range []struct {
		why, pod, budgets, names string
		drainer                  Drainer
		isHeld, evicted, fails   bool
	}{
		{why: "an emptyDir", pod: podWith(emptyDir), names: "shop/db-0 (emptyDir)"},
		{why: "its data may be lost", pod: podWith(emptyDir), drainer: Drainer{DeleteEmptyDirData: true}, evicted: true},
		{why: "no controller", pod: bare, drainer: Drainer{DeleteEmptyDirData: true}, names: "shop/shell (no controller)"},
		{why: "CoreDNS", pod: dns, names: "kube-system/coredns-1 (part of K3s)"},
		{why: "a closed budget", pod: podWith(""), budgets: budget("shop", "0"), isHeld: true, names: "shop/db-0 (unless a disruption budget opens)"},
		{why: "budgets that close later", pod: podWith(""), budgets: budget("shop", "1") + "," + budget("other", "0")},
		{why: "a job that the drain waits for", pod: bare, drainer: Drainer{WaitFor: "app=ci"}, fails: true,
			names: "shop/shell (must finish within 0s, or the change is undone)"},
	} {
		t.Run(tt.why, func(t *testing.T) {
			c := &fakeCluster{nodes: nodeH4(""), pod: tt.pod, budgets: tt.budgets}
			d := tt.drainer
			d.Nodes, d.HostStaysUp = c.connect(t), true
			if names, err := d.PinnedPods(t.Context(), "h3"); err != nil || names != tt.names || c.cordoned || c.evicted {
				t.Errorf("the plan names %q, want %q: %v", names, tt.names, err)
			}
			if _, isHeld, err := d.ForeseeDrain(t.Context(), "h3"); err != nil || isHeld != tt.isHeld {
				t.Errorf("a budget holds the drain: %t: %v", isHeld, err)
			}
			if err := d.Drain(t.Context(), "h3", "down-1", func(string) {}); (err != nil) != tt.fails || c.evicted != tt.evicted {
				t.Errorf("evicted %t: %v", c.evicted, err)
			}
			d.HostStaysUp = false
			if tt.evicted || tt.pod == dns {
				return
			}
			if err := d.Drain(t.Context(), "h3", "down-2", func(string) {}); err == nil || c.evicted {
				t.Errorf("maintenance: evicted %t: %v", c.evicted, err)
			}
		})
	}
}
