package k3s_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"suffrage/membership"
	"suffrage/mesh-tests/k3s"
)

// TestSwapDrains asks for a swap while a pod does not end, and again once it has. No kubelet runs, so the
// evicted pod stays until the test deletes it.
func TestSwapDrains(t *testing.T) {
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
	k.do("POST", pods, `{"metadata":{"name":"db-0","ownerReferences":[{"apiVersion":"apps/v1","kind":"StatefulSet","name":"db","uid":"1","controller":true}]},
		"spec":{"nodeName":"h3","serviceAccountName":"db","containers":[{"name":"c","image":"i"}]}}`)
	wantUncordoned := func() {
		t.Helper()
		if node, err := f.Node(t.Context(), "h3"); err != nil || node.Spec.Unschedulable {
			t.Errorf("h3 is still cordoned (%v)", err)
		}
	}

	op := s.swap("h3", "h4")
	if op.Outcome != membership.Undone || !strings.Contains(op.TurnedBack, "default/db-0") || !slices.Equal(op.MembersAfter, op.MembersBefore) {
		t.Fatalf("the swap is %s because %q, and left the members %q", op.Outcome, op.TurnedBack, op.MembersAfter)
	}
	wantUncordoned()
	said, _ := s.says("operations", "show", op.ID)
	t.Log(said)

	k.do("DELETE", pods+"/db-0", `{"gracePeriodSeconds":0}`)
	op = s.swap("h3", "h4") // h4 is not in quarantine, because the pod was to blame
	place := func(step string) int {
		return slices.IndexFunc(op.Steps, func(r membership.StepRecord) bool { return r.Name == step })
	}
	if op.Outcome != membership.Completed || place("drain") < place("soak") || place("drain") > place("remove") {
		t.Fatalf("the swap is %s because %q, after %+v", op.Outcome, op.TurnedBack, op.Steps)
	}
	wantUncordoned()
}
