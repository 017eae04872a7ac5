package apiserver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
)

// What a server answers is told apart from one that does not, or cannot, by the
// client's own errors.
func TestAway(t *testing.T) {
	code := http.StatusOK
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		fmt.Fprintf(w, `{"kind":"Status","apiVersion":"v1","status":"Failure","code":%d}`, code)
	}))
	core := schema.GroupVersion{Version: "v1"}
	scheme := runtime.NewScheme()
	meta.AddToGroupVersion(scheme, core)
	c, err := New(&rest.Config{Host: server.URL}, core, scheme)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ask := func(ctx context.Context) error {
		if err := c.Verb("GET").Resource("nodes").Do(ctx).Error(); err != nil {
			return errors.Join(errors.New("etcd answers"), fmt.Errorf("marks: %w", c.Failed("read Nodes", err, "")))
		}
		return nil
	}
	for _, tc := range []struct {
		code int
		away bool
	}{
		{http.StatusOK, false}, {http.StatusUnauthorized, false}, {http.StatusForbidden, false}, {http.StatusTooManyRequests, false},
		{http.StatusInternalServerError, true}, {http.StatusServiceUnavailable, true}, {http.StatusGatewayTimeout, true},
	} {
		code = tc.code
		err := ask(t.Context())
		if Away(err) != tc.away {
			t.Errorf("%d is away %t: %v", tc.code, !tc.away, err)
		}
		if want := tc.away || tc.code == http.StatusUnauthorized; Unusable(err) != want {
			t.Errorf("%d is unusable %t: %v", tc.code, !want, err)
		}
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := ask(ended); err == nil || Away(err) {
		t.Errorf("the caller has ended: %v", err)
	}
	server.Close()
	if err := ask(t.Context()); !Away(err) {
		t.Errorf("nobody listens: %v", err)
	}
	if Away(nil) || Away(context.DeadlineExceeded) {
		t.Error("what no API server was asked is away")
	}
}

// An older admission policy forbids as rules do.
func TestFailedHelps(t *testing.T) {
	c := &Client{host: "https://10.0.0.1:6443"}
	denied := func(why string) error {
		return &apierrors.StatusError{ErrStatus: meta.Status{Reason: meta.StatusReasonInvalid, Code: http.StatusUnprocessableEntity, Message: why}}
	}
	if err := c.Failed("cordon h2", denied(`nodes "h2" is forbidden: ValidatingAdmissionPolicy 'suffrage-nodes' with binding 'suffrage-nodes' denied request`), ""); !strings.Contains(err.Error(), "kubectl apply") {
		t.Error(err)
	}
	if err := c.Failed("cordon h2", denied("metadata.name: too long"), ""); strings.Contains(err.Error(), "kubectl apply") {
		t.Error(err)
	}
}

func TestErrorsHaveTheServersReason(t *testing.T) {
	const reason = "a webhook says no"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, `{"kind":"Status","apiVersion":"v1","status":"Failure","code":403,"message":%q}`, reason)
	}))
	defer server.Close()
	ctx, cfg := t.Context(), &rest.Config{Host: server.URL}
	c, err := raw(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s := session{Client: c, namespace: "suffrage"}
	objects := []map[string]any{{"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]any{"name": "suffrage"}}}
	errorOf := func(_ any, err error) error { return err }
	for call, err := range map[string]error{
		"Apply":   Apply(ctx, cfg, objects),
		"Delete":  Delete(ctx, cfg, objects),
		"Version": errorOf(Version(ctx, cfg)),
		"NodeIP":  errorOf(NodeIP(ctx, cfg, "h1")),
		"create":  s.create(ctx, "secrets", "Secret", "host-a"),
		"servers": errorOf(s.servers(ctx)),
	} {
		if err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: %v", call, err)
		}
	}
}
