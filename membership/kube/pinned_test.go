package kube

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/membership"
)

// fakeCluster is an API server with the Node h3, other Nodes, volumes, and one pod on h3. Its fields
// are JSON.
type fakeCluster struct {
	nodes, pod string
	// volumes is "forbidden" with the permissions of an older version.
	volumes string
	// budgets are disruption budgets. If there are any, evictions are refused.
	budgets string

	mu                sync.Mutex
	evicted, cordoned bool
	mark              string
}

func (c *fakeCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	items := ""
	switch resource := path.Base(r.URL.Path); {
	case resource == "eviction" && c.budgets != "":
		w.WriteHeader(http.StatusTooManyRequests)
	case r.URL.Path == "/apis/policy/v1/poddisruptionbudgets":
		items = c.budgets
	case resource == "eviction":
		c.evicted = true
	case resource == "pods" && !c.evicted:
		items = c.pod
	case resource == "persistentvolumes" && c.volumes == "forbidden":
		w.WriteHeader(http.StatusForbidden)
	case resource == "persistentvolumes":
		items = c.volumes
	case r.Method == http.MethodPatch:
		var patch cordonableNode
		body, _ := io.ReadAll(r.Body)
		_ = json.Unmarshal(body, &patch)
		c.cordoned, c.mark = patch.Spec.Unschedulable, patch.Annotations[Cordoned]
	case resource == "nodes":
		h3 := fmt.Sprintf(`{"metadata":{"name":"h3","labels":{"kubernetes.io/hostname":"h3","disk":"ssd"},"annotations":{%q:%q}},"spec":{"unschedulable":%t}}`,
			Cordoned, c.mark, c.cordoned)
		items = map[string]string{"": h3 + "," + c.nodes, "metadata.name=h3": h3}[r.URL.Query().Get("fieldSelector")]
	}
	fmt.Fprintf(w, `{"items":[%s]}`, items)
}

func (c *fakeCluster) connect(t *testing.T) *Nodes {
	t.Helper()
	api := httptest.NewServer(c)
	t.Cleanup(api.Close)
	nodes, err := New(&rest.Config{Host: api.URL, QPS: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nodes.Close)
	return nodes
}

func podWith(spec string) string {
	return `{"metadata":{"namespace":"shop","name":"db-0","uid":"1","ownerReferences":[{"kind":"StatefulSet","controller":true}]},"spec":{` + spec + `}}`
}

func nodeH4(more string) string {
	return `{"metadata":{"name":"h4","labels":{"kubernetes.io/hostname":"h4","cores":"4"}}` + more + `}`
}

func onlyOn(host string) string {
	return `{"nodeSelectorTerms":[{"matchExpressions":[{"key":"kubernetes.io/hostname","operator":"In","values":["` + host + `"]}]}]}`
}

func volumeWith(phase, spec string) string {
	return `{"spec":{"claimRef":{"namespace":"shop","name":"data"}` + spec + `},"status":{"phase":"` + phase + `"}}`
}

const mountsClaim = `"volumes":[{"name":"v","persistentVolumeClaim":{"claimName":"data"}}]`

func TestDrainLeavesPinnedPods(t *testing.T) {
	requires := func(selector string) string {
		return `"affinity":{"nodeAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":` + selector + `}}`
	}
	localPath := `,"nodeAffinity":{"required":` + onlyOn("h3") + `}`
	const invalid = `{"matchExpressions":[{"key":"cores","operator":"Gt","values":["many"]}]}`
	tolerates := func(fields string) string { return `"tolerations":[{` + fields + `}]` }
	tainted := func(key, effect string) string {
		return nodeH4(`,"spec":{"taints":[{"key":"` + key + `","value":"5","effect":"` + effect + `"}]}`)
	}
	for _, tt := range []struct {
		why, spec, nodes, volumes string
		stays                     bool
	}{
		{why: "it can run anywhere"},
		{why: "a local-path volume", spec: mountsClaim, volumes: volumeWith("Bound", localPath), stays: true},
		{why: "a volume on the network", spec: mountsClaim, volumes: volumeWith("Bound", "")},
		{why: "a volume that requires no host", spec: mountsClaim, volumes: volumeWith("Bound", `,"nodeAffinity":{}`)},
		{why: "a volume that the other host reaches", spec: mountsClaim,
			volumes: volumeWith("Bound", `,"nodeAffinity":{"required":`+onlyOn("h4")+`}`)},
		{why: "a released volume had the same claim", spec: mountsClaim, stays: true,
			volumes: volumeWith("Bound", localPath) + "," + volumeWith("Released", "")},
		{why: "older permissions, and a volume", spec: mountsClaim, volumes: "forbidden", stays: true},
		{why: "older permissions, and no volume", volumes: "forbidden"},
		{why: "a node selector for this host", spec: `"nodeSelector":{"disk":"ssd"}`, stays: true},
		{why: "a node selector for another host", spec: `"nodeSelector":{"cores":"4"}`},
		{why: "a pinned pod with an emptyDir does not block", spec: `"nodeSelector":{"disk":"ssd"},"volumes":[{"emptyDir":{}}]`, stays: true},
		{why: "an affinity for this host", spec: requires(onlyOn("h3")), stays: true},
		{why: "an affinity for another host", spec: requires(onlyOn("h4"))},
		{why: "an affinity for this host's name", stays: true,
			spec: requires(`{"nodeSelectorTerms":[{"matchFields":[{"key":"metadata.name","operator":"In","values":["h3"]}]}]}`)},
		{why: "the second term matches",
			spec: requires(`{"nodeSelectorTerms":[{},{"matchExpressions":[{"key":"cores","operator":"Gt","values":["2"]}]}]}`)},
		{why: "an empty term", spec: requires(`{"nodeSelectorTerms":[{}]}`), stays: true},
		{why: "an invalid term", spec: requires(`{"nodeSelectorTerms":[` + invalid + `]}`), stays: true},
		{why: "a term beside an invalid one matches",
			spec: requires(`{"nodeSelectorTerms":[` + invalid + `,{"matchExpressions":[{"key":"cores","operator":"Exists"}]}]}`)},
		{why: "the other host is cordoned", nodes: nodeH4(`,"spec":{"unschedulable":true}`), stays: true},
		{why: "the other host sleeps", nodes: nodeH4(`,"status":{"conditions":[{"type":"Ready","status":"Unknown"}]}`), stays: true},
		{why: "the other host has a taint", nodes: tainted("only", "NoSchedule"), stays: true},
		{why: "the pod tolerates it", nodes: tainted("only", "NoSchedule"), spec: tolerates(`"key":"only","value":"5"`)},
		{why: "it tolerates all", nodes: tainted("only", "NoExecute"), spec: tolerates(`"operator":"Exists"`)},
		{why: "it tolerates another effect", nodes: tainted("only", "NoExecute"), stays: true,
			spec: tolerates(`"operator":"Exists","effect":"NoSchedule"`)},
		{why: "it tolerates more than 4", nodes: tainted("only", "NoSchedule"), spec: tolerates(`"key":"only","operator":"Gt","value":"4"`)},
		{why: "it tolerates more than 5", nodes: tainted("only", "NoSchedule"), stays: true,
			spec: tolerates(`"key":"only","operator":"Gt","value":"5"`)},
		{why: "it compares with a word", nodes: tainted("only", "NoSchedule"), stays: true,
			spec: tolerates(`"key":"only","operator":"Lt","value":"many"`)},
		{why: "the taint not-ready lags behind", nodes: tainted("node.kubernetes.io/not-ready", "NoSchedule")},
		{why: "the taint is a preference", nodes: tainted("only", "PreferNoSchedule")},
	} {
		t.Run(tt.why, func(t *testing.T) {
			c := &fakeCluster{nodes: cmp.Or(tt.nodes, nodeH4("")), pod: podWith(tt.spec), volumes: tt.volumes}
			nodes := c.connect(t)
			if names, err := nodes.PinnedPods(t.Context(), "h3"); err != nil || (names == "shop/db-0 (no other host)") != tt.stays {
				t.Errorf("the plan names %q, %v", names, err)
			}
			var told []string
			err := Drainer{Nodes: nodes, HostStaysUp: true}.Drain(t.Context(), "h3", "down-1", func(s string) { told = append(told, s) })
			if c.evicted == tt.stays || !c.cordoned {
				t.Errorf("evicted %t, cordoned %t", c.evicted, c.cordoned)
			}
			if tt.stays && (err != nil || len(told) != 1 || !strings.HasSuffix(told[0], "shop/db-0 (no other host)")) {
				t.Errorf("%v, and it says %q", err, told)
			}
		})
	}
}

func TestMaintenanceEvictsPinnedPods(t *testing.T) {
	c := &fakeCluster{nodes: nodeH4(""), pod: podWith(`"nodeSelector":{"disk":"ssd"}`)}
	err := Drainer{Nodes: c.connect(t), Timeout: time.Minute}.Drain(t.Context(), "h3", "down-1", func(string) {})
	if err != nil || !c.evicted {
		t.Errorf("%v, evicted %t", err, c.evicted)
	}
}

// The cordon of a step down lasts for hours. A pinned pod that is replaced meanwhile could not start.
func TestStepDownKeepsNoCordonOverPinnedPods(t *testing.T) {
	for spec, cordoned := range map[string]bool{"": true, `"volumes":[{"emptyDir":{}}]`: true, `"nodeSelector":{"disk":"ssd"}`: false} {
		c := &fakeCluster{nodes: nodeH4(""), pod: podWith(spec)}
		d := Drainer{Nodes: c.connect(t), HostStaysUp: true, Timeout: time.Minute}
		if err := d.Drain(t.Context(), "h3", membership.CordonEtcdOnly, func(string) {}); err != nil || c.cordoned != cordoned {
			t.Errorf("pod {%s}: %v, cordoned %t", spec, err, c.cordoned)
		}
	}
}
