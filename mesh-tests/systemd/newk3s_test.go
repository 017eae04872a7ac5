package systemd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
)

const datastoreDropIn = "/etc/rancher/k3s/config.yaml.d/90-suffrage-datastore.yaml"

// TestNewK3s makes a fleet for a new K3s without an edited file. With K3S_BIN it then installs that K3s.
func TestNewK3s(t *testing.T) {
	part.In(part.HostsK3s, part.RealK3sInstall)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3", "h4")
	h1, h4 := f.hosts["h1"], f.hosts["h4"]
	h1.put("/var/lib/rancher/k3s/server/db/state.db", "")
	if _, err := h1.try("suffrage", "init", "--for-k3s"); err == nil || !strings.Contains(err.Error(), "has data already") {
		t.Fatalf("K3s has data: %v", err)
	}
	h1.run("rm", "-r", "/var/lib/rancher")
	initLines := func() []string {
		return says[struct{ Next []string }](h1, "suffrage", "init", "--voters", "3", "--for-k3s").Next
	}
	join := func(m *machine, line string) { t.Log(m.run(strings.Fields(line)[1:]...)) }
	lines := initLines() // the endpoints start before etcd
	join(f.hosts["h2"], lines[0])
	join(f.hosts["h3"], lines[1])
	join(h4, initLines()[0])
	for _, m := range f.hosts {
		m.run("systemctl", "is-active", "suffrage-endpoint.socket")
		m.run("sh", "-c", `cd /etc/suffrage && test -s datastore.key -a -s datastore.crt && grep -q "127.0.0.1:2379" suffrage.yaml `+datastoreDropIn)
		t.Log(m.run("suffrage", "config", "check"))
	}
	if program := os.Getenv(k3s.Variable); program != "" {
		h4.outside("install", program, filepath.Join(h4.dir, "root/usr/local/bin/k3s"))
		h4.put(k3sConfig, "node-ip: "+h4.address+"\n"+k3s.Bare)
		h4.must(h4.installK3s("server", "K3S_TOKEN='secret'\n"))
		h4.run("k3s", "kubectl", "create", "configmap", "first")
		h4.run("test", "!", "-e", "/var/lib/rancher/k3s/server/db/state.db")
		if _, err := h4.try("suffrage", "leave"); err == nil || !strings.Contains(err.Error(), "keeps its data in the fleet's etcd") {
			t.Fatalf("K3s loses its datastore: %v", err)
		}
		h4.run("systemctl", "disable", "--now", "k3s")
		h4.run("rm", "-r", "/var/lib/rancher")
	}
	t.Log(h4.run("suffrage", "leave"))
	if left := h4.run("find", "/etc/suffrage", "/etc/rancher", "/etc/systemd", "-name", "*datastore*", "-o", "-name", "suffrage*.*"); left != "" {
		t.Errorf("left on h4:\n%s", left)
	}
}
