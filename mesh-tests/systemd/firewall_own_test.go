package systemd

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"suffrage/mesh-tests/part"
)

// These addresses stand for a host that will join, and for the network of the pods.
const newcomer, podNetwork = mesh + "50", "10.42.0.0/16"

// TestFirewallBesideOwnRules loads the rules on three voters that have ssh and rules of their own: h1 with ufw, h2 with
// nftables, and h3 with firewalld. All checks make new connections, because open ones survive a wrong rule.
func TestFirewallBesideOwnRules(t *testing.T) {
	part.In(part.HostsInstall)
	if ranBeside(t) {
		return
	}
	f := bootWithFirewalls(t, "h1", "h2", "h3")
	h1, h2, h3 := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"]
	for _, m := range f.hosts {
		m.enter("ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key && systemctl enable --now ssh")
	}
	h1.enter("set -e; ufw allow 22/tcp; ufw allow 2380/tcp; ufw allow from " + podNetwork +
		"; ufw allow from " + h2.address + " to any port 7400 proto tcp; ufw --force enable; systemctl enable ufw")
	ownUfwRules := h1.ufwRules(false)
	h2.addRuleOfK3s()

	lines := joinLines.FindAllString(h1.enter("sudo suffrage init --voters 3"), -1)
	h1.loadRules(ofUfw, "--allow "+strings.Join([]string{h2.address, h3.address, newcomer, "fd00::5", "fd01::/64"}, ","))
	h2.enter(lines[0])
	h3.enter(lines[1])
	eventually(t, "h2 lists h3", func() bool { return strings.Contains(h2.run("suffrage", "host", "firewall"), h3.address) })
	h1.waitHealthy(3)
	h2.loadNftables("")
	h3.enter("systemctl enable --now firewalld && firewall-cmd --permanent --zone trusted --add-source " + podNetwork)
	h3.loadRules(ofFirewalld, "")
	h1.waitHealthy(3)
	h2.wantRuleOfK3s()
	h2.wantOpenToOutsider(22)
	h3.wantOpenToOutsider(22)
	h1.wantOpenToOutsider(22, 2380) // by the owner's rule
	f.wantOpenToFleet()

	// The script may be interrupted, so it must never delete a rule that it still wants.
	h1.loadRules(ofUfw+".* > ", "--allow fd00::5,fd01::/64")
	trace := h1.enter("sh -x /root/suffrage-ufw.sh")
	for line := range strings.Lines(trace) {
		if strings.Contains(line, "ufw delete allow") && !strings.Contains(line, newcomer) {
			t.Errorf("the script runs %s", line)
		}
	}
	hint(t, trace, `(?m)^This rule of yours stays, and decides who else reaches 2380/tcp`)
	if ours := strings.Join(h1.ufwRules(true), ""); strings.Contains(ours, newcomer) || !strings.Contains(ours, "fd00::5") {
		t.Errorf("the rules without %s are:\n%s", newcomer, ours)
	}
	if diff := cmp.Diff(ownUfwRules, h1.ufwRules(false)); diff != "" {
		t.Errorf("the owner's rules have changed:\n%s", diff)
	}

	// Release 375f8003 overwrote the owner's rule in its place, above its own allow rules.
	allow := "allow from " + h3.address + " to any port 2380 proto tcp"
	h1.enter("set -e; ufw delete " + allow + "; ufw " + allow + " comment suffrage; ufw deny 2380/tcp comment suffrage")
	if h3.connectTo(h1, 2380) == nil {
		t.Fatal("the released rules leave etcd open to h3")
	}
	h1.loadRules(ofUfw, "")
	f.wantOpenToFleet()

	for _, name := range f.names {
		m := f.hosts[name]
		m.enter("nft flush ruleset") // the lab's network outlives a reboot, with its rules
		m.reboot()
		m.waitHealthy(3)
		m.wantOpenToOutsider(22)
	}
	f.wantOpenToFleet()

	h2.addRuleOfK3s()
	h2.loadNftables("--clients " + outsider)
	h2.wantOpenToOutsider(22, 2379)
	h2.enter("systemctl disable --now suffrage-firewall")
	h2.wantOpenToOutsider(h2.listeningPorts()...)
	h2.wantRuleOfK3s()

	// An owner's nftables.service flushes all tables, so the unit has to follow it.
	h2.enter("systemctl enable --now nftables")
	h2.loadNftables("")
	for _, verb := range []string{"reload", "restart"} {
		h2.enter("systemctl " + verb + " nftables")
		eventually(t, "the rules are back after a "+verb, func() bool {
			_, err := h2.try("nft", "list", "table", "inet", "suffrage")
			return err == nil
		})
	}
	for _, m := range f.hosts {
		m.wantSSH()
	}
}

// ufwRules returns the rules with Suffrage's comment, or the others.
func (m *machine) ufwRules(ours bool) (rules []string) {
	for line := range strings.Lines(m.run("ufw", "show", "added")) {
		if strings.Contains(line, "'suffrage'") == ours {
			rules = append(rules, line)
		}
	}
	return rules
}

// ruleOfK3s is like the one through which pods reach other networks.
const ruleOfK3s = "POSTROUTING -t nat -s " + podNetwork + " -j ACCEPT"

func (m *machine) addRuleOfK3s() { m.enter("iptables -A " + ruleOfK3s) }

func (m *machine) wantRuleOfK3s() { m.enter("iptables -C " + ruleOfK3s) }

// wantOpenToFleet connects from each host to each port of the others.
func (f *fleet) wantOpenToFleet() {
	f.t.Helper()
	for _, to := range f.hosts {
		for _, port := range to.listeningPorts() {
			for _, from := range f.hosts {
				from.must(from.connectTo(to, port))
			}
		}
	}
}

// wantSSH reads sshd's greeting from outside the fleet.
func (m *machine) wantSSH() {
	m.t.Helper()
	conn, err := net.DialTimeout("tcp", net.JoinHostPort(m.address, "22"), lasting)
	m.must(err)
	defer conn.Close()
	m.must(conn.SetDeadline(time.Now().Add(lasting)))
	var greeting string
	if _, err := fmt.Fscan(conn, &greeting); !strings.HasPrefix(greeting, "SSH-") {
		m.t.Errorf("sshd on %s says %q: %v", m.name, greeting, err)
	}
}
