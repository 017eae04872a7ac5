package systemd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/kubetest"
	"suffrage/mesh-tests/part"
)

// k3sStandIn is K3s's program on a host: the stand-in of mesh-tests/k3s, with a real etcd and a real
// kube-apiserver.
const k3sStandIn = `#!/bin/sh
[ "$1" != --version ] || { echo 'k3s version v1.34.9+k3s1 (abc)'; exit; }
export SUFFRAGE_KUBE_APISERVER=DIR/kube-apiserver K3S_DOUBLE_MANAGE=500ms K3S_DOUBLE_NETWORK_POLICY=1
systemd-notify --ready; exec DIR/k3s "$@"
`

// bootK3s boots hosts on which K3s runs as its owner installed it, and on which nothing of Suffrage is but
// the program. h1 begins K3s's cluster and has its API server, and h4 is an agent. K3S_BIN names a K3s to use
// instead of the stand-in.
func bootK3s(t *testing.T, names ...string) *fleet {
	t.Helper()
	return bootK3sWith(t, bootInstalled, "disable-apiserver: true\n", names...) // one API server is enough for this machine
}

// bootK3sWith is bootK3s with another way to boot a host that has the program. joining are the settings of the servers after the first.
func bootK3sWith(t *testing.T, boot func(*testing.T, string, string, ...string) *machine, joining string, names ...string) *fleet {
	t.Helper()
	dir, real := copyK3s(t), os.Getenv(k3s.Variable) != ""
	f := &fleet{t: t, names: names, hosts: map[string]*machine{}}
	for i, name := range names {
		m := boot(t, name, fmt.Sprintf("%s%d", mesh, i+11), dir)
		f.hosts[name] = m
		m.put("/usr/local/bin/k3s", strings.ReplaceAll(k3sStandIn, "DIR", dir))
		m.run("chmod", "0755", "/usr/local/bin/k3s")
		settings := "node-ip: " + m.address + "\n"
		if real {
			settings += k3s.Bare
		}
		if i > 0 && name != "h4" {
			settings += joining
		}
		m.put("/etc/rancher/k3s/config.yaml", settings)
		m.must(f.installK3s(name))
		if name == "h4" {
			eventually(t, "K3s's agent knows its cluster on "+name, func() bool {
				_, err := m.try("test", "-e", "/var/lib/rancher/k3s/agent/server-ca.crt")
				return err == nil
			})
		}
		if i == 0 {
			eventually(t, "K3s serves on "+name, func() bool {
				ready := "journalctl -q -u k3s -g 'kube-apiserver is ready' | grep -q ."
				if real {
					ready = "journalctl -q -u k3s -g 'k3s is up and running' | grep -q ."
				}
				_, err := m.try("sh", "-c", ready)
				return err == nil
			})
		} else if name != "h4" {
			eventually(t, "K3s gives "+name+" its vote", func() bool {
				out, err := f.hosts[names[0]].try("suffrage", "observe", "--k3s", "--for", "1s", "-o", "json")
				return err == nil && strings.Count(out, `"role": "voter"`) == i+1
			})
		}
	}
	return f
}

// copyK3s returns a directory for the hosts with K3s, or its stand-in, and the API server.
func copyK3s(t *testing.T) string {
	t.Helper()
	if lab.why != "" {
		t.Skip("SKIPPED: " + lab.why)
	}
	api := os.Getenv(kubetest.Variable)
	if api == "" {
		t.Skip("SKIPPED: " + kubetest.Variable + " is not set: run make systemd")
	}
	program := os.Getenv(k3s.Variable)
	if program == "" {
		var err error
		if program, err = k3s.Build(); err != nil {
			t.Fatal(err)
		}
	}
	dir := filepath.Join(lab.dir, "k3s")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, from := range map[string]string{"k3s": program, "kube-apiserver": api} {
		if out, err := exec.Command("cp", from, filepath.Join(dir, name)).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	return dir
}

// installK3s runs K3s's installer as the owner of this host does, also for an upgrade.
func (f *fleet) installK3s(name string) error {
	m, first := f.hosts[name], "https://"+f.hosts[f.names[0]].address+":6443"
	switch name {
	case f.names[0]:
		return m.installK3s("server", "K3S_TOKEN='secret'\n", "--cluster-init")
	case "h4":
		return m.installK3s("agent", "K3S_TOKEN='secret'\nK3S_URL='"+first+"'\n", "--node-name", "h4")
	}
	return m.installK3s("server", "K3S_TOKEN='secret'\n", "--server", first)
}

// own are the files of the host that are not K3s's data: what is to be there again once Suffrage has left.
func (m *machine) own() []string {
	m.t.Helper()
	return slices.DeleteFunc(m.tree(), func(line string) bool { return strings.Contains(line, "/var/lib/rancher") })
}

// owners are the files of K3s that its owner or its installer wrote.
func (m *machine) owners() string {
	m.t.Helper()
	return m.run("sh", "-c", "sha256sum /etc/rancher/k3s/config.yaml /usr/local/bin/k3s $(find /etc/systemd/system/k3s*.service -type f) /etc/systemd/system/k3s*.env")
}

// TestK3sOneLineAHost has Suffrage enter a running cluster of K3s with one line on each host. K3s goes on, and
// nothing of its owner's is changed, not even by an upgrade of K3s.
func TestK3sOneLineAHost(t *testing.T) {
	part.In(part.HostsK3s)
	if ranBeside(t) {
		return
	}
	if os.Getenv(k3s.Variable) != "" {
		t.Skip("SKIPPED: K3s's agent needs containerd and a kernel of its own; TestRealK3s has its servers")
	}
	f := bootK3s(t, "h1", "h2", "h3", "h4")
	h1, h2, h4 := f.hosts["h1"], f.hosts["h2"], f.hosts["h4"]
	type begun struct{ Next []string }
	join := func(m *machine, line string) {
		t.Helper()
		said, err := m.try(strings.Fields(strings.TrimPrefix(line, "sudo "))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%s: %s", m.name, said)
	}

	before := h1.own()
	would := h1.run("suffrage", "init", "--dry-run")
	t.Log(would)
	if diff := cmp.Diff(before, h1.own()); diff != "" || !strings.Contains(would, "k3s-agent.service") {
		t.Errorf("dry it changed:\n%s", diff)
	}

	process, owners, was := map[string]string{}, map[string]string{}, map[string][]string{}
	unit := func(name string) string {
		if name == "h4" {
			return "k3s-agent"
		}
		return "k3s"
	}
	for name, m := range f.hosts {
		process[name], owners[name], was[name] = m.show(unit(name), "MainPID"), m.owners(), m.own()
	}
	same := func() {
		t.Helper()
		for name, m := range f.hosts {
			if now := m.show(unit(name), "MainPID"); now != process[name] || now == "0" {
				t.Errorf("K3s on %s was process %s and is %s", name, process[name], now)
			}
			if diff := cmp.Diff(owners[name], m.owners()); diff != "" {
				t.Errorf("the owner's files on %s:\n%s", name, diff)
			}
		}
	}
	// A mode that init cannot read could be active, so it starts no controller.
	const file = "/etc/suffrage/suffrage.yaml"
	h1.run("suffrage", "init")
	h1.run("systemctl", "stop", controllerUnit)
	h1.run("sh", "-c", "cp "+file+" /tmp/own.yaml && echo 'etcd: {endpoints: [\"https://127.0.0.1:9\"]}' >>"+file)
	if hint(t, h1.refused("sudo suffrage init"), "set the first mode on h1"); h1.show(controllerUnit, "ActiveState") == "active" {
		t.Error("the controller runs before the mode is known")
	}
	h1.run("sh", "-c", "cat /tmp/own.yaml >"+file+" && rm /tmp/own.yaml")
	first := says[begun](h1, "suffrage", "init")
	if len(first.Next) != 2 {
		t.Fatalf("lines for the other servers: %q", first.Next)
	}
	if rules := h1.enter("sudo suffrage host firewall"); !strings.Contains(rules, h2.address) || strings.Contains(rules, "Warning") {
		t.Error("the firewall rules lack a server that has not joined")
	}
	// Without its files h1 is like any other server with an API server.
	hint(t, h1.refused(`unshare -m sh -c 'for d in /etc/suffrage /var/lib/suffrage /var/lib/private; do mount -t tmpfs none $d; done; suffrage init'`), "has a fleet already")
	join(h2, first.Next[0])
	join(f.hosts["h3"], first.Next[1])
	join(h4, says[begun](h1, "suffrage", "init").Next[0])
	same()

	type status struct {
		Mode  string
		Hosts []struct{ Host, Role string }
	}
	votes := func(from *machine) (n int) {
		t.Helper()
		s := says[status](from, "suffrage", "status")
		for _, h := range s.Hosts {
			if h.Role == "voter" || h.Role == "leader" {
				n++
			}
		}
		if s.Mode != "dry-run" {
			t.Errorf("the mode is %s", s.Mode)
		}
		return n
	}
	for _, m := range []*machine{h1, h2} {
		eventually(t, m.name+" sees three voters", func() bool { return votes(m) == 3 })
	}
	if !says[struct{ Drain bool }](h2, "suffrage", "mode").Drain {
		t.Error("the new fleet does not drain")
	}
	for name, m := range f.hosts {
		eventually(t, name+" lacks nothing", func() bool {
			for _, c := range m.amiss() {
				if !slices.Contains([]string{"time", "disk"}, c.Name) {
					t.Logf("%s: %s (%s)", name, c, c.Help)
					return false
				}
			}
			return true
		})
	}

	// h4 never was a server, so it has no certificate for etcd.
	eventually(t, "h4 sees three voters", func() bool { return votes(h4) == 3 })
	for _, command := range []string{"config check", "host ineligible h4", "host down h4", "host up h4"} {
		t.Log(h4.run(strings.Fields("suffrage " + command)...))
	}
	hint(t, h4.refused("sudo suffrage host eligible h4"), `mark\s+itself\s+ineligible`)
	h1.run("suffrage", "host", "eligible", "h4")

	// A standby's token only reads. The CA moves by a compare-and-swap in Kubernetes, and a new CA ends all tokens.
	old := h4.token()
	if read, write := old.may("GET", "/api/v1/nodes"), old.may("PATCH", "/api/v1/nodes/h1"); !read || write {
		t.Errorf("a standby reads Nodes: %t, and writes them: %t", read, write)
	}
	hint(t, h4.refused("sudo suffrage host invite"), "h4 is no voter")
	hint(t, h2.run("suffrage", "authority", "take"), "CA on h2, with a copy on h1, h3")
	h1.run("suffrage", "authority", "replace", "--yes")
	eventually(t, "the old token has ended", func() bool { return !old.may("GET", "/api/v1/nodes") })
	eventually(t, "h4 has a new token", func() bool { return h4.token().may("GET", "/api/v1/nodes") })
	h1.run("suffrage", "authority", "take")

	f.k3sVote(h4)
	process["h4"] = h4.show("k3s-agent", "MainPID")

	// K3s's installer runs again.
	for _, name := range []string{"h2", "h4"} {
		m := f.hosts[name]
		laid := m.own()
		m.must(f.installK3s(name))
		process[name] = m.show(unit(name), "MainPID")
		eventually(t, "K3s runs again on "+name, func() bool { return m.show(unit(name), "ActiveState") == "active" })
		// But for the times of the files that it writes anew, and Suffrage's data, in which a controller writes at any time.
		changed := func(all []string) []string {
			return slices.DeleteFunc(slices.Clone(all), func(line string) bool {
				return strings.HasPrefix(line, "/etc/systemd/system/"+unit(name)+".service") || strings.Contains(line, "/var/lib/suffrage/") ||
					strings.Contains(line, "/suffrage-added/record.json") || // it follows the votes, which have just moved
					strings.Contains(line, "/k3s-suffrage.service") // TestK3sScripts has that link
			})
		}
		if diff := cmp.Diff(changed(laid), changed(m.own())); diff != "" {
			t.Errorf("an upgrade of K3s on %s changed:\n%s", name, diff)
		}
	}
	same()
	eventually(t, "three voters after the upgrade", func() bool { return votes(h1) == 3 })

	// Every host leaves again, the first one last.
	if _, err := h1.try("suffrage", "leave"); err == nil || !strings.Contains(err.Error(), "add --yes") {
		t.Errorf("the authority left first, without asking: %v", err)
	}
	laid := h4.own()
	t.Log(h4.run("suffrage", "leave", "--dry-run"))
	if diff := cmp.Diff(laid, h4.own()); diff != "" {
		t.Errorf("dry it changed:\n%s", diff)
	}
	for _, name := range []string{"h4", "h3", "h2", "h1"} {
		m := f.hosts[name]
		said := m.run("suffrage", "leave")
		t.Logf("%s: %s", name, said)
		if strings.Contains(said, "still ") {
			t.Errorf("%s could not take all away", name)
		}
		left := func(all []string) []string { // K3s's files that an upgrade wrote anew, and what was put aside
			return slices.DeleteFunc(slices.Clone(all), func(line string) bool {
				return strings.Contains(line, ".removed-") || strings.HasPrefix(line, "/etc/systemd/system/"+unit(name)+".service")
			})
		}
		if diff := cmp.Diff(left(was[name]), left(m.own())); diff != "" {
			t.Errorf("%s left, and is another than before:\n%s", name, diff)
		}
	}
	same()
	h1.run("suffrage", "init", "--dry-run") // K3s has no fleet any more
	if said := h1.run("suffrage", "observe", "--k3s", "--for", "2s"); strings.Count(said, "voter") < 2 {
		t.Errorf("K3s's etcd: %s", said)
	}
}

// TestRealK3s enters a cluster of a real K3s, whose servers have no kubelet, and leaves it again.
func TestRealK3s(t *testing.T) {
	part.In(part.RealK3sHosts)
	if os.Getenv(k3s.Variable) == "" {
		t.Skip("SKIPPED: " + k3s.Variable + " names no K3s; TestK3sOneLineAHost has the stand-in")
	}
	f := bootK3s(t, "h1", "h2", "h3")
	h1 := f.hosts["h1"]
	process, owners := map[string]string{}, map[string]string{}
	for name, m := range f.hosts {
		process[name], owners[name] = m.show("k3s", "MainPID"), m.owners()
	}
	h1.run("suffrage", "init")
	for _, name := range []string{"h2", "h3"} {
		line := regexp.MustCompile(`suffrage join .*`).FindString(h1.run("suffrage", "host", "invite"))
		eventually(t, name+" joins", func() bool { // once K3s has promoted it
			said, err := f.hosts[name].try(strings.Fields(line)...)
			t.Log(said, err)
			return err == nil
		})
	}
	eventually(t, "three hosts vote", func() bool {
		return says[struct{ Voters int }](h1, "suffrage", "status").Voters == 3
	})
	t.Log(h1.run("suffrage", "status"))
	h1.run("suffrage", "mode", "lead", "--yes")
	for _, name := range []string{"h3", "h2", "h1"} {
		m := f.hosts[name]
		if said := m.run("suffrage", "leave"); strings.Contains(said, "still ") {
			t.Errorf("%s could not take all away: %s", name, said)
		}
		if now := m.show("k3s", "MainPID"); now != process[name] || m.owners() != owners[name] {
			t.Errorf("K3s on %s was process %s and is %s, or its owner's files changed", name, process[name], now)
		}
	}

	// A new fleet has to wait until the old namespace is gone. This K3s has no controller that would remove it.
	hint(t, h1.refused("sudo suffrage init"), "kubectl get namespaces")
	h1.run("sh", "-c", `k3s kubectl -n suffrage delete secrets,configmaps,leases --all &&
		echo '{"metadata": {"name": "suffrage"}}' | k3s kubectl replace --raw /api/v1/namespaces/suffrage/finalize -f -`)
	h1.run("suffrage", "init")
	mode := func() string { return says[struct{ Mode string }](h1, "suffrage", "mode").Mode }
	first := mode()
	h1.run("suffrage", "mode", "lead", "--yes")
	if h1.run("suffrage", "init"); first != "dry-run" || mode() != "lead" {
		t.Errorf("the new fleet began in mode %s; after mode lead and a second init it has %s", first, mode())
	}
}

// k3sVote gives a host that was a K3s agent a vote and takes it away again, by the orders of a swap: K3s's server
// starts there with what its owner gave to the agent.
func (f *fleet) k3sVote(m *machine) {
	t := f.t
	t.Helper()
	agents, first := f.as(f.hosts["h1"]), f.hosts["h1"]
	order := host.Order{Verb: membership.StartMember, Term: 1, Operation: "op1", Peers: map[string]string{}}
	for name, h := range f.hosts {
		order.Peers[name] = "https://" + h.address + ":2380"
	}
	give := func() {
		t.Helper()
		m.orderUnderLease(agents, first.name, first.leaseAt(first), order)
	}
	// The token of a standby reads the Lease, so the key of a listed host is not enough.
	if err := agents.Order(t.Context(), m.name, order); err == nil || !strings.Contains(err.Error(), "refused") || strings.Contains(err.Error(), string(host.LeaseUnreadable)) {
		t.Fatalf("an order without the Lease: %v", err)
	}
	give()

	dir, c := t.TempDir(), etcd.DefaultConfig()
	for file, to := range map[string]*string{"server-ca.crt": &c.CA, "client.crt": &c.Cert, "client.key": &c.Key} {
		*to = filepath.Join(dir, file)
		first.must(os.WriteFile(*to, []byte(first.run("cat", "/var/lib/rancher/k3s/server/tls/etcd/"+file)), 0o600))
	}
	c.Endpoints = []string{"https://" + first.address + ":2379"}
	client, err := c.Client()
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	member := uint64(0)
	eventually(t, m.name+" votes", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), lasting)
		defer cancel()
		list, err := client.MemberList(ctx)
		if err != nil {
			return false
		}
		for _, in := range list.Members {
			if strings.HasPrefix(in.Name, m.name+"-") && !in.IsLearner {
				member = in.ID
			}
		}
		return member != 0
	})
	eventually(t, m.name+" has a server's token", func() bool { return m.token().may("PATCH", "/api/v1/nodes/h1") })
	stands := func(want bool) func() bool {
		return func() bool {
			hosts, err := etcd.Controllers(t.Context(), client)
			return err == nil && slices.Contains(hosts, m.name) == want
		}
	}
	eventually(t, "the controller on "+m.name+" stands for election", stands(true))
	if would := m.run("suffrage", "leave", "--dry-run"); !strings.Contains(would, "k3s.service, which runs K3s here") {
		t.Errorf("%s would leave without the unit of its server:\n%s", m.name, would)
	}

	peers := order.Peers
	delete(peers, m.name)
	order = host.Order{Verb: membership.Fence, Term: 2, Operation: "op2", Member: etcd.ID(member)}
	give()
	if _, err := client.MemberRemove(t.Context(), member); err != nil {
		t.Fatal(err)
	}
	order.Verb, order.Peers = membership.Retire, peers
	give()
	eventually(t, "K3s's agent runs again on "+m.name, func() bool {
		// The server's unit may have failed: a removed etcd panics if somebody asks for its status.
		return m.show("k3s-agent", "ActiveState") == "active" && slices.Contains([]string{"inactive", "failed"}, m.show("k3s", "ActiveState"))
	})

	// Its controller still reaches etcd. If it led with a standby's token, no vote would move again.
	if !m.token().send("PATCH", "/api/v1/nodes/"+m.name, `{"metadata": {"labels": {"node-role.kubernetes.io/etcd": null}}}`) {
		t.Fatalf("the Node %s keeps its role", m.name)
	}
	m.run("systemctl", "restart", agentUnit) // it would check its token within five minutes
	eventually(t, m.name+" has a standby's token", func() bool { return !m.token().may("PATCH", "/api/v1/nodes/h1") })
	eventually(t, "the controller on "+m.name+" has left the election", stands(false))

	// A server takes the Lease for it.
	for _, command := range []string{"down", "up"} {
		t.Log(m.run("suffrage", "host", command, m.name))
	}
}
