package systemd

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"suffrage/internal/show/view"
	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/part"
	"suffrage/mesh-tests/scripted"
)

// TestRealK3sAnsible lets k3s-io/k3s-ansible install a real K3s, and runs it again after the first server has lost its vote.
// K3S_ANSIBLE names a checkout of it, and K3S_INSTALLER names K3s's install.sh.
//
// Its tasks cannot change this machine: a host may write only the sysctls of its own network, and loads no module.
func TestRealK3sAnsible(t *testing.T) {
	part.In(part.RealK3sAnsible)
	checkout, installer := os.Getenv("K3S_ANSIBLE"), os.Getenv("K3S_INSTALLER")
	if checkout == "" || installer == "" {
		t.Skip("SKIPPED: K3S_ANSIBLE or K3S_INSTALLER is not set: see make k3s-ansible-test in mesh-tests/README.md")
	}
	if ranAlone(t) {
		return
	}
	a := bootForK3sAnsible(t, checkout, installer)
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"install K3s", a.install},
		{"install Suffrage", a.join},
		{"swap", func() { a.swap("h1", "h4") }},
		{"an agent forgets its servers", a.restartForgetfulAgent},
		{"an agent starts while no server answers", a.restartCutOffAgent},
		{"refused run", a.runWithFormerEndpoint},
		{"failed run", a.runAndFail},
		{"complete run", a.runAgain},
		{"swap back", func() { a.swap("h4", "h1") }},
		{"reboot", a.rebootAll},
	} {
		run := func(sub *testing.T) {
			a.reportTo(sub)
			defer a.reportTo(t)
			step.run()
		}
		if !t.Run(step.name, run) {
			return
		}
	}
}

// k3sAnsible is the cluster of testdata/k3s-ansible.yml. dir is laid out as an owner's checkout.
type k3sAnsible struct {
	cluster
	dir, program string
}

func bootForK3sAnsible(t *testing.T, checkout, installer string) k3sAnsible {
	findK3sForKubelets(t)
	script(t, func(s *scripted.Script) { s.Every = 100 * time.Millisecond })
	a := k3sAnsible{newCluster(t), t.TempDir(), ansibleProgram(t, "ansible-playbook")}
	a.names = append(a.names, "h5")
	programs, image := copyK3s(t), makePodImage(t)
	for i, name := range a.names {
		a.hosts[name] = bootNode(t, name, fmt.Sprint(podsMesh, i+11), image, programs)
		a.hosts[name].run("ln", "-s", programs+"/k3s", "/usr/local/bin/k3s") // all hosts share one copy in memory
	}
	h1 := a.hosts["h1"]
	h1.outside("cp", "-r", checkout+"/playbooks", checkout+"/roles", "../../deploy/ansible/live-roles", a.dir)
	h1.outside("cp", "testdata/k3s-ansible.yml", a.dir+"/inventory.yml")
	h1.outside("install", "-D", installer, a.dir+"/airgap/k3s-install.sh")
	a.put("ssh", sshStandIn)
	a.put("ansible.cfg", strings.ReplaceAll(ansibleConfig, "DIR", a.dir))
	return a
}

func (a k3sAnsible) put(file, text string) {
	a.hosts["h1"].must(os.WriteFile(filepath.Join(a.dir, file), []byte(text), 0o755))
}

// play runs a command line of Ansible, and returns its output.
func (a k3sAnsible) play(passes bool, line string) string {
	a.t.Helper()
	for _, m := range a.hosts {
		a.put(m.address, strconv.Itoa(m.leader))
	}
	cmd := exec.CommandContext(a.t.Context(), "sh", "-c", line)
	cmd.Dir = a.dir
	cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8", "HOME="+a.dir, "PATH="+filepath.Dir(a.program)+":"+os.Getenv("PATH"),
		"ANSIBLE_CONFIG="+a.dir+"/ansible.cfg", "ANSIBLE_ROLES_PATH="+a.dir+"/roles", "ANSIBLE_VERBOSITY=0")
	out, err := cmd.CombinedOutput()
	if (err == nil) != passes {
		a.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

func (a k3sAnsible) documentedLine() string {
	return pages.Of(a.t, "TestRealK3sAnsible", "docs/2-install/ansible.md")[0].Text
}

func (a k3sAnsible) install() {
	a.play(true, "ansible-playbook --forks=1 -i inventory.yml playbooks/site.yml")
	a.hosts["h1"].run("cp", "/etc/rancher/k3s/k3s.yaml", adminConfig)
}

func (a k3sAnsible) join() {
	for _, name := range a.names {
		a.hosts[name].installByHand()
		line := "suffrage init"
		if name != "h1" {
			line = hint(a.t, a.suffrage("host", "invite"), `suffrage join .*`)
		}
		a.hosts[name].run(strings.Fields(line)...)
	}
	a.configure(`agent: {period: 250ms, ping_timeout: 4s}
etcd: {timeout: 4s}
controller: {round: 2s, host_timeout: 4s, soak: 5s, stall_time: 60s, separate_machines: true}`)
	a.suffrage("host", "eligible", "h1", "h2", "h3", "h4")
	a.suffrage("mode", "active", "--yes")
}

func (a k3sAnsible) swap(out, in string) {
	a.voters = []string{"h2", "h3", in}
	if in == "h1" {
		a.suffrage("clear-quarantine", in)
	}
	a.operate("swap", out, in)
	a.awaitRoles()
}

// awaitRoles waits until each host runs K3s in its role, and the fleet is healthy.
func (a k3sAnsible) awaitRoles() {
	a.t.Helper()
	for _, m := range a.hosts {
		a.awaitK3s(m)
	}
	a.awaitKubelets()
	a.await("the fleet is healthy", func() error {
		s := a.status()
		if s.Health.State != "healthy" || !slices.Equal(s.Quorum.Answering, slices.Sorted(slices.Values(a.voters))) {
			return fmt.Errorf("the voters should be %v:\n%s", a.voters, a.suffrage("status"))
		}
		return nil
	})
	a.wantAPIServers(a.voters...)
}

func (a k3sAnsible) status() view.Status {
	return says[view.Status](a.hosts["h2"], "suffrage", "status")
}

// knownServers is where K3s's agent remembers the servers.
const knownServers = "/var/lib/rancher/k3s/agent/etc/k3s-agent-load-balancer.json"

// forgetServers stops K3s's agent on h5, and leaves it only its --server, which is the former first server.
func (a k3sAnsible) forgetServers() (h5 *machine) {
	h5 = a.hosts["h5"]
	hint(a.t, h5.show("k3s-agent", "ExecStart"), "--server https://"+a.hosts["h1"].address)
	h5.run("systemctl", "stop", "k3s-agent")
	h5.run("rm", knownServers)
	return h5
}

func (a k3sAnsible) restartForgetfulAgent() {
	a.forgetServers().run("systemctl", "--no-block", "start", "k3s-agent")
	a.awaitRoles()
}

// restartCutOffAgent lets the search at the start fail. So Suffrage's agent has to restart K3s's agent later.
func (a k3sAnsible) restartCutOffAgent() {
	h5 := a.forgetServers()
	h5.run("ip", "rule", "add", "dport", "6443", "prohibit")
	h5.run("systemctl", "--no-block", "start", "k3s-agent")
	a.await("K3s's agent has started", func() error {
		_, err := h5.try("test", "-e", knownServers)
		return err
	})
	h5.run("ip", "rule", "del", "dport", "6443", "prohibit")
	a.awaitRoles()
	h5.run("journalctl", "-u", agentUnit, "--grep", "restarts the K3s agent")
}

func (a k3sAnsible) runWithFormerEndpoint() {
	former := a.hosts["h1"].address
	hint(a.t, a.play(false, a.documentedLine()+" -e api_endpoint="+former), "No K3s server answers h2 at api_endpoint "+former)
	if pause := a.status().Paused; pause != nil {
		a.t.Errorf("a refused run has paused Suffrage: %+v", pause)
	}
}

// runAndFail fails after K3s's installer has rewritten all units without their flags, and before any restart.
func (a k3sAnsible) runAndFail() {
	hint(a.t, a.play(false, a.documentedLine()+" -e server_config_yaml=broken"), "Merge user server config")
	hint(a.t, strings.Join(strings.Fields(a.suffrage("status")), " "), "paused: .* by ansible .* a K3s playbook is running or has failed")
}

func (a k3sAnsible) runAgain() {
	members, processes := a.hosts["h2"].k3sVoters(), map[string]string{}
	for name, m := range a.hosts {
		processes[name] = m.show(a.k3sUnit(name), "MainPID")
	}
	hint(a.t, a.play(true, a.documentedLine()), "servers: h2, h3, h4; agents: h1, h5")
	a.awaitRoles()
	if now := a.hosts["h2"].k3sVoters(); !maps.Equal(now, members) {
		a.t.Errorf("the members are %v, and were %v", now, members)
	}
	if pause := a.status().Paused; pause.Value {
		a.t.Errorf("the pause stays: %+v", pause)
	}
	for name, m := range a.hosts {
		if m.show(a.k3sUnit(name), "MainPID") == processes[name] {
			a.t.Errorf("the playbook has not restarted K3s on %s", name)
		}
		if amiss := m.amiss(); len(amiss) > 0 {
			a.t.Errorf("%s is not ready for its other role: %v", name, amiss)
		}
	}
}

// rebootAll reboots one host after the other, because a boot ends only when K3s has a quorum.
func (a k3sAnsible) rebootAll() {
	members := a.hosts["h2"].k3sVoters()
	for _, name := range a.names {
		a.hosts[name].reboot()
		a.awaitK3s(a.hosts[name])
	}
	a.awaitRoles()
	if now := a.hosts["h1"].k3sVoters(); !maps.Equal(now, members) {
		a.t.Errorf("the members are %v, and were %v", now, members)
	}
}
