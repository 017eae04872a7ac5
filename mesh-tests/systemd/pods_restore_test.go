package systemd

import (
	"fmt"
	"strings"
	"testing"

	"suffrage/mesh-tests/part"
)

// smallServer are the settings of a server without workloads. Its network policy controller is on, as it is by default.
const smallServer = "disable: [coredns, servicelb, traefik, local-storage, metrics-server]\n"

// flannelPort is a cluster-wide setting without a flag.
const flannelPort = "K3S_FLANNEL_VXLAN_PORT=4789"

// bootSmallCluster boots the servers h1 and h2, and the K3s agent h4. They have kubelets, and Suffrage in dry-run.
func bootSmallCluster(t *testing.T) cluster {
	t.Helper()
	c := newCluster(t)
	c.names, c.voters = []string{"h1", "h2", "h4"}, []string{"h1", "h2"}
	first := "https://" + podsMesh + "11:6443"
	c.bootK3sNode("h1", 11, "server", smallServer+"cluster-init: true\n")
	c.hosts["h1"].run("cp", "/etc/rancher/k3s/k3s.yaml", adminConfig)
	c.bootK3sNode("h2", 12, "server", smallServer+"server: "+first+"\n")
	c.bootK3sNode("h4", 14, "agent", "server: "+first+"\n")
	c.joinAll()
	return c
}

// bootK3sNode boots a host with this number in its address, and waits until K3s is ready there.
func (c cluster) bootK3sNode(name string, number int, role, settings string) *machine {
	c.t.Helper()
	program := findK3sForKubelets(c.t)
	m := bootNode(c.t, name, fmt.Sprint(podsMesh, number), makePodImage(c.t))
	c.hosts[name] = m
	m.outside("install", program, m.inside("/usr/local/bin/k3s"))
	m.put(k3sConfig, "node-ip: "+m.address+"\n"+settings)
	variables := "K3S_TOKEN='secret'\n"
	if role == "server" {
		variables += flannelPort + "\n"
	}
	unit := m.enableK3s(role, variables)
	m.run("systemctl", "start", "--no-block", unit)
	m.awaitCommand("systemctl is-active " + unit)
	return m
}

// awaitNode waits until the JSON path of a Node has a value.
func (c cluster) awaitNode(name, path, want string) {
	c.t.Helper()
	c.await(fmt.Sprintf("%s of the Node %s is %q", path, name, want), func() error {
		got, err := c.kubectl("get", "node", name, "-o", "jsonpath="+path)
		if err == nil && got != want {
			err = fmt.Errorf("it is %q", got)
		}
		return err
	})
}

// TestPodsLostNameAtANewAddress resets the cluster on h1. A new machine then takes the name of the lost server h2. It is the
// second voter, so each exit of its K3s would cost the quorum. The K3s agent h4 is only cut off during the reset.
func TestPodsLostNameAtANewAddress(t *testing.T) {
	part.In(part.RealK3sNewNames)
	const state = `{.metadata.labels.rack} {.status.addresses[?(@.type=="InternalIP")].address} {.spec.taints[*].key}`
	c := bootSmallCluster(t)
	h1, h4 := c.hosts["h1"], c.hosts["h4"]
	h1.run(c.kubectlAt("h1", "label", "nodes", "--all", "rack=a")...)
	agent := h4.show("k3s-agent", "MainPID")

	c.hosts["h2"].switchOff()
	reconnect := h4.cutLink()
	h1.statusHint(`^(UNKNOWN|QUORUM LOST)`)
	if said := h1.enter(h1.confirmed("sudo suffrage cluster reset")); strings.Contains(said, "kubectl") {
		t.Errorf("the reset leaves work to the owner:\n%s", said)
	}
	server := h1.show("k3s", "MainPID")
	c.awaitNode("h1", state, "a "+h1.address+" ")
	c.awaitNode("h4", "{.status.addresses}", "")
	reconnect()

	fresh := c.bootK3sNode("h5", 15, "server", smallServer+"node-name: h2\nserver: https://"+h1.address+":6443\n")
	fresh.awaitCommand("journalctl -q -u k3s -g 'Starting network policy controller version' | grep .")
	c.awaitNode("h2", state, "a "+fresh.address+" ")
	c.awaitNode("h4", state, "a "+h4.address+" ")
	fresh.installByHand()
	fresh.enter(hint(t, h1.enter("sudo suffrage host invite"), joinLine))
	h1.waitHealthy(2)

	if n := fresh.show("k3s", "NRestarts"); n != "0" {
		t.Errorf("K3s has exited %s times on the new machine", n)
	}
	if h1.show("k3s", "MainPID") != server || h4.show("k3s-agent", "MainPID") != agent {
		t.Error("K3s has restarted on a surviving host")
	}
}

// TestPodsRehearsalExpires restores a bundle on a K3s agent that is cut off, while the servers keep their quorum.
func TestPodsRehearsalExpires(t *testing.T) {
	part.In(part.RealK3sRehearsal)
	const serves, stored = `AT RISK: 2 of 2 voters answer`, " /var/lib/suffrage/fleet/replaced.json"
	c := bootSmallCluster(t)
	h1, h4 := c.hosts["h1"], c.hosts["h4"]
	servers := []*machine{h1, c.hosts["h2"]}
	cutPower := func() {
		for _, m := range servers {
			m.switchOff()
		}
		for _, m := range servers {
			m.powerWithoutWait() // a boot ends only when K3s has its quorum
		}
	}
	h1.saveBundle(h4)
	reconnect := h4.cutLink()
	wantSaid(t, h4.enter(h4.confirmed(restoreLine)), "suffrage-carried.env")
	h4.awaitCommand(`(exec -a kubectl k3s get node h4 -o yaml) | grep 'K3S_FLANNEL_VXLAN_PORT":"4789'`) // K3s lists its variables there

	// Without its cluster, the notice is what a stolen K3s agent could say.
	h4.run("systemctl", "stop", "k3s")
	reconnect()
	h1.statusHint(`^` + serves + `.* h4 says that it has replaced this cluster .* sudo suffrage host remove h4`)
	wantSaid(t, h1.enter("sudo suffrage host replace h4 --dry-run"), "h4 does not answer")
	for _, m := range servers {
		m.awaitCommand("grep outlived" + stored)
	}

	h4.run("systemctl", "start", "--no-block", "k3s")
	for _, m := range servers {
		m.awaitCommand("grep -v unconfirmed" + stored)
	}
	h1.statusHint(`^REPLACED: h4 replaced this cluster .* only while the new one serves`)
	h1.refuses("sudo suffrage host replace h4 --dry-run", "h4 replaced this cluster")

	cutPower()
	for _, m := range servers {
		m.awaitCommand("journalctl -q -b -u k3s -g 'starts by itself' -n 1 | grep .")
		if said, err := m.try("journalctl", "-q", "-b", "-u", "k3s", "-g", "Starting k3s v"); err == nil {
			t.Errorf("K3s has started on %s beside the new cluster: %s", m.name, said)
		}
	}
	h4.switchOff()
	h1.awaitCommand("suffrage status | grep '" + serves + "'")

	cutPower()
	h1.awaitCommand("suffrage status | grep '" + serves + "'")
}
