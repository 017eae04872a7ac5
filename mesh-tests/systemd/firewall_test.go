package systemd

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/membership"
	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/part"
)

// The test's own process is the machine outside the fleet.
const outsider, firewalledIP = mesh + "1", mesh + "99"

const firewallPage = "docs/2-install/firewall.md"

// These patterns match the page's commands for each firewall.
const ofNftables, ofUfw, ofFirewalld = "nft|suffrage-firewall", "ufw", "firewall(d|-cmd)"

// TestFirewall runs a fleet behind the rules of host firewall, as the manual loads them. The same fleet retries a swap
// and writes a bug report.
func TestFirewall(t *testing.T) {
	part.In(part.HostsInstall)
	if ranBeside(t) {
		return
	}
	f := bootWithFirewalls(t, "h1", "h2", "h3", "h4")
	h1, h2, h3, h4 := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"], f.hosts["h4"]
	threeVoters(f)
	h1.enter("sudo suffrage config set agent.expose_metrics true")
	for _, m := range []*machine{h1, h2, h3} {
		eventually(t, m.name+" exposes its metrics", func() bool { return slices.Contains(m.listeningPorts(), 7407) })
	}
	h1.wantOpenToOutsider(2379, 2380, 7400, 7404, 7407)
	h1.loadNftables("--clients " + outsider + ",fd00::/64")
	h1.wantOpenToOutsider(2379, 7407)
	if h4.connectTo(h1, 7404) == nil {
		t.Fatal("h4 reaches the CA before it is allowed to")
	}

	for _, m := range []*machine{h1, h2, h3} {
		m.loadNftables("--allow " + h4.address)
	}
	h4.enter(hint(t, h1.enter("sudo suffrage host invite"), joinLine))
	for _, m := range f.hosts {
		eventually(t, m.name+" lists h4", func() bool { return strings.Contains(m.run("suffrage", "host", "firewall"), h4.address) })
		m.loadNftables("")
		m.dropAllOtherPorts()
	}
	f.moveVirtualIP()
	f.retryBlockedSwap()
	for _, m := range f.hosts {
		m.enter("nft delete table inet own")
		m.wantOpenToOutsider()
	}

	f.checkFirewall(h1, ofUfw, "ufw --force enable", "ufw default allow incoming")
	f.checkFirewall(h2, ofFirewalld, "systemctl start firewalld; firewall-cmd --state", "firewall-cmd --set-default-zone trusted")
	h4.waitHealthy(3)
	f.collectFromAllHosts()
	h3.forwardToSyslog()
}

// bootWithFirewalls boots hosts that have the program, and firewalls that are off.
func bootWithFirewalls(t *testing.T, names ...string) *fleet {
	root := os.Getenv("SUFFRAGE_FIREWALL_ROOT")
	if root == "" && lab.why == "" {
		t.Skip("SKIPPED: SUFFRAGE_FIREWALL_ROOT is not set: run make systemd")
	}
	f := &fleet{t: t, names: names, hosts: map[string]*machine{}}
	for i, host := range names {
		m := assembleFrom(t, root, host, fmt.Sprint(mesh, i+11))
		m.power()
		if _, err := m.try("nft", "list", "ruleset"); err != nil {
			t.Skipf("SKIPPED: this kernel has no nftables: %v", err)
		}
		m.installProgram()
		f.hosts[host] = m
	}
	return f
}

// loadRules types the manual's commands that match a pattern, with more flags for host firewall.
func (m *machine) loadRules(pattern, flags string) {
	m.t.Helper()
	ofFirewall := regexp.MustCompile(pattern)
	for _, c := range pages.Commands(m.t, firewallPage) {
		if ofFirewall.MatchString(c.Text) {
			out, err := m.typing("/root", strings.Replace(c.Text, " > ", " "+flags+" > ", 1))
			m.t.Log(out)
			m.must(err)
		}
	}
}

// loadNftables saves the manual's unit, and types its commands for nftables.
func (m *machine) loadNftables(flags string) {
	m.t.Helper()
	for _, block := range pages.Blocks(pages.Read(m.t, firewallPage)) {
		if block.Language == "ini" {
			m.put("/etc/systemd/system/suffrage-firewall.service", block.Text)
		}
	}
	m.loadRules(ofNftables, flags)
}

// dropAllOtherPorts adds an owner's table that has only the printed accept lines. So a port that they lack fails the test.
func (m *machine) dropAllOtherPorts() {
	m.t.Helper()
	accepts := m.run("grep", " accept$", "/etc/suffrage.nft")
	// It drops only new connections. Connection tracking would not know those that are open already.
	const table = `table inet own {
		chain input {
			type filter hook input priority 0; policy drop;
			tcp flags & (syn | ack) != syn accept
			%s
		}
	}
	`
	_, err := m.feed(fmt.Sprintf(table, accepts), "nft", "-f", "-")
	m.must(err)
}

// listeningSocket matches the address and the port of a listener in /proc/net/tcp.
var listeningSocket = regexp.MustCompile(`(\w+):(\w{4}) 0+:0000 0A `)

// listeningPorts asks the kernel on which TCP ports the host listens, except at 127.0.0.1.
func (m *machine) listeningPorts() (ports []int) {
	m.t.Helper()
	for _, socket := range listeningSocket.FindAllStringSubmatch(m.run("sh", "-c", "cat /proc/net/tcp*"), -1) {
		port, err := strconv.ParseUint(socket[2], 16, 16)
		m.must(err)
		if socket[1] != "0100007F" {
			ports = append(ports, int(port))
		}
	}
	slices.Sort(ports)
	return ports
}

// wantOpenToOutsider connects to every port on which the host listens. Only the wanted ones may answer.
func (m *machine) wantOpenToOutsider(want ...int) {
	m.t.Helper()
	ports := m.listeningPorts()
	for _, port := range append(want, 7400) {
		if !slices.Contains(ports, port) {
			m.t.Errorf("%s listens on %v, and not on %d", m.name, ports, port)
		}
	}
	var dials sync.WaitGroup
	for _, port := range ports {
		dials.Go(func() {
			conn, err := net.DialTimeout("tcp", net.JoinHostPort(m.address, strconv.Itoa(port)), 3*time.Second)
			if err == nil {
				defer conn.Close()
			}
			if open := err == nil; open != slices.Contains(want, port) {
				m.t.Errorf("port %d of %s is open to an outsider: %t (%v)", port, m.name, open, err)
			}
		})
	}
	dials.Wait()
}

// connectTo connects from this host to a port of another.
func (m *machine) connectTo(to *machine, port int) error {
	_, err := m.try("timeout", "5", "bash", "-c", fmt.Sprintf(": </dev/tcp/%s/%d", to.address, port))
	return err
}

// checkFirewall replaces nftables on a host. start makes the other firewall drop unknown ports, and relax makes it
// accept them.
func (f *fleet) checkFirewall(m *machine, pattern, start, relax string) {
	m.enter("nft delete table inet suffrage; " + start)
	m.loadRules(pattern, "--clients "+outsider+",fd00::/64")
	m.wantOpenToOutsider(2379, 7407)
	m.loadRules(pattern, "")
	for _, port := range m.listeningPorts() {
		m.must(f.hosts["h4"].connectTo(m, port))
	}
	m.enter(relax)
	m.wantOpenToOutsider()
}

// moveVirtualIP gives h1 a virtual IP, and has h2 take it over.
func (f *fleet) moveVirtualIP() {
	h1, h2 := f.hosts["h1"], f.hosts["h2"]
	holds := func(m *machine) bool { return strings.Contains(m.run("cat", "/proc/net/fib_trie"), firewalledIP) }
	h1.enter("sudo suffrage config set --local address.ip " + firewalledIP + "/24")
	h1.statusHint(firewalledIP + ": on h1")
	eventually(f.t, "h1 has the virtual IP", func() bool { return holds(h1) })
	h2.enter("sudo suffrage config set --local address.ip " + firewalledIP + "/24")
	h1.enter("systemctl stop suffrage-address")
	h2.statusHint(firewalledIP + ": on h2")
	eventually(f.t, "only h2 has the virtual IP", func() bool { return holds(h2) && !holds(h1) })
}

// retryBlockedSwap has a swap undone by a closed peer port. It opens the port, and the controller completes the retry.
func (f *fleet) retryBlockedSwap() {
	t, h1, h4 := f.t, f.hosts["h1"], f.hosts["h4"]
	// insist repeats a command while the guards refuse it, and returns the operation that it began.
	insist := func(line string) membership.Operation {
		list := func() []membership.Operation {
			return says[[]membership.Operation](h1, "suffrage", "operations", "list")
		}
		before := len(list())
		polltest.Every(t, 5*time.Second, 5*lasting, line, func() error {
			out, err := h1.try(strings.Fields(line)...)
			if len(list()) == before {
				return fmt.Errorf("%w%s", err, out)
			}
			t.Log(out)
			return nil
		})
		return list()[0]
	}
	h1.enter("sudo suffrage host eligible h3 h4")
	h4.enter("nft 'add table inet block; add chain inet block input { type filter hook input priority 0; }'")
	h4.enter("nft 'add rule inet block input tcp dport 2380 drop; add rule inet block input tcp sport 2380 drop'")
	first := insist("suffrage swap h3 h4 --any-mode --yes")
	if first.Outcome != membership.Undone {
		t.Fatalf("the swap through a closed port: %+v", first)
	}

	h4.enter("nft delete table inet block")
	retry := "suffrage operations retry " + first.ID + " --any-mode --yes --reason opened"
	refusal := strings.Join(strings.Fields(h1.refused(retry)), " ")
	if !strings.Contains(refusal, first.TurnedBack) || !strings.Contains(refusal, "quarantine") {
		t.Errorf("the retry does not name the first failure and the quarantine: %s", refusal)
	}
	h1.enter("sudo suffrage clear-quarantine h4")
	second, link := insist(retry), "retry of "+first.ID+": opened"
	if second.Outcome != membership.Completed || second.Title() != first.Title() || !strings.Contains(second.Why, link) {
		t.Fatalf("the retry: %+v", second)
	}
	hint(t, h1.run("suffrage", "history", "-o", "json"), link)
	h1.refuses(retry, "superseded")
}
