package kube

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
)

// planWithPods returns what a plan says of h3. The Nodes h3 to h5 have 4 GiB and room for three pods each, and h3 and h4
// share a zone. specs has the specs of each Node's pods, or "forbidden".
func planWithPods(t *testing.T, specs map[string][]string) string {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		var items []string
		if path.Base(r.URL.Path) == "nodes" {
			for _, node := range [][2]string{{"h3", "a"}, {"h4", "a"}, {"h5", "b"}} {
				items = append(items, fmt.Sprintf(`{"metadata":{"name":%q,"labels":{"host":%[1]q,"zone":%q}},
					"status":{"allocatable":{"memory":"4Gi","pods":"3"}}}`, node[0], node[1]))
			}
		}
		host, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Query().Get("fieldSelector"), "spec.nodeName="), ",")
		for i, spec := range specs[host] {
			if spec == "forbidden" {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			items = append(items, fmt.Sprintf(`{"metadata":{"namespace":"shop","name":"%s-%d","labels":{"app":"web"},
				"ownerReferences":[{"controller":true}]},"spec":{%s}}`, host, i, spec))
		}
		if _, err := io.WriteString(w, `{"items":[`+strings.Join(items, ",")+`]}`); err != nil {
			t.Error(err)
		}
	}))
	defer api.Close()
	nodes, err := New(&rest.Config{Host: api.URL, QPS: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	names, err := nodes.PinnedPods(t.Context(), "h3")
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func TestPodsStayWithoutRoomElsewhere(t *testing.T) {
	const web = `"labelSelector":{"matchLabels":{"app":"web"}}`
	needs := func(requests string) string { return `"containers":[{"resources":{"requests":{` + requests + `}}}]` }
	port := func(more string) string { return `"containers":[{"ports":[{"hostPort":53` + more + `}]}]` }
	rule := func(kind, label string) string {
		return `"affinity":{"` + kind + `":{"requiredDuringSchedulingIgnoredDuringExecution":[{"topologyKey":"` + label + `",` + web + `}]}}`
	}
	spread := func(label, more string) string {
		return `"topologySpreadConstraints":[{"maxSkew":1,"whenUnsatisfiable":"DoNotSchedule","topologyKey":"` + label + `",` + web + more + `}]`
	}
	small, large, apart := needs(`"memory":"1Gi"`), needs(`"memory":"3Gi"`), rule("podAntiAffinity", "host")
	type pods = []string
	for _, tt := range []struct {
		why        string
		h3, h4, h5 pods
		stay       string
	}{
		{why: "it fits exactly", h3: pods{large}, h4: pods{small}, h5: pods{large}},
		{why: "it is larger than each Node", h3: pods{needs(`"memory":"6Gi"`)}, stay: "shop/h3-0"},
		{why: "other pods have the memory", h3: pods{large}, h4: pods{large}, h5: pods{large}, stay: "shop/h3-0"},
		{why: "each fits, but not all", h3: pods{large, large, large}, stay: "shop/h3-2"},
		{why: "the large pod is placed first", h3: pods{small, large}, h4: pods{small}, h5: pods{large}},
		{why: "no other Node has the device", h3: pods{needs(`"example.com/gpu":"1"`)}, stay: "shop/h3-0"},
		{why: "too many pods", h3: pods{""}, h4: pods{"", "", ""}, h5: pods{"", "", ""}, stay: "shop/h3-0"},
		{why: "the other pods cannot be read", h3: pods{""}, h4: pods{"forbidden"}, h5: pods{"forbidden"}, stay: "shop/h3-0"},
		{why: "its port is taken", h3: pods{port("")}, h4: pods{port("")}, h5: pods{port(`,"hostIP":"10.0.0.5"`)}, stay: "shop/h3-0"},
		{why: "another protocol", h3: pods{port("")}, h4: pods{port("")}, h5: pods{port(`,"protocol":"UDP"`)}},
		{why: "it avoids the others", h3: pods{apart}, h4: pods{""}, h5: pods{""}, stay: "shop/h3-0"},
		{why: "the others avoid it", h3: pods{""}, h4: pods{apart}, h5: pods{apart}, stay: "shop/h3-0"},
		{why: "a Node without a replica", h3: pods{apart}, h4: pods{apart}},
		{why: "its partner is elsewhere", h3: pods{rule("podAffinity", "host")}, h5: pods{""}},
		{why: "it has no partner elsewhere", h3: pods{rule("podAffinity", "host")}, stay: "shop/h3-0"},
		{why: "the drained host counts for the spread", h3: pods{spread("host", "")}, h4: pods{""}, h5: pods{""}, stay: "shop/h3-0"},
		{why: "the spread honours the cordon", h3: pods{spread("host", `,"nodeTaintsPolicy":"Honor"`)}, h4: pods{""}, h5: pods{""}},
		{why: "its zone has another Node", h3: pods{spread("zone", "")}, h5: pods{""}},
	} {
		names := planWithPods(t, map[string][]string{"h3": tt.h3, "h4": tt.h4, "h5": tt.h5})
		if got := strings.TrimSuffix(names, " (no other host)"); got != tt.stay {
			t.Errorf("%s: the plan names %q, want %q", tt.why, names, tt.stay)
		}
	}
}

func TestRequestsOfAPod(t *testing.T) {
	cpu := func(n string) string { return `"resources":{"requests":{"cpu":"` + n + `"}}` }
	sidecar := `{"restartPolicy":"Always",` + cpu("2") + `}`
	for spec, want := range map[string]int64{
		`"containers":[{` + cpu("1") + `},{` + cpu("500m") + `}]`:                   1500,
		`"containers":[{` + cpu("1") + `}],"initContainers":[{` + cpu("4") + `}]`:   4000,
		`"containers":[{` + cpu("1") + `}],"initContainers":[` + sidecar + `]`:      3000,
		`"initContainers":[` + sidecar + `,{` + cpu("4") + `}]`:                     6000,
		`"containers":[{` + cpu("1") + `}],` + cpu("3") + `,"overhead":{"cpu":"1"}`: 4000,
	} {
		var p core.Pod
		if err := json.Unmarshal([]byte(podWith(spec)), &p); err != nil {
			t.Fatal(err)
		}
		if got := requestsOf(p); !maps.Equal(got, amounts{core.ResourceCPU: want}) {
			t.Errorf("%s: %v, want %d", spec, got, want)
		}
	}
}
