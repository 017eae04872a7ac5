package fleet

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// annotatedNodes is an API server whose Nodes are all annotated as eligible.
type annotatedNodes struct {
	mu     sync.Mutex
	names  []string
	policy int // the status of a request for the admission policy
}

func (a *annotatedNodes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	var items []string
	if strings.Contains(r.URL.Path, "admission") {
		w.WriteHeader(a.policy)
		items = []string{`{"spec":{"validationActions":["Deny"]}}`}
	} else {
		for _, name := range a.names {
			items = append(items, fmt.Sprintf(`{"metadata":{"name":%q,"annotations":{"suffrage.io/eligible":"true"}}}`, name))
		}
	}
	io.WriteString(w, `{"items":[`+strings.Join(items, ",")+`]}`) //nolint:errcheck // the client reports it
}

func TestOnlyProtectedAnnotationsMakeAHostEligible(t *testing.T) {
	cluster := &annotatedNodes{}
	api := httptest.NewServer(cluster)
	defer api.Close()
	nodes, err := kube.New(&rest.Config{Host: api.URL, QPS: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	f := &Client{Settings: settings.Default(), KV: etcdClient(t, membertest.New(t, membertest.Options{Size: 1})), Nodes: nodes}
	f.Settings.Flavour, f.Settings.Etcd.Timeout = membership.K3s, fitness.Duration(time.Minute)
	lead := func(_ context.Context, l etcd.Leadership) error {
		changeAnnotations(t, cluster, f, l)
		return nil
	}
	if err := etcd.Lead(t.Context(), f.KV, etcd.Candidate{Host: "h1", Instance: "a"}, time.Hour, lead); err != nil {
		t.Fatal(err)
	}
}

// changeAnnotations checks who is eligible after each change of the Nodes or of the policy.
func changeAnnotations(t *testing.T, cluster *annotatedNodes, f *Client, leader etcd.Leadership) {
	const missing, installed, unreadable = http.StatusForbidden, http.StatusOK, http.StatusBadRequest
	markByCommand := func() {
		if _, err := etcd.UpdateMark(t.Context(), f.KV, "h3", func(membership.Mark) (membership.Mark, error) {
			return membership.Mark{Eligible: &membership.Say{Value: true, By: "anna", At: time.Now()}}, nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct {
		why, annotated, eligible string
		policy                   int
		before                   func()
	}{
		{why: "from before the upgrade", annotated: "h1", policy: missing, eligible: "h1"},
		{why: "new, without the policy", annotated: "h1 h2 h3", policy: missing, eligible: "h1"},
		{why: "the policy vouches only for later ones", annotated: "h1 h2 h3 h4", policy: installed, eligible: "h1 h4"},
		{why: "the owner's command", annotated: "h1 h2 h3 h4", policy: installed, before: markByCommand, eligible: "h1 h3 h4"},
		{why: "the policy is deleted", annotated: "h2 h4", policy: missing, eligible: "h3 h4"},
		{why: "a removed one returns", annotated: "h1 h4", policy: missing, eligible: "h3 h4"},
		{why: "set again under the policy", annotated: "h2 h4", policy: installed, eligible: "h2 h3 h4"},
		{why: "known ones need no request", annotated: "h2 h4", policy: unreadable, eligible: "h2 h3 h4"},
		{why: "nobody knows of the policy", annotated: "h1 h2 h4", policy: unreadable, eligible: "unknown"},
		{why: "Suffrage's own etcd", policy: missing, before: func() { f.Settings.Flavour = "" }, eligible: "h3"},
		{why: "there all count", annotated: "h1", policy: missing, eligible: "h1 h3"},
	} {
		cluster.mu.Lock()
		cluster.names, cluster.policy = strings.Fields(step.annotated), step.policy
		cluster.mu.Unlock()
		if step.before != nil {
			step.before()
		}
		if lacks := f.LacksMarkPolicy(t.Context()); lacks != (step.policy == missing && f.Settings.Distro().Embedded) {
			t.Errorf("%s: the policy is missing: %t", step.why, lacks)
		}

		for _, l := range []*etcd.Leadership{nil, &leader, nil} { // a command agrees with the controller, before and after its round
			look, err := f.newStore(l).listMarks(t.Context())
			var eligible []string
			for _, host := range []string{"h1", "h2", "h3", "h4"} {
				if look.Marks[host].IsEligible() {
					eligible = append(eligible, host)
				} else if strings.Contains(step.annotated, host) && !look.States[host].UntrustedMark {
					t.Errorf("%s: nothing tells why %s is not eligible", step.why, host)
				}
			}
			if err != nil {
				eligible = []string{"unknown"}
			}
			if got := strings.Join(eligible, " "); got != step.eligible {
				t.Errorf("%s: eligible are %q, want %q: %v", step.why, got, step.eligible, err)
			}
		}
	}
}
