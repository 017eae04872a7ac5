package action

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/kube"
)

// newLaptopsClient returns a client whose API server forbids every change, and answers each list with what items has
// for its resource. The state is that of pagetest.Laptops with the placement best.
func newLaptopsClient(t *testing.T, items map[string]string) (*fleet.Client, fleet.State) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch resource := path.Base(r.URL.Path); {
		case resource == "selfsubjectaccessreviews":
			fmt.Fprint(w, `{"status":{"allowed":false}}`)
		case strings.HasPrefix(r.URL.Query().Get("fieldSelector"), "metadata.name="), r.URL.Query().Has("labelSelector"):
			fmt.Fprint(w, `{"items":[]}`)
		default:
			fmt.Fprintf(w, `{"items":[%s]}`, items[resource])
		}
	}))
	t.Cleanup(api.Close)
	f := newClient(t)
	var err error
	if f.Nodes, err = kube.New(&rest.Config{Host: api.URL, QPS: -1}); err != nil {
		t.Fatal(err)
	}
	f.Settings.Flavour, f.Settings.Etcd.Timeout = membership.K3s, fitness.Duration(time.Minute)
	l := pagetest.Laptops.Look(time.Now())
	l.Inputs.Policy.Placement = membership.PlaceBest
	return f, l
}

func TestPreviewOfActiveNamesObstacles(t *testing.T) {
	var renamed []string
	for i := 1; i <= 3; i++ {
		renamed = append(renamed, fmt.Sprintf(`{"metadata":{"name":"attic%d"},"status":{"addresses":[{"type":"InternalIP","address":"100.64.0.%[1]d"}]}}`, i))
	}
	f, l := newLaptopsClient(t, map[string]string{"nodes": strings.Join(renamed, ",")})
	wantPreview := func(texts ...string) {
		t.Helper()
		preview, err := Plan(t.Context(), f, SetMode{Mode: membership.Active}, fixedState(l))
		for _, want := range texts {
			if err != nil || !strings.Contains(strings.Join(strings.Fields(preview.Report), " "), want) {
				t.Errorf("%v; want %q in:\n%s", err, want, preview.Report)
			}
		}
	}
	wantPreview("will be undone unless you fix this: its Node is called attic", "A later swap will be undone unless you fix this.",
		"attic1", "attic2", "attic3", "Suffrage lacks the permission to change Nodes and to evict pods")

	l.Inputs.View.Hosts[3].Facts.Server = nil
	wantPreview("These hosts cannot be changed yet:", "Suffrage's agent on h4 controls no etcd server")
}

// The gatherer finds ForeseeDrain by its name, so the compiler does not check this way.
func TestClosedBudgetReachesTheInputs(t *testing.T) {
	f, l := newLaptopsClient(t, map[string]string{
		"nodes":                `{"metadata":{"name":"h4"}}`,
		"pods":                 `{"metadata":{"namespace":"shop","name":"db-0","ownerReferences":[{"kind":"StatefulSet","controller":true}]}}`,
		"poddisruptionbudgets": `{"metadata":{"namespace":"shop"},"spec":{"selector":{}}}`,
	})
	d := f.NewGatherer(nil).Decide(t.Context(), &l.Inputs)
	if d.Plan == nil {
		t.Fatalf("there is no plan:\n%s", d)
	}
	if out, _ := l.Inputs.View.HostNamed(d.Plan.Out); !out.Node.ClosedBudget {
		t.Errorf("the Node of %s is %+v", out.Name, out.Node)
	}
}

// The gatherer finds Neighbours by its name too.
func TestPlanAndPreviewNameNeighbours(t *testing.T) {
	for taints, count := range map[string]int{`[]`: 0, `[{"key":"CriticalAddonsOnly","effect":"NoExecute"}]`: 1} {
		f, l := newLaptopsClient(t, map[string]string{"nodes": listNodes(`{}`, taints)})
		wantLines := func(text, hosts string) {
			t.Helper()
			text = strings.Join(strings.Fields(text), " ")
			if strings.Count(text, "neighbours.md") != count || strings.Count(text, "These taints stay on "+hosts) != count {
				t.Errorf("want %d lines about %s in:\n%s", count, hosts, text)
			}
		}
		d := f.NewGatherer(nil).Decide(t.Context(), &l.Inputs)
		if d.Plan == nil {
			t.Fatalf("there is no plan:\n%s", d)
		}
		wantLines(strings.Join(d.Plan.Notes, " "), d.Plan.Out+":")
		for _, placement := range []membership.Placement{membership.PlaceBest, membership.PlaceByLimits} { // three swaps, and none
			preview, err := Plan(t.Context(), f, SetMode{Mode: membership.Active, Placement: placement}, fixedState(l))
			if err != nil {
				t.Fatal(err)
			}
			wantLines(preview.Report, "h1, h2, h3:")
		}
	}
}

// listNodes returns the Nodes h1 to h6. The first three are servers, with these labels and taints.
func listNodes(labels, taints string) string {
	var nodes []string
	for i := 1; i <= 6; i++ {
		nodes = append(nodes, fmt.Sprintf(`{"metadata":{"name":"h%d","labels":%s},"spec":{"taints":%s}}`, i, labels, taints))
		if i == 3 {
			labels, taints = `{}`, `[]`
		}
	}
	return strings.Join(nodes, ",")
}

// So it does UpgradePlans.
func TestUpgradePlanHoldsTheSwap(t *testing.T) {
	f, l := newLaptopsClient(t, map[string]string{
		"nodes": listNodes(`{"kubernetes.io/hostname":"a","node-role.kubernetes.io/etcd":"true"}`, `[]`),
		"plans": `{"metadata":{"namespace":"system-upgrade","name":"agents"},"spec":{"concurrency":1,"drain":{},
			"nodeSelector":{"matchExpressions":[{"key":"node-role.kubernetes.io/etcd","operator":"DoesNotExist"}]}}}`,
	})
	for _, placement := range []membership.Placement{membership.PlaceBest, membership.PlaceByLimits} {
		preview, err := Plan(t.Context(), f, SetMode{Mode: membership.Active, Placement: placement}, fixedState(l))
		said := strings.Join(strings.Fields(preview.Report), " ")
		if err != nil || !strings.Contains(said, "its Plan system-upgrade/agents") || strings.Contains(said, "Suffrage would move h") {
			t.Errorf("%v; the preview with %s:\n%s", err, placement, preview.Report)
		}
	}
	if d := f.NewGatherer(nil).Decide(t.Context(), &l.Inputs); d.Key() != "refused upgrade-plan()" {
		t.Errorf("got %s", d)
	}
}
