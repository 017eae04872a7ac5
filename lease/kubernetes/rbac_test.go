package kubernetes_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	rbac "k8s.io/api/rbac/v1"

	"suffrage/internal/base/apiserver"
	"suffrage/lease"
	"suffrage/lease/kubernetes"
	"suffrage/mesh-tests/kubetest"
)

const deployed = "../../deploy/kubernetes/"

func roles(namespace string) string {
	return "/apis/rbac.authorization.k8s.io/v1/namespaces/" + namespace + "/roles"
}

// deploy/kubernetes is enough for all that a store does, and with one verb less
// something of it is forbidden. No Lease is there before, so that it is made too.
func TestDeployedRules(t *testing.T) {
	t.Parallel()
	ns := apiserver.DefaultConfig().Namespace
	user := "system:serviceaccount:" + ns + ":suffrage"
	s := kubetest.New(t, user)
	s.Apply(t, deployed+"namespace.yaml")
	var role rbac.Role
	if err := json.Unmarshal(s.Apply(t, deployed+"rbac.yaml")[roles(ns)+"/suffrage"], &role); err != nil {
		t.Fatal(err)
	}
	if role.Name == "" || role.Namespace != ns {
		t.Fatalf("no Role in namespace %s", ns)
	}
	st := open(t, s, user, ns)
	settle(t, s, st, role, nil)

	verbs := 0
	for i, rule := range role.Rules {
		for _, verb := range rule.Verbs {
			verbs++
			less := role.DeepCopy()
			less.Rules[i].Verbs = slices.DeleteFunc(less.Rules[i].Verbs, func(v string) bool { return v == verb })
			if len(less.Rules[i].Verbs) == 0 {
				less.Rules = slices.Delete(less.Rules, i, i+1)
			}
			settle(t, s, st, *less, errForbidden)
		}
	}
	if verbs != 2 {
		t.Errorf("%d verbs in the rules, want patch and create", verbs)
	}
	settle(t, s, st, role, nil) // it was the verb each time

	// Nothing else: no other Lease, and in other namespaces only a list of that name.
	for _, other := range []string{
		leases(ns), leases(ns) + "/other", leases("kube-system") + "/" + lease.Name, "/api/v1/namespaces/" + ns + "/secrets", "/api/v1/pods",
	} {
		if code := s.As(t, user, other); code != 403 {
			t.Errorf("%s may read %s: %d", user, other, code)
		}
	}

	// The ClusterRole reads the Lease, also another program's in another namespace.
	s.Create(t, leases("kube-system"), `{"metadata":{"name":"fleet-regrade"},"spec":{"holderIdentity":"playbook"}}`)
	want := []kubernetes.Use{{Namespace: "kube-system", Elsewhere: true, Holder: "playbook"}}
	if uses, err := st.Uses(patient(t)); err != nil || !slices.Equal(uses, want) {
		t.Errorf("other programs use %v (%v), want %v", uses, err, want)
	}
	s.Delete(t, "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/suffrage")
	settle(t, s, st, role, errForbidden)

	// Released versions deployed the list in the Role. That still works, for this namespace alone.
	role.Rules[0].Verbs = append(role.Rules[0].Verbs, "list")
	settle(t, s, st, role, nil)
	s.Patch(t, path(ns), `{"spec":{"holderIdentity":"script","leaseDurationSeconds":null}}`)
	want = []kubernetes.Use{{Namespace: ns, Holder: "script"}}
	if uses, err := st.Uses(patient(t)); err != nil || !slices.Equal(uses, want) {
		t.Errorf("with the released rules, other programs use %v (%v), want %v", uses, err, want)
	}
}

var errForbidden = errors.New("forbidden")

// settle replaces the rules and waits until all that a store does ends as wanted:
// the API server learns of rules by a watch.
func settle(t *testing.T, s *kubetest.Server, st *kubernetes.Store, role rbac.Role, want error) {
	t.Helper()
	object, err := json.Marshal(role)
	if err != nil {
		t.Fatal(err)
	}
	s.Put(t, roles(role.Namespace)+"/"+role.Name, string(object))
	for until := time.Now().Add(kubetest.Patience); ; time.Sleep(100 * time.Millisecond) {
		s.Delete(t, path(role.Namespace))
		got := everything(patient(t), st)
		if want == nil && got == nil || want != nil && got != nil && strings.Contains(got.Error(), want.Error()) {
			return
		}
		if time.Now().After(until) {
			t.Fatalf("with the rules %v a store gave %v, want %v", role.Rules, got, want)
		}
	}
}

// everything is all that a store does.
func everything(ctx context.Context, st *kubernetes.Store) error {
	if err := lease.Create(ctx, st, timing().Duration); err != nil {
		return err
	}
	seen, err := st.Get(ctx)
	if err != nil {
		return err
	}
	if seen.Version == "" {
		return fmt.Errorf("what was created is not there")
	}
	seen.Record.Renewals++
	_, err = st.Put(ctx, seen.Record, seen.Version)
	return err
}

// With deploy/kubernetes the Lease's requests have the priority of leader elections.
func TestDeployedPriority(t *testing.T) {
	t.Parallel()
	ns := apiserver.DefaultConfig().Namespace
	user := "system:serviceaccount:" + ns + ":suffrage"
	s := kubetest.New(t, user)
	s.Apply(t, deployed+"namespace.yaml")
	s.Apply(t, deployed+"priority.yaml")
	var schema struct {
		Metadata struct{ UID string }
		Spec     struct {
			PriorityLevelConfiguration struct{ Name string }
		}
	}
	if err := json.Unmarshal(s.Get(t, "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/suffrage-lease"), &schema); err != nil {
		t.Fatal(err)
	}
	s.Get(t, "/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations/"+schema.Spec.PriorityLevelConfiguration.Name)
	for path, want := range map[string]bool{
		"/apis/coordination.k8s.io/v1/namespaces/" + ns + "/leases": true,
		"/api/v1/nodes": false,
	} {
		for until := time.Now().Add(kubetest.Patience); ; time.Sleep(100 * time.Millisecond) { // the server learns of it by a watch
			got := s.Schema(t, user, path)
			if got != "" && (got == schema.Metadata.UID) == want {
				break
			}
			if time.Now().After(until) {
				t.Errorf("%s is handled by schema %q, the deployed one is %s", path, got, schema.Metadata.UID)
				break
			}
		}
	}
}
