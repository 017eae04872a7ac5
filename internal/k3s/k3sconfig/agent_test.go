package k3sconfig

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// K3s's agent gets what its server has here, wherever that stands, and nothing that only a
// server knows or is.
func TestAgentSettings(t *testing.T) {
	files := map[string]string{
		"/etc/rancher/k3s/config.yaml":           "tls-san: [k3s.lan]\ndisable: traefik\nkube-controller-arg: [a=b]\nsupervisor-port: 9345\nnode-label: [a=b, node-role.kubernetes.io/control-plane=true]\nselinux: yes\nserver: https://10.0.0.1:6443\n",
		"/etc/rancher/k3s/config.yaml.d/10.yaml": "node-label+: [c=d]\nnobody-knows: 1\n",
		"/etc/systemd/system/k3s.service.env":    "K3S_TOKEN=server\nK3S_NODE_NAME=h1\n",
	}
	program := []string{"k3s", "server", "--server", "https://10.0.0.9:6443", "--node-ip", "10.0.0.4", "--etcd-expose-metrics"}
	has := func(variable string) bool { return variable == "K3S_TOKEN" }
	agent := []string{"k3s", "agent"}
	read := func(want string) {
		t.Helper()
		got, err := unitWith(t, files, program...).AgentSettings(configDir, has, agent)
		if err != nil {
			t.Fatal(err)
		}
		_, text, _ := strings.Cut(string(got), "\n")
		if diff := cmp.Diff(want, text); diff != "" {
			t.Error(diff)
		}
	}
	const first = "node-ip:\n    - 10.0.0.4\nnode-label:\n    - a=b\n    - c=d\nnode-name:\n    - h1\nselinux:\n    - \"true\"\nserver:\n"
	read(first + "    - https://10.0.0.1:6443\n    - https://10.0.0.9:6443\n")
	files["/etc/rancher/k3s/config.yaml.d/"+joinDropIn] = "server: https://10.0.0.2:6443\n"
	read(first + "    - https://10.0.0.2:6443\n")
	agent = append(agent, "--node-ip", "10.0.0.4")
	read(strings.TrimPrefix(first, "node-ip:\n    - 10.0.0.4\n") + "    - https://10.0.0.2:6443\n")

	own, err := ServersOwn(unitWith(t, files).underRoot(configDir))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"disable", "kube-controller-arg", "nobody-knows", "supervisor-port", "tls-san"}, own); diff != "" {
		t.Error(diff)
	}
}

// A newer K3s has flags that 1.36 lacks. Its agent gets those that it knows, and would not start with the others.
func TestAgentKeepsANewerKey(t *testing.T) {
	const k3s = `#!/bin/sh
case "$1 $4" in
"agent --newer") echo "flag needs an argument: -newer" ;;
*) echo "flag provided but not defined: -${4#--}" ;;
esac
`
	u := unitWith(t, map[string]string{strings.TrimSuffix(configDir, ".d"): "newer: 1\nnewer-for-servers: 2\n", "/bin/k3s": k3s})
	for mode, want := range map[os.FileMode]bool{0o755: true, 0o777: false} {
		if err := os.Chmod(u.underRoot("/bin/k3s"), mode); err != nil {
			t.Fatal(err)
		}
		got, err := u.AgentSettings(configDir, func(string) bool { return false }, []string{"/bin/k3s", AgentRole})
		if err != nil || strings.Contains(string(got), "newer:") != want || strings.Contains(string(got), "for-servers") {
			t.Errorf("with a program of mode %v: %v\n%s", mode, err, got)
		}
	}
}
