package k3s_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
)

const (
	ownPods   = "/api/v1/namespaces/default/pods"
	ownBudget = "/apis/policy/v1/namespaces/default/poddisruptionbudgets/web"
)

// TestTurns takes down all three servers, one after the other, while clients write. Then a rollout
// restarts them. Each has two pods of
// one disruption budget, which lets one go at a time. The test does what kubelets and controllers do.
func TestTurns(t *testing.T) {
	part.In(part.K3s, part.RealK3sSwaps)
	if ranBeside(t) {
		return
	}
	f := &fleet{k3s.New(t, k3s.Options{Split: true, Env: k3s.Steady}), t}
	s := run(f)
	file, err := f.Kubeconfig(t.Context())
	must(t, err)
	cfg, err := clientcmd.BuildConfigFromFlags("", file)
	must(t, err)
	k := newKubelets(t, f, cfg)
	k.do("POST", "/apis/policy/v1/namespaces/default/poddisruptionbudgets", budget)
	k.do("POST", "/api/v1/namespaces/default/serviceaccounts", `{"metadata":{"name":"default"}}`) // a real K3s admits no pod without it
	names := []string{"h2", "h3", "h1"}
	for _, h := range names {
		for i := range 2 {
			k.do("POST", ownPods, fmt.Sprintf(`{"metadata":{"name":"web-%s-%d","labels":{"app":"web"},"ownerReferences":[{"apiVersion":"apps/v1","kind":"ReplicaSet","name":"web","uid":"1","controller":true}]},
				"spec":{"nodeName":%[1]q,"containers":[{"name":"c","image":"i"}]}}`, h, i))
			k.f.Wait("a pod runs", func(ctx context.Context) error {
				return k.status(ctx, fmt.Sprintf("%s/web-%s-%d", ownPods, h, i), `{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}`)
			})
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	var controllers sync.WaitGroup
	controllers.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			k.letGo(ctx)
		}
	})
	defer controllers.Wait()
	defer stop()

	judge := f.written(t, "h1", "h2", "h3")
	for _, h := range names {
		s.Wait(h+" may go down", func(context.Context) error {
			said, err := s.says("host", "down", h, "--by", "anna")
			if err != nil {
				return fmt.Errorf("%w: %s", err, said)
			}
			return nil
		})
		for _, p := range k.pods(t.Context()) {
			if p.Spec.NodeName == h {
				t.Errorf("%s is still on %s", p.Name, h)
			}
		}
		f.Stop(f.Host(h))
		f.Start(f.Host(h))
		if said, err := s.says("host", "up", h); err != nil || !strings.Contains(said, h+" is healthy") {
			t.Fatalf("%s: %v: %s", h, err, said)
		}
		if node, err := f.Node(t.Context(), h); err != nil || node.Spec.Unschedulable {
			t.Errorf("%s is still cordoned (%v)", h, err)
		}
	}

	starts := map[string]int{}
	for _, h := range names {
		u, err := f.Host(h).State(t.Context())
		must(t, err)
		starts[h] = u.Starts
	}
	if said, err := s.says("rollout", "restart", "--soak", "1s", "--yes"); err != nil {
		t.Errorf("K3s restarts on every server: %v: %s", err, said)
	}
	for _, h := range names {
		if u, err := f.Host(h).State(t.Context()); err != nil || u.Starts != starts[h]+1 {
			t.Errorf("%s: %+v, %v; it had %d starts", h, u, err, starts[h])
		}
	}
	judge()
}

// pods are all that the API server has; none while it does not answer.
func (k *kubelets) pods(ctx context.Context) []core.Pod {
	var all core.PodList
	if text, err := k.api.Verb("GET").AbsPath(ownPods).DoRaw(ctx); err == nil {
		_ = json.Unmarshal(text, &all)
	}
	return all.Items
}

// letGo ends the pods that were evicted. Once one is gone, the budget allows the next one.
func (k *kubelets) letGo(ctx context.Context) {
	var b policy.PodDisruptionBudget
	text, err := k.api.Verb("GET").AbsPath(ownBudget).DoRaw(ctx)
	if err != nil || json.Unmarshal(text, &b) != nil {
		return
	}
	ending, evicted := 0, 0
	for _, p := range k.pods(ctx) {
		if _, is := b.Status.DisruptedPods[p.Name]; is { // its deletion may still follow
			evicted++
		}
		if p.DeletionTimestamp != nil {
			ending++
			_ = k.api.Verb("DELETE").AbsPath(ownPods + "/" + p.Name).Body(&meta.DeleteOptions{GracePeriodSeconds: new(int64(0))}).Do(ctx).Error()
		}
	}
	if ending > 1 {
		k.t.Errorf("%d pods of one budget end at once", ending)
	}
	if b.Status.DisruptionsAllowed == 0 && ending+evicted == 0 {
		_ = k.status(ctx, ownBudget, `{"observedGeneration":1,"expectedPods":6,"desiredHealthy":1,"currentHealthy":6,"disruptionsAllowed":1,"disruptedPods":null}`)
	}
}
