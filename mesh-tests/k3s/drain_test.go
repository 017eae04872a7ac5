package k3s_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"suffrage/internal/base/apiserver"
	"suffrage/membership/kube"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
)

// workload is a Deployment of two pods. Its disruption budget wants one of them at any time.
const workload = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web"},"spec":{"replicas":2,"selector":{"matchLabels":{"app":"web"}},
	"template":{"metadata":{"labels":{"app":"web"}},"spec":{"containers":[{"name":"c","image":"i"}]}}}}`
const budget = `{"apiVersion":"policy/v1","kind":"PodDisruptionBudget","metadata":{"name":"web"},"spec":{"minAvailable":1,"selector":{"matchLabels":{"app":"web"}}}}`

// TestDrain moves the pods of a Deployment from one Node to another with K3s's own scheduler and
// controllers. The test does what kubelets do. The double has none of these.
func TestDrain(t *testing.T) {
	part.In(part.K3s, part.RealK3sServers)
	f := &fleet{k3s.New(t, k3s.Options{Servers: 1, Config: "disable-controller-manager: false\ndisable-scheduler: false\n"}), t}
	if f.Double {
		t.Skip("SKIPPED: it needs a real K3s: K3S_BIN=/usr/local/bin/k3s make k3s-test RUN=TestDrain")
	}
	file, err := f.Kubeconfig(t.Context())
	must(t, err)
	cfg, err := clientcmd.BuildConfigFromFlags("", file)
	must(t, err)
	n, err := kube.New(cfg)
	must(t, err)
	t.Cleanup(n.Close)
	k := newKubelets(t, f, cfg)
	k.node("a")
	k.do("POST", "/apis/apps/v1/namespaces/default/deployments", workload)
	k.do("POST", "/apis/policy/v1/namespaces/default/poddisruptionbudgets", budget)
	f.Wait("two pods run on a", func(ctx context.Context) error { return k.run(ctx, "a", "a") })
	k.node("b")

	done := make(chan error, 1)
	go func() {
		done <- kube.Drainer{Nodes: n, Timeout: k3s.Patience}.Drain(t.Context(), "a", "down-20260301t120000", func(s string) { t.Log(s) })
	}()
	f.Wait("two pods run on b", func(ctx context.Context) error { return k.run(ctx, "b", "b") })
	must(t, <-done)
	if k.least < 1 {
		t.Error("for a moment no pod was ready, against the disruption budget")
	}
	must(t, n.Uncordon(t.Context(), "a", "down-20260301t120000"))
	if node, err := f.Node(t.Context(), "a"); err != nil || node.Spec.Unschedulable {
		t.Errorf("a is still cordoned (%v)", err)
	}
}

// kubelets are those of Nodes that no host has.
type kubelets struct {
	t     *testing.T
	f     *fleet
	api   *apiserver.Client
	names []string
	least int // pods that were ready at any time, once two were
}

func newKubelets(t *testing.T, f *fleet, cfg *rest.Config) *kubelets {
	t.Helper()
	known := runtime.NewScheme()
	must(t, core.AddToScheme(known))
	api, err := apiserver.New(cfg, core.SchemeGroupVersion, known)
	must(t, err)
	t.Cleanup(api.Close)
	return &kubelets{t: t, f: f, api: api, least: 2}
}

func (k *kubelets) do(verb, path, body string) {
	k.t.Helper()
	k.f.Wait(verb+" "+path, func(ctx context.Context) error {
		return k.api.Verb(verb).AbsPath(path).SetHeader("Content-Type", "application/json").Body([]byte(body)).Do(ctx).Error()
	})
}

func (k *kubelets) node(name string) {
	k.t.Helper()
	k.do("POST", "/api/v1/nodes", fmt.Sprintf(`{"metadata":{"name":%q,"annotations":{"node.alpha.kubernetes.io/ttl":"0"}}}`, name))
	k.names = append(k.names, name)
}

// run does what is due, and wants two pods that are ready on these Nodes.
func (k *kubelets) run(ctx context.Context, want ...string) error {
	now := time.Now().UTC().Format(time.RFC3339)
	for _, n := range k.names {
		if err := k.status(ctx, "/api/v1/nodes/"+n, fmt.Sprintf(`{"capacity":{"cpu":"4","memory":"4Gi","pods":"110"},"allocatable":{"cpu":"4","memory":"4Gi","pods":"110"},
			"conditions":[{"type":"Ready","status":"True","reason":"KubeletReady","lastHeartbeatTime":%q}]}`, now)); err != nil {
			return err
		}
	}
	text, err := k.api.Verb("GET").AbsPath("/api/v1/namespaces/default/pods").DoRaw(ctx)
	if err != nil {
		return err
	}
	var pods core.PodList
	if err := json.Unmarshal(text, &pods); err != nil {
		return err
	}
	var ready []string
	for _, p := range pods.Items {
		path := "/api/v1/namespaces/default/pods/" + p.Name
		switch {
		case p.Spec.NodeName == "":
		case p.DeletionTimestamp != nil:
			if err := k.api.Verb("DELETE").AbsPath(path).Body(&meta.DeleteOptions{GracePeriodSeconds: new(int64(0))}).Do(ctx).Error(); err != nil {
				return err
			}
		case p.Status.Phase != core.PodRunning:
			if err := k.status(ctx, path, fmt.Sprintf(`{"phase":"Running","startTime":%q,"conditions":[{"type":"Ready","status":"True","lastTransitionTime":%[1]q}]}`, now)); err != nil {
				return err
			}
		default:
			ready = append(ready, p.Spec.NodeName)
		}
	}
	if len(k.names) > 1 {
		k.least = min(k.least, len(ready))
	}
	if !slices.Equal(ready, want) {
		return fmt.Errorf("pods are ready on %s", strings.Join(ready, ", "))
	}
	return nil
}

func (k *kubelets) status(ctx context.Context, path, status string) error {
	return k.api.Verb("PATCH").SetHeader("Content-Type", string(types.MergePatchType)).AbsPath(path + "/status").Body([]byte(`{"status":` + status + `}`)).Do(ctx).Error()
}
