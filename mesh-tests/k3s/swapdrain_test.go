package k3s_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"suffrage/membership"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
)

// TestSwapDrains asks for a swap of a host with the pods of a home lab. Its plan names those that stay, and it
// completes at the first try. No kubelet runs, so the evicted pod never ends.
func TestSwapDrains(t *testing.T) {
	part.In(part.K3s, part.RealK3sSwaps)
	if ranBeside(t) {
		return
	}
	f := &fleet{k3s.New(t, k3s.Options{Split: true, Env: k3s.Steady}), t}
	f.Add("h4")
	s := run(f)
	for _, args := range []string{"host eligible h1 h2 h3 h4", "mode active --drain --yes"} {
		if said, err := s.says(strings.Fields(args)...); err != nil {
			t.Fatal(said)
		}
	}
	file, err := f.Kubeconfig(t.Context())
	must(t, err)
	cfg, err := clientcmd.BuildConfigFromFlags("", file)
	must(t, err)
	k := newKubelets(t, f, cfg)
	f.Wait("h3 has a kubelet", func(ctx context.Context) error {
		return k.status(ctx, "/api/v1/nodes/h3", `{"nodeInfo":{"kubeletVersion":"v1.36.4+k3s1"}}`)
	})
	const pods = "/api/v1/namespaces/default/pods"
	k.do("POST", "/api/v1/namespaces/default/serviceaccounts", `{"metadata":{"name":"db"}}`)
	const owned = `"ownerReferences":[{"apiVersion":"apps/v1","kind":"StatefulSet","name":"db","uid":"1","controller":true}]`
	for name, p := range map[string]struct{ metadata, volumes string }{
		"web-0":        {owned, ""},
		"prometheus-0": {owned, `{"name":"tmp","emptyDir":{}}`},
		"shell":        {`"ownerReferences":null`, ""},
		"db-0":         {owned + `,"labels":{"app":"db"}`, ""},
	} {
		k.do("POST", pods, `{"metadata":{"name":"`+name+`",`+p.metadata+`},
			"spec":{"nodeName":"h3","serviceAccountName":"db","containers":[{"name":"c","image":"i"}],"volumes":[`+p.volumes+`]}}`)
		must(t, k.status(t.Context(), pods+"/"+name, `{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}`))
	}
	const budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
	k.do("POST", budgets, `{"metadata":{"name":"db"},"spec":{"minAvailable":1,"selector":{"matchLabels":{"app":"db"}}}}`)
	must(t, k.status(t.Context(), budgets+"/db", `{"observedGeneration":1,"expectedPods":1,"desiredHealthy":1,"currentHealthy":1,"disruptionsAllowed":0}`))

	op := s.swap("h3", "h4")
	said, _ := s.says("operations", "show", op.ID)
	t.Log(said)
	for _, want := range []string{"default/prometheus-0 (emptyDir)", "default/shell (no controller)", "default/db-0 (unless a disruption budget opens)"} {
		if !strings.Contains(op.Why, want) {
			t.Errorf("the plan lacks %q: %s", want, op.Why)
		}
	}
	place := func(step string) int {
		return slices.IndexFunc(op.Steps, func(r membership.StepRecord) bool { return r.Name == step })
	}
	if op.Outcome != membership.Completed || place("drain") < place("soak") || place("drain") > place("remove") {
		t.Fatalf("the swap is %s because %q, after %+v", op.Outcome, op.TurnedBack, op.Steps)
	}
	if note := op.Steps[place("drain")].Note; !strings.Contains(note, "cannot be evicted yet: default/db-0") || !strings.Contains(note, "still ending: default/web-0") {
		t.Errorf("the drain's note is %q", note)
	}
	if node, err := f.Node(t.Context(), "h3"); err != nil || node.Spec.Unschedulable {
		t.Errorf("h3 is still cordoned (%v)", err)
	}
	must(t, k.status(t.Context(), "/api/v1/nodes/h3", `{"conditions":[{"type":"Ready","status":"True"}]}`))
	if said, _ := s.says("status"); !strings.Contains(said, "h3: default/") || !strings.Contains(said, "kubectl drain h3") {
		t.Errorf("status does not name the pods on h3:\n%s", said)
	}
}
