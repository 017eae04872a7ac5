package fleet

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/fitness"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/kube"
)

func TestFormerServers(t *testing.T) {
	for _, tt := range []struct {
		why    string
		change func(*State)
		want   []string
	}{
		{"after the last swap", func(*State) {}, []string{"h3"}},
		{"more swaps follow", func(l *State) { l.Decision.Destination = &membership.Destination{} }, nil},
		{"the swap was undone", func(l *State) { l.Inputs.Operations[0].Outcome = membership.Undone }, nil},
		{"the owner keeps the host", func(l *State) { l.Inputs.Now = l.Inputs.Now.Add(formerServerTime) }, nil},
		{"the host is off", func(l *State) { l.Inputs.View.Hosts[0].Node.Ready.Status = "Unknown" }, nil},
		{"it votes again", func(l *State) { l.Inputs.View.Members[0].Host = "h3" }, nil},
	} {
		now := time.Now()
		l := State{Inputs: membership.Inputs{Now: now,
			Operations: []membership.Operation{{Out: "h3", In: "h4", Outcome: membership.Completed, Ended: now}},
			View: membership.View{Members: []membership.Member{{ID: "4", Host: "h4"}},
				Hosts: []membership.Host{{Name: "h3", Node: &membership.Node{Ready: &membership.Condition{Status: "True"}}}}}}}
		tt.change(&l)
		if hosts, _ := l.formerServers(); !slices.Equal(hosts, tt.want) {
			t.Errorf("%s: %q, want %q", tt.why, hosts, tt.want)
		}
	}
}

func TestFormerServerThatIsOffIsOnlyCordoned(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		pods := ""
		if r.URL.Query().Get("fieldSelector") == "spec.nodeName=h2" {
			pods = `{"metadata":{"namespace":"shop","name":"shell"},"spec":{"nodeName":"h2"}}`
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"items":[%s]}`, pods)
	}))
	defer api.Close()
	nodes, err := kube.New(&rest.Config{Host: api.URL, QPS: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	f := &Client{Settings: settings.Default(), Nodes: nodes}
	f.Settings.Flavour, f.Settings.Etcd.Timeout = membership.K3s, fitness.Duration(time.Minute)

	in := membership.Inputs{Now: time.Now(), View: membership.View{Members: []membership.Member{{ID: "5", Host: "h5"}}}}
	for name, ready := range map[string]string{"h1": "Unknown", "h2": "True", "h3": "True", "h4": ""} { // h4's Node is deleted
		h := membership.Host{Name: name}
		if ready != "" {
			h.Node = &membership.Node{Ready: &membership.Condition{Status: ready}}
		}
		in.View.Hosts = append(in.View.Hosts, h)
		in.Operations = append(in.Operations, membership.Operation{Out: name, Outcome: membership.Completed, Ended: in.Now})
	}
	former, err := f.FormerServers(t.Context(), State{Inputs: in})
	const want = "[kubectl cordon h2 h3 h1 kubectl drain h2 h3 --ignore-daemonsets --delete-emptydir-data --force --timeout=2m]"
	if got := fmt.Sprint(former.Commands()); err != nil || got != want {
		t.Errorf("%v\n got %s\nwant %s", err, got, want)
	}
}
