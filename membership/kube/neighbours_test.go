package kube_test

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/k3s/k3scarry"
	"suffrage/membership"
	"suffrage/membership/kube"
	"suffrage/mesh-tests/kubetest"
)

// The permissions of deploy/kubernetes are enough. Each line appears with its cause, and goes with its remedy.
func TestNeighbours(t *testing.T) {
	t.Parallel()
	const user = "system:serviceaccount:suffrage:suffrage"
	s := kubetest.New(t, user)
	forK3s(t, s)
	s.Create(t, nodes, `{"metadata":{"name":"h3"},"spec":{"taints":[{"key":"node.kubernetes.io/unschedulable","effect":"NoSchedule"}]},
		"status":{"addresses":[{"type":"ExternalIP","address":"198.51.100.3"}]}}`)
	s.Create(t, nodes, `{"metadata":{"name":"h4"}}`)
	s.Pod(t, "h3", "web", kubetest.ByReplicaSet, "")
	n, err := kube.New(s.Config(user))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	until(t, func() error {
		_, nodesErr := n.Look(patient(t))
		_, podsErr := n.ControlPlanePods(patient(t), "h3")
		return errors.Join(nodesErr, podsErr)
	})
	settings := map[string]string{"disable": "a"}
	for _, name := range strings.Fields("h3 H4.lan 192.0.2.3 198.51.100.3 127.0.0.1 localhost kubernetes.default.svc 192.0.2.10 fd00::a") {
		settings[k3scarry.SANPrefix+name] = "a"
	}
	v := membership.View{Hosts: []membership.Host{{Name: "h3", Address: "192.0.2.3", Facts: fitness.Facts{
		K3sCarry: &fitness.K3sCarry{Digests: settings},
		Settings: &fitness.SettingsFacts{Granted: map[string]string{"address.ip": "192.0.2.10/24,fd00::a/64"}},
	}}}}
	names := func(out, in string, want ...string) {
		t.Helper()
		lines := n.Neighbours(patient(t), v, []string{out}, []string{in})
		if len(lines) != len(want) {
			t.Fatalf("%s → %s: got %q, want %q", out, in, lines, want)
		}
		for i, line := range lines {
			if !strings.Contains(line, want[i]) {
				t.Errorf("%q lacks %q", line, want[i])
			}
		}
	}
	names("h3", "h4")

	const taint = `{"spec":{"taints":[{"key":"CriticalAddonsOnly","value":"true","effect":"NoExecute"}]}}`
	s.Patch(t, nodes+"/h3", taint)
	s.Pod(t, "h3", "kube-vip-h3", static, "")
	settings["tls-san=kubernetes.lan"], settings["tls-san=192.0.2.30"] = "a", "a"
	names("h3", "h4",
		"stay on h3: default/kube-vip. If servers need them, use a DaemonSet, or copy their manifests to h4",
		"stay on h3: CriticalAddonsOnly=true:NoExecute. If they are meant for servers, move them to h4",
		"tls-san has 192.0.2.30, kubernetes.lan. A load balancer or DNS record with fixed servers there loses h3.")
	names("h3", "", "tls-san")
	names("", "h4")

	s.Patch(t, nodes+"/h4", taint)
	s.Pod(t, "h4", "kube-vip-h4", static, "")
	names("h3", "h4", "tls-san")

	for name, args := range map[string]string{
		"by-flag":     `["agent","--server","https://192.0.2.9:6443","-s","https://H3.lan:6443"]`,
		"by-variable": `["--debug","agent","--node-name","server"]`,
		"elsewhere":   `["agent","--server","https://192.0.2.30:6443"]`,
		"a-server":    `["server"]`,
		"damaged":     `["agent`,
	} {
		s.Create(t, nodes, fmt.Sprintf(`{"metadata":{"name":%q,"annotations":{"k3s.io/node-args":%q,"k3s.io/node-env":%q}}}`,
			name, args, `{"K3S_URL":"https://198.51.100.3:6443"}`))
	}
	names("h3", "h4", "tls-san", "have no Suffrage, and join at h3: by-flag, by-variable. ")
	if node, err := n.State(patient(t), "by-variable"); err != nil || node.K3sCommand != "agent" {
		t.Errorf("got %+v and %v, want an agent", node, err)
	}
	v.Hosts = append(v.Hosts, membership.Host{Name: "by-flag"}, membership.Host{Name: "by-variable"})
	names("h3", "h4", "tls-san")
}

// A cluster without system-upgrade-controller needs no permission for its Plans. One with it says that the permission is missing.
func TestUpgradePlans(t *testing.T) {
	t.Parallel()
	const user, standby, older = "system:serviceaccount:suffrage:suffrage", "system:serviceaccount:suffrage:suffrage-standby", "older"
	s := kubetest.New(t, user, standby, older)
	forK3s(t, s)
	s.Create(t, nodes, `{"metadata":{"name":"h3","labels":{"kubernetes.io/hostname":"h3","node-role.kubernetes.io/etcd":"true"}}}`)
	want := func(as, plans string) {
		t.Helper()
		n, err := kube.New(s.Config(as))
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		until(t, func() error { return wrong(fmt.Sprintf("%+v", n.UpgradePlans(patient(t))), plans) })
	}
	want(user, "<nil>")
	want(older, "<nil>")

	s.Apply(t, cmp.Or(os.Getenv("PLAN_DEFINITION"), "testdata/plans.yaml"))
	want(older, "&{Drains:[] Error: Forbidden:true}")
	want(user, "<nil>")

	const plans = "/apis/upgrade.cattle.io/v1/namespaces/default/plans"
	s.Create(t, plans, `{"apiVersion":"upgrade.cattle.io/v1","kind":"Plan","metadata":{"name":"agents"},"spec":{"concurrency":1,
		"nodeSelector":{"matchExpressions":[{"key":"node-role.kubernetes.io/etcd","operator":"DoesNotExist"}]},
		"drain":{"force":true,"timeout":"1m"},"version":"v1.36.4+k3s1","upgrade":{"image":"rancher/k3s-upgrade"}}}`)
	for _, as := range []string{user, standby} {
		want(as, "&{Drains:[{Host:h3 Plan:default/agents}] Error: Forbidden:false}")
	}

	// The Plan has run on that Node, until it gets a new version.
	s.Patch(t, nodes+"/h3", `{"metadata":{"labels":{"plan.upgrade.cattle.io/agents":"first"}}}`)
	s.Patch(t, plans+"/agents/status", `{"status":{"latestHash":"first"}}`)
	want(user, "<nil>")
	s.Patch(t, plans+"/agents/status", `{"status":{"latestHash":"second"}}`)
	want(user, "&{Drains:[{Host:h3 Plan:default/agents}] Error: Forbidden:false}")

	s.Patch(t, plans+"/agents", `{"spec":{"drain":null}}`)
	want(user, "<nil>")
}
