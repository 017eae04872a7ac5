package systemd

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/mesh-tests/part"
)

// k3sProgram stands in for K3s. As K3s does, its agent reads the file that K3S_CONFIG_FILE
// names and ends where that has a setting that only a server knows; its server has no such
// trouble. Each start says what it would run with.
const k3sProgram = `#!/bin/sh
[ "$1" != --version ] || { echo 'k3s version v1.34.9+k3s1 (abc)'; exit; }
role=$1; shift
file=${K3S_CONFIG_FILE:-/etc/rancher/k3s/config.yaml}
if [ $role = agent ] && grep -E '^(cluster-cidr|disable|tls-san|etcd-s3-secret-key|cluster-init):' $file; then echo "not defined"; exit 1; fi
mkdir -p /var/lib/rancher/k3s/agent; touch /var/lib/rancher/k3s/agent/server-ca.crt
{ echo "args $*"; echo "token $K3S_TOKEN"; cat $file; } > /run/k3s.$role
systemd-notify --ready; exec sleep infinity
`

// installK3s does on the host what K3s's installer does each time it runs, also for an
// upgrade: the unit and its environment go and come anew, of the variables and arguments that
// it is given now. It reports whether K3s came up.
func (m *machine) installK3s(role, environment string, args ...string) error {
	m.t.Helper()
	_, err := m.try("systemctl", "restart", m.enableK3s(role, environment, args...))
	return err
}

// enableK3s is installK3s without the start.
func (m *machine) enableK3s(role, environment string, args ...string) (unit string) {
	m.t.Helper()
	unit = map[string]string{"server": "k3s", "agent": "k3s-agent"}[role] + ".service"
	const dir = "/etc/systemd/system/"
	_, _ = m.try("systemctl", "disable", "-q", unit) // at first there is none
	m.run("rm", "-f", dir+unit, dir+unit+".env")
	m.run("mkdir", "-p", "/var/lib/kubelet") // as K3s's first start does
	m.put(dir+unit+".env", environment)
	m.run("chmod", "0600", dir+unit+".env")
	m.put(dir+unit, fmt.Sprintf(`[Unit]
After=network-online.target

[Install]
WantedBy=multi-user.target

[Service]
Type=notify
NotifyAccess=all
EnvironmentFile=-/etc/default/%%N
EnvironmentFile=-/etc/sysconfig/%%N
EnvironmentFile=-%s%s.env
KillMode=process
Delegate=yes
TimeoutStartSec=0
Restart=always
RestartSec=1s
ExecStart=/usr/local/bin/k3s \
	%s
`, dir, unit, strings.Join(append([]string{role}, args...), " \\\n\t")))
	m.run("systemctl", "enable", "-q", dir+unit)
	m.run("systemctl", "daemon-reload")
	return unit
}

// TestK3sUpgrade has K3s's installer run again between a swap that takes a host's vote and
// one that gives it back. The owner's settings are where people have them, and stay there.
func TestK3sUpgrade(t *testing.T) {
	part.In(part.HostsUnits)
	if ranBeside(t) {
		return
	}
	f := bootFleet(t, []string{"h1"}, nil)
	h := f.hosts["h1"]
	const config, datastore, other = "/etc/rancher/k3s/config.yaml", "/var/lib/rancher/k3s/server/db/etcd", "https://" + absentServer + ":6443"
	owners := "node-ip: " + h.address + "\ncluster-cidr: 10.9.0.0/16\ndisable: [traefik]\ntls-san: [k3s.lan]\netcd-s3-secret-key: hidden\nnode-label: [room=attic]\n"
	h.put("/usr/local/bin/k3s", k3sProgram)
	h.run("chmod", "0755", "/usr/local/bin/k3s")
	h.put(config, owners)
	inUnit := "https://" + h.address + ":7400" // --server has to answer, so Suffrage's agent stands in for it
	install := func(role string) error {
		if role == "agent" {
			return h.installK3s(role, "K3S_TOKEN='secret'\nK3S_URL='"+other+"'\n")
		}
		return h.installK3s(role, "K3S_TOKEN='secret'\n", "--server", inUnit, "--flannel-iface", "eth0")
	}
	h.must(install("server"))
	h.run("mkdir", "-p", datastore+"/member/wal")
	h.put(datastore+"/member/wal/0.wal", "votes")
	_ = install("agent") // with its server's settings it does not start
	h.run("systemctl", "stop", "k3s-agent")

	f.k3sInstalled()
	f.asHost()
	says := func(role string, want ...string) {
		t.Helper()
		unit := map[string]string{"server": "k3s", "agent": "k3s-agent"}[role]
		eventually(t, unit+" runs alone", func() bool {
			return h.show(unit, "ActiveState") == "active" && strings.Count(h.show("k3s", "ActiveState")+" "+h.show("k3s-agent", "ActiveState"), "inactive") == 1
		})
		got := h.run("cat", "/run/k3s."+role)
		for _, w := range want {
			if !strings.Contains(got, w) {
				t.Errorf("K3s's %s runs without %q:\n%s", role, w, got)
			}
		}
		if now := h.run("cat", config); now != owners {
			t.Errorf("%s was changed:\n%s", config, now)
		}
	}
	says("server", "cluster-cidr", "--server "+inUnit)

	order := host.Order{Verb: membership.Retire, Term: 1, Operation: "op1", Peers: map[string]string{"h2-0a1b2c3d": "https://" + absentServer + ":2380"}}
	f.orderWithoutCluster(order)
	agents := []string{"token secret", "room=attic", "- eth0", "- " + h.address, "- " + other}
	says("agent", agents...)
	h.upgradeK3s("k3s-agent")
	says("agent", agents...)
	if err := install("server"); err == nil {
		t.Error("K3s's installer started the server behind the fence")
	}
	h.must(install("agent"))
	says("agent", agents...)
	h.reboot()
	says("agent", agents...)
	eventually(t, "nothing is amiss", func() bool {
		for _, c := range h.amiss() {
			if c.Name != "time" && c.Name != "disk" && c.Name != "certificates" {
				t.Log(c)
				return false
			}
		}
		return true
	})

	order.Verb, order.Term, order.Operation = membership.StartMember, 2, "op2"
	order.Peers["h1"] = "https://" + h.address + ":2380"
	f.orderWithoutCluster(order)
	says("server", "cluster-cidr: 10.9.0.0/16", "disable: [traefik]", "tls-san", "etcd-s3-secret-key: hidden", "token secret")
	h.upgradeK3s("k3s")
	says("server", "token secret", "--server "+inUnit)
}

// TestK3sScripts does to the units what K3s's killall and uninstall scripts do. The host was installed as
// an agent and has got a vote, so K3s runs in the unit that Suffrage wrote.
func TestK3sScripts(t *testing.T) {
	part.In(part.HostsUnits)
	if ranBeside(t) {
		return
	}
	f := bootFleet(t, []string{"h1"}, nil)
	h := f.hosts["h1"]
	h.put("/usr/local/bin/k3s", k3sProgram)
	h.run("chmod", "0755", "/usr/local/bin/k3s")
	h.put("/etc/rancher/k3s/config.yaml", "node-ip: "+h.address+"\n")
	const environment = "K3S_TOKEN='secret'\nK3S_URL='https://" + absentServer + ":6443'\n"
	h.must(h.installK3s("agent", environment))
	f.k3sInstalled()
	if again := h.run("suffrage", "standby", "prepare"); strings.Contains(again, "stop-k3s") {
		t.Errorf("a second prepare still has work:\n%s", again)
	}
	f.asHost()
	f.orderWithoutCluster(host.Order{Verb: membership.StartMember, Term: 1, Operation: "op1",
		Peers: map[string]string{"h1": "https://" + h.address + ":2380", "h2-0a1b2c3d": "https://" + absentServer + ":2380"}})
	eventually(t, "K3s's server runs", func() bool { return h.show("k3s", "ActiveState") == "active" })

	findUnits := func() []string {
		return strings.Fields(h.run("find", "/etc/systemd/system", "-maxdepth", "1", "-name", "k3s*.service", "-printf", "%f "))
	}
	killall := func() {
		t.Helper()
		for _, unit := range findUnits() {
			h.run("systemctl", "stop", unit)
		}
		if state := h.show("k3s", "ActiveState"); state != "inactive" {
			t.Fatalf("K3s's server is %s when the script goes on to kill its containers", state)
		}
	}
	h.put("/etc/systemd/system/k3s.service.d/slow.conf", "[Service]\nExecStop=sleep 2\n")
	h.run("systemctl", "daemon-reload")
	killall()
	h.run("systemctl", "start", "k3s")

	process := h.show("k3s", "MainPID")
	if h.installK3s("agent", environment) == nil {
		t.Error("K3s's installer started the agent beside the server")
	}
	eventually(t, "the agent's journal says why", func() bool {
		return strings.Contains(h.run("journalctl", "-u", "k3s-agent"), "k3s-agent.service does not start on h1")
	})
	h.run("systemctl", "stop", "k3s-agent", "suffrage-*")
	if now := h.show("k3s", "MainPID"); now != process {
		t.Errorf("the voter was process %s, and is %s", process, now)
	}

	// Without Suffrage the server goes on, and the installer still starts no agent beside it.
	t.Log(h.run("suffrage", "standby", "remove", "--for-package"))
	if h.installK3s("agent", environment) == nil {
		t.Error("K3s's installer reports a restart")
	}
	said := h.run("journalctl", "-u", "k3s-agent")
	if h.show("k3s-agent", "MainPID") != "0" || h.show("k3s", "MainPID") != process || !strings.Contains(said, "To keep that role") {
		t.Errorf("the agent runs, or the server has restarted:\n%s", said)
	}

	// It has no datastore, so it starts only while it has a server and a token.
	h.run("systemctl", "restart", "k3s")
	h.run("sh", "-c", "rm -r /etc/rancher/k3s /etc/systemd/system/k3s-agent.service.env")
	if _, err := h.try("systemctl", "restart", "k3s"); err == nil {
		t.Error("it would found a cluster")
	}
	hint(t, h.run("journalctl", "-u", "k3s"), "It would start a second cluster")
	if h.installK3s("agent", environment) == nil {
		t.Error("K3s's installer started the agent in place of the server")
	}
	eventually(t, "K3s's server runs again", func() bool { return h.show("k3s", "ActiveState") == "active" })

	eventually(t, "the alias that the installer removed is back", func() bool { return len(findUnits()) == 2 })
	killall()
	h.run("systemctl", "disable", "k3s-agent")
	h.run("systemctl", "daemon-reload")
	h.run("rm", "/etc/systemd/system/k3s-agent.service")
	if left := findUnits(); len(left) > 0 {
		t.Errorf("the uninstall script would give up because of %v", left)
	}
	h.run("rm", "-rf", "/etc/rancher/k3s", "/var/lib/rancher/k3s", "/var/lib/kubelet")

	// The unit that Suffrage wrote has ended with that K3s.
	h.must(h.installK3s("agent", environment))
	h.reboot()
	eventually(t, "the new agent runs", func() bool { return h.show("k3s-agent", "ActiveState") == "active" })
	eventually(t, "the old server's journal says why it does not", func() bool {
		return strings.Contains(h.run("journalctl", "-b", "-u", "k3s"), "It has ended if you have uninstalled K3s")
	})
	if state := h.show("k3s", "ActiveState"); state != "inactive" || len(findUnits()) != 1 {
		t.Errorf("the old server is %s, and K3s's scripts find %v", state, findUnits())
	}

	// A marker that has survived behind a link brings the alias back. A later server's uninstall script removes it too.
	killall()
	h.run("sh", "-ec", "cd /etc/systemd/system; systemctl disable k3s-agent; mv k3s-agent.service k3s.service; systemctl enable stop-k3s")
	killall()
	h.run("sh", "-ec", "systemctl disable k3s; rm /etc/systemd/system/k3s.service")
	if left := findUnits(); len(left) > 0 {
		t.Errorf("the uninstall script of a later server would give up because of %v", left)
	}
}

// releasePage stands in for curl. It serves /var/lib/release as K3s's binary, and /var/lib/sums as its checksums.
const releasePage = `#!/bin/sh
case $2 in *.txt) cat /var/lib/sums ;; *) cp /var/lib/release "$4" ;; esac
`

// upgradeScript is the script of docs/4-operate/upgrade.md.
func (m *machine) upgradeScript() string {
	m.t.Helper()
	page, err := os.ReadFile("../../docs/4-operate/upgrade.md")
	m.must(err)
	_, script, _ := strings.Cut(string(page), "# /etc/suffrage-run/upgrade-k3s\n")
	script, _, _ = strings.Cut(script, "```")
	return "#!/bin/sh\n" + script
}

// upgradeK3s runs that script on a host on which this unit runs.
func (m *machine) upgradeK3s(unit string) {
	m.t.Helper()
	script, release := m.upgradeScript(), k3sProgram+"# for "+unit+"\n"
	m.put("/var/lib/release", release)
	m.put("/usr/local/bin/curl", releasePage)
	m.run("chmod", "0755", "/usr/local/bin/curl")
	defer m.run("rm", "/usr/local/bin/curl")
	process := m.show(unit, "MainPID")

	m.put("/var/lib/sums", strings.Repeat("0", 64)+"  k3s\n")
	if _, err := m.try("sh", "-c", "PATH=/usr/local/bin:$PATH\n"+script); err == nil || m.run("cat", "/usr/local/bin/k3s") == release || m.show(unit, "MainPID") != process {
		m.t.Errorf("a damaged download was installed: %v", err)
	}
	m.put("/var/lib/sums", m.run("sha256sum", "/var/lib/release"))
	m.run("sh", "-c", "PATH=/usr/local/bin:$PATH\n"+script)
	if now := m.show(unit, "MainPID"); now == process || now == "0" || m.run("cat", "/usr/local/bin/k3s") != release {
		m.t.Errorf("after the upgrade %s is process %s, and was %s", unit, now, process)
	}
}
