package apiserver_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"suffrage/deploy"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/mesh-tests/kubetest"
)

func TestMain(m *testing.M) {
	membertest.Main()
	os.Exit(m.Run())
}

// call makes a request with a kubeconfig. A patch changes nothing.
func call(t *testing.T, kubeconfig []byte, verb, path string) error {
	t.Helper()
	file := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(file, kubeconfig, 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := apiserver.Config{Kubeconfig: file}.Server()
	if err != nil {
		t.Fatal(err)
	}
	c, err := apiserver.New(cfg, schema.GroupVersion{Version: "v1"}, runtime.NewScheme())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, err = c.Verb(verb).AbsPath(path).SetHeader("Content-Type", "application/merge-patch+json").Body([]byte("{}")).DoRaw(t.Context())
	return err
}

// TestIssuer makes the rules as an administrator, and from then on tokens without one.
func TestIssuer(t *testing.T) {
	s := kubetest.New(t)
	ctx, admin := t.Context(), s.Config(kubetest.Admin)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	rules, err := deploy.K3s()
	must(err)
	for range 2 {
		must(apiserver.Apply(ctx, admin, rules))
	}
	s.Create(t, "/api/v1/nodes", `{"metadata":{"name":"h1","labels":{"node-role.kubernetes.io/etcd":"true"}}}`)
	s.Create(t, "/api/v1/nodes", `{"metadata":{"name":"h4"}}`)
	i := apiserver.Issuer{File: filepath.Join(t.TempDir(), "kubeconfig"), Namespace: "suffrage"}
	must(i.Begin(ctx, admin, admin.Host, time.Hour))
	polltest.Every(t, 100*time.Millisecond, kubetest.Patience, "the rules count", func() error {
		_, _, loadErr := i.Load(ctx)
		_, err := i.Voters(ctx)
		return errors.Join(loadErr, err)
	})
	issue := func(id, host string) []byte {
		t.Helper()
		text, err := i.Issue(ctx, id, host, true, time.Hour)
		must(err)
		return text
	}
	ends := func(what string, kubeconfig []byte) {
		t.Helper()
		polltest.Until(t, kubetest.Patience, what+" ends", func() bool {
			return apierrors.IsUnauthorized(call(t, kubeconfig, "GET", "/api/v1/nodes"))
		})
	}
	server, standby := issue("a", "h1"), issue("b", "h4")
	own, err := os.ReadFile(i.File)
	must(err)
	if !strings.Contains(string(server), "tls-server-name: kubernetes.default.svc") {
		t.Errorf("the hosts' kubeconfig: %s", server)
	}
	const space = "/api/v1/namespaces/suffrage"
	for _, c := range []struct {
		who        string
		kubeconfig []byte
		verb, path string
		may        bool
	}{
		{"a server", server, "PATCH", "/api/v1/nodes/h1", true},
		{"a server", server, "PUT", space + "/configmaps/suffrage-authority", false},
		{"a standby", standby, "GET", "/api/v1/nodes", true},
		{"a standby", standby, "PATCH", "/api/v1/nodes/h1", false},
		{"a standby", standby, "GET", "/api/v1/pods", false},
		{"a standby", standby, "POST", space + "/pods/p/eviction", false},
		{"a standby", standby, "PATCH", "/apis/coordination.k8s.io/v1/namespaces/suffrage/leases/fleet-regrade", false},
		{"the CA", own, "GET", space + "/secrets/host-a", false},
		{"the CA", own, "DELETE", "/api/v1/namespaces/default/secrets/s", false},
		{"the CA", own, "POST", space + "/serviceaccounts/default/token", false},
	} {
		if err := call(t, c.kubeconfig, c.verb, c.path); c.may && err != nil || !c.may && !apierrors.IsForbidden(err) {
			t.Errorf("%s: %s %s: %v", c.who, c.verb, c.path, err)
		}
	}

	for n, want := range []bool{true, false} {
		if swapped, err := i.Swap(ctx, "", fmt.Append(nil, n)); err != nil || swapped != want {
			t.Errorf("first list, try %d: %t, %v", n, swapped, err)
		}
	}
	_, version, err := i.Load(ctx)
	must(err)
	for n, want := range []bool{true, false} {
		if swapped, err := i.Swap(ctx, version, fmt.Append(nil, "next ", n)); err != nil || swapped != want {
			t.Errorf("next list, try %d: %t, %v", n, swapped, err)
		}
	}

	promoted, err := apiserver.IssueAsAdmin(ctx, admin, "suffrage", "b", time.Hour)
	must(errors.Join(err, call(t, promoted, "PATCH", "/api/v1/nodes/h1"), i.Revoke(ctx, "b")))
	ends("a removed standby's token", standby)
	ends("the token that it made itself", promoted)
	must(call(t, server, "GET", "/api/v1/nodes"))

	must(i.RevokeAll(ctx, time.Hour))
	ends("a server's old token", server)
	ends("a copy of the CA's token", own)
	must(errors.Join(i.Refresh(ctx, time.Hour), call(t, issue("a", "h1"), "PATCH", "/api/v1/nodes/h1")))

	for range 2 {
		must(apiserver.Delete(ctx, admin, rules))
	}
	if code := s.As(t, kubetest.Admin, "/apis/rbac.authorization.k8s.io/v1/clusterroles/suffrage"); code != 404 {
		t.Errorf("deleted, its ClusterRole answers %d", code)
	}
	// This cluster has no controller that would finish the deletion of the namespace.
	polltest.Until(t, kubetest.Patience, "a new fleet is told to wait for the namespace", func() bool {
		err := apiserver.Apply(ctx, admin, rules)
		return err != nil && strings.Contains(err.Error(), "is being terminated: wait until 'kubectl get namespaces'")
	})
}

// TestTokenDue: the token's own expiry counts, since an API server may grant less than a year.
func TestTokenDue(t *testing.T) {
	body := `{"sub":"system:serviceaccount:suffrage:suffrage-standby","iat":1000,"exp":4600,"kubernetes.io":{"secret":{"name":"host-a"}}}`
	c := apiserver.ClaimsOf("head." + base64.RawURLEncoding.EncodeToString([]byte(body)) + ".signature")
	if c.Account != apiserver.StandbyAccount || !c.Bound || c.Due(time.Unix(3400, 0)) || !c.Due(time.Unix(3401, 0)) {
		t.Errorf("%+v", c)
	}
	for _, other := range []string{"", "a.b.c", "a.e30.c"} {
		if c := apiserver.ClaimsOf(other); c.Due(time.Now()) {
			t.Errorf("%q is due: %+v", other, c)
		}
	}
}
