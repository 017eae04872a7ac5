package systemd

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
)

const readdressLine = "sudo suffrage cluster readdress"

// setNodeIP corrects the owner's node-ip, if there is one.
func (m *machine) setNodeIP(to string) {
	m.t.Helper()
	m.run("sed", "-i", "s/^node-ip: .*/node-ip: "+to+"/", "/etc/rancher/k3s/config.yaml")
}

// hasInternalIP looks into a Node as etcd stores it.
func hasInternalIP(node []byte, address string) bool {
	return strings.Contains(string(node), fmt.Sprintf("InternalIP\x12%c%s", len(address), address))
}

// TestK3sReaddress moves a serving server, then the only one with an API server, and then all hosts at once.
// The cluster and its data stay.
func TestK3sReaddress(t *testing.T) {
	part.In(part.HostsK3s, part.RealK3sHosts)
	if ranBeside(t) {
		return
	}
	names := []string{"h1", "h2", "h3", "h4"}
	if os.Getenv(k3s.Variable) != "" { // K3s's agent needs containerd
		names = names[:3]
	}
	f := bootK3s(t, names...)
	h1, h2, h3, h4 := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"], f.hosts["h4"]
	h2.put("/etc/rancher/k3s/config.yaml.d/bare.yaml", "disable-agent: true\n") // a maintenance would wait for a kubelet
	for _, m := range []*machine{h1, h2, h3} {                                  // without a quorum, K3s may stop only when systemd kills it
		m.put("/etc/systemd/system/k3s.service.d/stop.conf", "[Service]\nTimeoutStopSec=10\n")
		m.run("systemctl", "daemon-reload")
	}
	h1.enter("sudo suffrage init")
	for _, name := range names[1:] {
		f.hosts[name].enter(joinLines.FindString(h1.enter("sudo suffrage host invite")))
	}
	h1.waitHealthy(3)
	if h4 != nil { // K3s writes this file on every server, and the stand-in only beside an API server
		const admin = "/var/lib/rancher/k3s/server/cred/admin.kubeconfig"
		h2.put(admin, h1.run("cat", admin))
		h3.put(admin, h1.run("cat", admin))
	}
	acknowledged, stop := numberedWrites(t, h3.etcdClient(k3sTLS...))
	cluster := hasWrites(t, h3.etcdClient(k3sTLS...), 1)
	checkFleet := func() {
		t.Helper()
		if status := h1.waitHealthy(3); strings.Contains(status, "cluster readdress") || strings.Contains(status, "host up") {
			t.Fatalf("after the move: %s", status)
		}
		for _, m := range []*machine{h1, h2, h3} {
			if now := hasWrites(t, m.etcdClient(k3sTLS...), acknowledged.Load()); now != cluster {
				t.Fatalf("%s is in cluster %x, and was in %x", m.name, now, cluster)
			}
			node, err := m.etcdClient(k3sTLS...).Get(t.Context(), "/registry/minions/"+m.name)
			if m.must(err); len(node.Kvs) > 0 && !hasInternalIP(node.Kvs[0].Value, m.address) {
				t.Fatalf("the Node of %s does not have the address %s: %q", m.name, m.address, node.Kvs[0].Value)
			}
			eventually(t, "K3s accepts its member on "+m.name, func() bool {
				_, err := m.try("journalctl", "-q", "_SYSTEMD_INVOCATION_ID="+m.show("k3s", "InvocationID"),
					"-g", "Connection to etcd is ready|etcd data store connection OK")
				return err == nil
			})
		}
	}

	t.Log("h2 serves, and gets a second address")
	h2.outside("ip", "-n", name(h2.name), "addr", "add", mesh+"102/24", "dev", "eth0")
	process := h2.show("k3s", "MainPID")
	h2.refuses(readdressLine+" --address "+mesh+"102", "node-ip: "+mesh+"102 in /etc/rancher/k3s/config.yaml")
	h2.setNodeIP(mesh + "102")
	h2.refuses(readdressLine, "still connects from "+h2.address)
	h2.outside("ip", "-n", name(h2.name), "route", "replace", mesh+"0/24", "dev", "eth0", "proto", "kernel", "src", mesh+"102")
	eventually(t, "the fleet can do without h2", func() bool {
		out, err := h2.try("suffrage", "cluster", "readdress", "--dry-run")
		t.Log(out, err)
		return strings.Contains(out, "stop k3s.service")
	})
	if h2.show("k3s", "MainPID") != process {
		t.Fatal("a refusal or a dry run has stopped K3s")
	}
	h2.run("bash", "-c", `exec 3< <(exec suffrage cluster readdress 2>&1); sed '/^2\//q' <&3 >&2; kill -KILL $!`)
	eventually(t, "status names the interrupted command", func() bool {
		out, _ := h2.typing("/", "sudo suffrage status 2>&1")
		return strings.Contains(out, "readdress is not complete")
	})
	h2.enter(readdressLine)
	hint(t, h1.run("suffrage", "history"), "host down h2")
	h2.outside("ip", "-n", name(h2.name), "addr", "del", mesh+"102/24", "dev", "eth0")
	h2.readdress(mesh + "102")
	checkFleet()

	t.Log("h1 loses its address, and with it the fleet loses its Lease and its CA")
	h1.readdress(mesh + "101")
	h1.setNodeIP(h1.address)
	before := acknowledged.Load()
	eventually(t, "h2 and h3 go on", func() bool { return acknowledged.Load() > before+3 })
	h1.enter(readdressLine)
	checkFleet()
	stop()

	t.Log("all hosts lose their addresses, and h3 has no node-ip")
	h3.run("sed", "-i", "/^node-ip/d", "/etc/rancher/k3s/config.yaml")
	for name, m := range f.hosts {
		m.readdress(mesh + "20" + name[1:])
		m.setNodeIP(m.address)
	}
	line := h1.confirmed(readdressLine)
	var all sync.WaitGroup
	defer all.Wait()
	begin := func(m *machine, line string) {
		all.Go(func() {
			out, err := m.typing("/", "exec 2>&1; "+line)
			if t.Log(out); err != nil {
				t.Error(err)
			}
		})
	}
	begin(h1, line)
	eventually(t, "the CA is at its new address", func() bool {
		out, _ := h1.try("journalctl", "-q", "-u", authorityUnit, "-g", "the authority is ready.*"+h1.address)
		return out != ""
	})
	for _, name := range names[1:] {
		begin(f.hosts[name], line+" --authority "+h1.address)
	}
	all.Wait()
	checkFleet()
	if h4 == nil {
		return
	}
	client := h1.etcdClient(k3sTLS...)
	eventually(t, "K3s's agent reports its new address", func() bool {
		node, err := client.Get(t.Context(), "/registry/minions/h4")
		return err == nil && len(node.Kvs) == 1 && hasInternalIP(node.Kvs[0].Value, h4.address)
	})
}
