package systemd

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"suffrage/mesh-tests/part"
)

// h1 is a server that has lost its vote, so the agent's unit is ours. The server in its settings is gone. The test
// answers for h2, which Suffrage would write into the agent's cache on K3s's disk.
func TestAgentWithoutItsDiskAsksNoServer(t *testing.T) {
	part.In(part.HostsBoot)
	if ranBeside(t) {
		return
	}
	f := bootFleet(t, []string{"h1"}, nil)
	h := f.hosts["h1"]

	var requests atomic.Int64
	h2 := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		_, _ = w.Write([]byte("ca\n"))
	}))
	listener, err := net.Listen("tcp", mesh+"1:0")
	h.must(err)
	h2.Listener = listener
	h2.StartTLS()
	t.Cleanup(h2.Close)
	address, port, err := net.SplitHostPort(listener.Addr().String())
	h.must(err)

	const config = "/etc/rancher/k3s/config.yaml"
	h.installServerWithData("server: https://" + h.address + ":" + port + "\n")
	f.k3sInstalled()
	entry := h.run("suffrage", "identity", "init", "--host", "h2", "--address", address, "--dir", "/srv/h2")
	h.run("systemctl", "stop", "k3s", "suffrage-*")
	h.put("/etc/suffrage/roster.yaml", h.run("cat", "/etc/suffrage/roster.yaml")+entry)
	h.put("/var/lib/suffrage/fence.json", "{}")

	wantNoData := func(when string) {
		t.Helper()
		if files := h.run("find", k3sData, "-mindepth", "1"); files != "" {
			t.Errorf("%s, these are below the mount point:\n%s", when, files)
		}
	}
	runs := func() bool { return h.show("k3s-agent", "ActiveState") == "active" }

	h.run("sh", "-ec", "mv "+k3sData+" /srv/disk; mkdir "+k3sData+"; systemctl start --no-block k3s-agent")
	eventually(t, "the agent waits for its disk", func() bool { return countRestarts(h, "k3s-agent") >= 3 })
	wantNoData("without the disk")
	if n := requests.Load(); n > 0 {
		t.Errorf("without the disk, h2 got %d requests", n)
	}

	h.run("mount", "--bind", "/srv/disk", k3sData)
	eventually(t, "the agent starts", runs)
	h.run("systemctl", "restart", "k3s-agent") // the disk may have come in the middle of a try
	if cache := h.run("cat", k3sData+"/agent/etc/k3s-agent-load-balancer.json"); !strings.Contains(cache, listener.Addr().String()) {
		t.Errorf("with the disk, the agent's cache lacks h2: %s", cache)
	}

	// The owner moves K3s's data, and tells only K3s. The unit finds the marker there, but Suffrage's program does not.
	h.run("sh", "-ec", "systemctl stop k3s-agent; umount "+k3sData+"; echo 'data-dir: /srv/disk' >>"+config+"; systemctl start k3s-agent")
	if settings := h.run("cat", "/var/lib/suffrage/k3s-agent.yaml"); !strings.Contains(settings, "/srv/disk") {
		t.Errorf("the agent's settings lack the new data-dir:\n%s", settings)
	}
	wantNoData("after the move")
}

// installServerWithData installs needyK3s as a server that has a datastore. settings go into its config.yaml.
func (m *machine) installServerWithData(settings string) {
	m.t.Helper()
	m.put("/usr/local/bin/k3s", needyK3s)
	m.run("chmod", "0755", "/usr/local/bin/k3s")
	m.put("/etc/rancher/k3s/config.yaml", "node-ip: "+m.address+"\n"+settings)
	m.put(k3sData+"/server/db/etcd/member/wal/0.wal", "")
	m.must(m.installK3s("server", "K3S_TOKEN='secret'\n"))
}
