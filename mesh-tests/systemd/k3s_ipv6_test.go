package systemd

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"suffrage/mesh-tests/part"
)

// ipv6Mesh is the first network of the hosts of TestK3sIPv6First.
const ipv6Mesh = "fd00:213:98::"

// ipv6Networks make K3s dual-stack with IPv6 first. Only the servers have them.
const ipv6Networks = "cluster-cidr: fd00:42::/56,10.42.0.0/16\nservice-cidr: fd00:43::/112,10.43.0.0/16\n"

// TestK3sIPv6First installs, swaps and restores on a real K3s whose etcd listens at ::1, and not at 127.0.0.1.
func TestK3sIPv6First(t *testing.T) {
	part.In(part.RealK3sIPv6)
	if ranBeside(t) {
		return
	}
	c, program, image := newCluster(t), findK3sForKubelets(t), makePodImage(t)
	for i, name := range c.names {
		c.hosts[name] = bootDualStack(t, name, i+11, program, image)
		c.startDualStackK3s(c.hosts[name])
	}
	h1, h4 := c.hosts["h1"], c.hosts["h4"]
	h1.run("cp", "/etc/rancher/k3s/k3s.yaml", adminConfig)
	if listening := h1.run("ss", "-ltnH", "sport = :2379"); strings.Contains(listening, "127.0.0.1") {
		t.Fatalf("K3s's etcd listens at IPv4:\n%s", listening)
	}

	wantSaid(t, h1.enter("sudo suffrage init"), "This host is h1 at "+h1.address)
	for _, name := range c.names[1:] {
		c.hosts[name].enter(hint(t, h1.enter("sudo suffrage host invite"), joinLine))
	}
	c.configure(vpnTimes)
	h1.waitHealthy(3)
	wantSaid(t, h1.enter("sudo suffrage standby check"), "[::1]:2379")
	wantSaid(t, h1.refused("sudo suffrage cluster reset"), "has its quorum")

	c.suffrage("host", "eligible", "h1", "h2", "h3", "h4")
	c.suffrage("mode", "active", "--yes")
	c.operate("swap", "h3", "h4")
	c.voters = []string{"h1", "h2", "h4"}
	for _, name := range []string{"h3", "h4"} {
		vpnCluster{c}.awaitReady(c.hosts[name])
	}
	h4.waitHealthy(3)

	h4.run("k3s", "kubectl", "create", "secret", "generic", "old", "--from-literal=key=value")
	h4.enter("sudo suffrage snapshot key --new > /root/backup.key && sudo suffrage snapshot save --bundle /root/fleet.age")
	fresh := bootDualStack(t, "h5", 15, program, image)
	for _, file := range []string{"fleet.age", "backup.key"} {
		fresh.receive(h4.inside("/root/"+file), file)
	}
	for _, name := range c.names {
		c.hosts[name].switchOff()
	}
	fresh.enableK3s("server", "")
	wantSaid(t, fresh.enter(fresh.confirmed(restoreLine)), "fd00:43::/112", "h5 is ready.")
	fresh.waitHealthy(1)
	fresh.wantOldSecretAcrossABoot()
}

// bootDualStack boots a host with the programs of Suffrage and K3s, and with a node-ip that names IPv6 first.
func bootDualStack(t *testing.T, host string, number int, program, image string) *machine {
	t.Helper()
	ipv4, ipv6 := fmt.Sprint(podsMesh, number), fmt.Sprint(ipv6Mesh, number)
	m := bootNode(t, host, ipv4, image)
	m.outside("ip", "-n", name(host), "addr", "add", ipv6+"/64", "dev", "eth0", "nodad")
	m.outside("ip", "-n", name(host), "-6", "route", "add", "default", "via", ipv6Mesh+"254") // no host has this address
	m.address = ipv6
	m.installByHand()
	m.outside("install", program, m.inside("/usr/local/bin/k3s"))
	m.put(k3sConfig, "node-ip: "+ipv6+","+ipv4+"\n")
	return m
}

func (c cluster) startDualStackK3s(m *machine) {
	c.t.Helper()
	role, environment := "agent", "K3S_TOKEN='secret'\n"
	if slices.Contains(c.voters, m.name) {
		role = "server"
		m.put(k3sConfig, m.run("cat", k3sConfig)+ipv6Networks+vpnServerSettings)
	}
	var flags []string
	if first := c.hosts["h1"]; m == first {
		flags = append(flags, "--cluster-init")
	} else {
		environment += "K3S_URL='https://[" + first.address + "]:6443'\n"
	}
	_ = m.installK3s(role, environment, flags...) // K3s exits while another server joins, and starts again
	c.awaitK3s(m)
}
