package systemd

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/mesh-tests/part"
)

const (
	// joinKey lacks the prefix tskey-, so no filter knows it by its form.
	joinKey = "key-of-the-lab-tailnet"
	// controlAddress is the LAN address of h1, which runs Tailscale's control server.
	controlAddress = podsMesh + "11"
	vpnAuthFlag    = "--vpn-auth=name=tailscale,joinKey=" + joinKey + ",controlServerURL=http://" + controlAddress + ":9911"
)

// vpnServerSettings leave out the packaged pods, which need images from the internet.
const vpnServerSettings = `disable: [coredns, servicelb, traefik, local-storage, metrics-server]
disable-network-policy: true
disable-helm-controller: true
`

// vpnTimes make windows of 25 seconds. The timeouts allow for four hosts on one busy machine.
const vpnTimes = `agent: {period: 250ms, ping_timeout: 4s}
etcd: {timeout: 4s}
controller: {round: 2s, host_timeout: 4s, soak: 5s}
`

// vpnCluster is a cluster without pods, in which K3s has logged each host in to Tailscale.
// The address of each host is its Tailscale address.
type vpnCluster struct{ cluster }

// TestK3sVPNAuth moves one vote between real K3s hosts that have vpn-auth, over a real tailscaled.
func TestK3sVPNAuth(t *testing.T) {
	part.In(part.RealK3sInstall)
	if ranBeside(t) {
		return
	}
	c := bootVPNCluster(t)
	h1, h3, h4 := c.hosts["h1"], c.hosts["h3"], c.hosts["h4"]
	client := h1.etcdClient(k3sTLS...)
	c.checkPeerURLs(client)

	h1.enterHidingKey("sudo suffrage init --dry-run")
	h1.enterHidingKey("sudo suffrage init")
	for _, name := range c.names[1:] {
		line := hint(t, h1.enterHidingKey("sudo suffrage host invite"), joinLine)
		c.hosts[name].enterHidingKey(line + " --dry-run")
		c.hosts[name].enterHidingKey(line)
	}
	c.configure(vpnTimes)
	c.suffrage("host", "eligible", "h1", "h2", "h3", "h4")
	c.suffrage("mode", "active", "--yes")

	acknowledged, stop := numberedWrites(t, client)
	c.operate("swap", "h3", "h4")
	c.voters = []string{"h1", "h2", "h4"}
	afterSwap := acknowledged.Load()
	eventually(t, "the client still writes", func() bool { return acknowledged.Load() > afterSwap+10 })
	stop()
	t.Logf("etcd acknowledged %d writes", acknowledged.Load())
	for _, name := range c.voters {
		hasWrites(t, c.hosts[name].etcdClient(k3sTLS...), acknowledged.Load())
	}
	c.checkPeerURLs(client)
	c.awaitReady(h3)
	c.awaitReady(h4)
	h1.waitHealthy(3)
	c.checkReportsHideKey()
}

func bootVPNCluster(t *testing.T) vpnCluster {
	t.Helper()
	program, tailscale := findK3sForKubelets(t), os.Getenv("SUFFRAGE_TAILSCALE")
	if tailscale == "" {
		t.Skip("SKIPPED: SUFFRAGE_TAILSCALE is not set: run make k3s-test")
	}
	c, image := vpnCluster{newCluster(t)}, makePodImage(t)
	for i, name := range c.names {
		m := bootNode(t, name, fmt.Sprint(podsMesh, i+11), image, tailscale)
		c.hosts[name] = m
		m.installByHand()
		m.outside("install", program, m.inside("/usr/local/bin/k3s"))
		if m.address == controlAddress {
			m.run("systemd-run", "--unit=tailscale-lab", filepath.Join(tailscale, "tailscale-lab"), "serve", controlAddress)
		}
		m.startTailscaled(filepath.Join(tailscale, "tailscaled"))
		c.startK3sInVPN(m)
		m.address = hint(t, m.run("tailscale", "ip", "-4"), `^100\.\S+`)
	}
	c.hosts["h1"].run("cp", "/etc/rancher/k3s/k3s.yaml", adminConfig)
	for _, m := range c.hosts {
		c.awaitReady(m)
	}
	return c
}

// startTailscaled starts the daemon, and leaves the login to K3s.
func (m *machine) startTailscaled(program string) {
	m.t.Helper()
	m.run("ln", "-s", program, "/usr/local/bin/tailscale") // under that name it is the command line
	m.run("systemd-run", "--unit=tailscaled", "--service-type=notify", "-p", "RuntimeDirectory=tailscale", "-p", "StateDirectory=tailscale",
		"-E", "TS_DISABLE_PORTMAPPER=1", "-E", "TS_PANIC_IF_HIT_MAIN_CONTROL=1",
		program, "--no-logs-no-support", "--statedir=/var/lib/tailscale")
}

// startK3sInVPN puts vpn-auth on K3s's command line, so Suffrage has to pass it on to the unit of the other role.
func (c vpnCluster) startK3sInVPN(m *machine) {
	c.t.Helper()
	role, environment, flags := "agent", "K3S_TOKEN='secret'\n", []string{vpnAuthFlag}
	if slices.Contains(c.voters, m.name) {
		role = "server"
		m.put(k3sConfig, vpnServerSettings)
	}
	if first := c.hosts["h1"]; m == first {
		flags = append(flags, "--cluster-init")
	} else {
		environment += "K3S_URL='https://" + first.address + ":6443'\n"
	}
	_ = m.installK3s(role, environment, flags...) // K3s exits while another server joins, and systemd starts it again
	c.awaitK3s(m)
}

// awaitReady waits until a host runs K3s in its role, and its Node is Ready at its Tailscale address.
func (c vpnCluster) awaitReady(m *machine) {
	c.t.Helper()
	const fields = `jsonpath={.status.conditions[?(@.type=="Ready")].status} {.status.addresses[0].address}`
	c.awaitK3s(m)
	c.await("the Node "+m.name+" is Ready", func() error {
		// A Node stays Ready for a while after its kubelet has stopped, so the kubelet has to answer too.
		if _, err := c.kubectl("get", "--raw", "/api/v1/nodes/"+m.name+"/proxy/healthz"); err != nil {
			return err
		}
		state, err := c.kubectl("get", "node", m.name, "-o", fields)
		if err == nil && state != "True "+m.address {
			err = fmt.Errorf("its readiness and address are %q", state)
		}
		return err
	})
}

// checkPeerURLs checks that etcd's members are the voters, at their Tailscale addresses.
func (c vpnCluster) checkPeerURLs(client *clientv3.Client) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), lasting)
	defer cancel()
	list, err := client.MemberList(ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	votes, want := map[string]bool{}, map[string]bool{}
	for _, member := range list.Members {
		votes[strings.Join(member.PeerURLs, ",")] = !member.IsLearner
	}
	for _, name := range c.voters {
		want["https://"+c.hosts[name].address+":2380"] = true
	}
	if !maps.Equal(votes, want) {
		c.t.Fatalf("etcd's peers and their votes are %v, want %v", votes, want)
	}
}

// checkReportsHideKey looks for the join key in the views, the journals and a bug report from all hosts.
func (c vpnCluster) checkReportsHideKey() {
	c.t.Helper()
	for _, m := range c.hosts {
		m.enterHidingKey("sudo suffrage standby check")
		m.checkHidesKey("the journal", m.run("journalctl", "-u", "suffrage-*", "-o", "cat"))
	}
	h1 := c.hosts["h1"]
	for _, view := range []string{"status", "plan", "history", "operations show " + c.operations()[0].ID} {
		h1.checkHidesKey(view, c.suffrage(strings.Fields(view)...))
		h1.checkHidesKey(view+" as JSON", c.suffrage(strings.Fields(view+" -o json")...))
	}
	const archive = "/root/support.tar.gz"
	h1.enterHidingKey("sudo suffrage report --all-hosts --support " + archive)
	for _, name := range c.names[1:] {
		h1.run("tar", "-tzf", archive, "suffrage-support/hosts/"+name+"/logs/agent.log")
	}
	h1.checkHidesKey("the bug report", h1.run("tar", "-xzOf", archive))
}

// enterHidingKey is enter for a command that must not print the join key.
func (m *machine) enterHidingKey(line string) string {
	m.t.Helper()
	printed := m.enter(line)
	m.checkHidesKey(line, printed)
	return printed
}

func (m *machine) checkHidesKey(what, printed string) {
	m.t.Helper()
	for line := range strings.Lines(printed) {
		if strings.Contains(line, joinKey) {
			m.t.Errorf("%s on %s has the join key: %s", what, m.name, line)
		}
	}
}
