package kube

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/membership/control"
)

// A pod that the kubelet cannot end blocks maintenance, and no operation.
func TestDrainPassesStuckPods(t *testing.T) {
	for _, tt := range []struct {
		why       string
		drainer   Drainer
		graceEnds time.Duration
		want      string
	}{
		{"long after the grace period", Drainer{HostStaysUp: true}, -time.Hour, ""},
		{"a job that the drain waits for", Drainer{HostStaysUp: true, WaitFor: "app=ci"}, -time.Hour, ""},
		{"within the grace period", Drainer{HostStaysUp: true}, time.Hour, "1 pod still ending: shop/db-0"},
		{"maintenance", Drainer{}, -time.Hour, "1 pod still ending: shop/db-0"},
	} {
		t.Run(tt.why, func(t *testing.T) {
			api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				node := `{"metadata":{"name":"h3"},"spec":{"unschedulable":true}}`
				switch r.Method + " " + r.URL.Path {
				case "GET /api/v1/pods":
					fmt.Fprintf(w, `{"items":[{"metadata":{"namespace":"shop","name":"db-0","uid":"1","deletionTimestamp":%q}}]}`, time.Now().Add(tt.graceEnds).Format(time.RFC3339))
				case "GET /api/v1/nodes":
					fmt.Fprintf(w, `{"items":[%s]}`, node)
				default:
					t.Errorf("it calls %s %s", r.Method, r.URL)
				}
			}))
			defer api.Close()
			nodes, err := New(&rest.Config{Host: api.URL})
			if err != nil {
				t.Fatal(err)
			}
			defer nodes.Close()
			tt.drainer.Nodes = nodes
			var waited string
			err = tt.drainer.Drain(t.Context(), "h3", "down-1", func(line string) {
				if what, waits := strings.CutPrefix(line, control.WaitingLine("")); waits {
					waited = what
				}
			})
			if (err == nil) != tt.drainer.HostStaysUp || waited != tt.want {
				t.Errorf("%v after a wait for %q, want %q", err, waited, tt.want)
			}
		})
	}
}
