package systemd

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/membership"
	"suffrage/mesh-tests/part"
	"suffrage/mesh-tests/scripted"
)

const (
	installerFile        = "/root/install.sh"
	agentUninstallScript = "/usr/local/bin/k3s-agent-uninstall.sh"
	// ownersVariable is in each host's first line for the installer, and ownersProxy in a drop-in of its unit.
	ownersVariable, ownersProxy = "CONTAINERD_LOG_LEVEL=warn", "HTTP_PROXY=http://127.0.0.1:3128"
)

// installedCluster is a cluster that K3s's own installer has set up. programs has K3s's binary.
type installedCluster struct {
	cluster
	programs string
}

// After a swap, the owner runs K3s's installer with either role's line, and the agent's uninstall script. h1 is the former
// first server, and h4 the promoted agent. The test types only what Suffrage prints.
func TestPodsInstaller(t *testing.T) {
	part.In(part.RealK3sInstaller)
	installer := os.Getenv("K3S_INSTALLER")
	if installer == "" {
		t.Skip("SKIPPED: K3S_INSTALLER does not name K3s's install.sh")
	}
	if ranAlone(t) {
		return
	}
	c := bootInstalledCluster(t, installer)
	h1, h4 := c.hosts["h1"], c.hosts["h4"]
	c.voters = []string{"h2", "h3", "h4"}
	c.operate("swap", "h1", "h4")
	for _, m := range []*machine{h1, h4} {
		c.awaitOwnersSettings(m)
	}

	for _, step := range []struct {
		name string
		run  func()
	}{
		{"the first line on the promoted agent", func() { c.upgradeWithFirstLine(h4) }},
		{"the first line on the former server", func() { c.upgradeWithFirstLine(h1) }},
		{"the agent's uninstall script", func() { c.uninstallPromotedAgent(h4) }},
		{"the present line on the promoted agent", func() {
			c.upgradeWithPresentLine(h4, "lacks --node-label, CONTAINERD_LOG_LEVEL, HTTP_PROXY")
		}},
		{"the present line on the former server", func() { c.upgradeWithPresentLine(h1, "lacks CONTAINERD_LOG_LEVEL, HTTP_PROXY") }},
		{"init without the CA", func() { c.hosts["h2"].enter("sudo suffrage init") }},
		{"the uninstall script without Suffrage", func() { c.uninstallAfterLeave(h4) }},
	} {
		hasEnded := false
		t.Run(step.name, func(sub *testing.T) {
			c.reportTo(sub)
			defer c.reportTo(t)
			step.run()
			hasEnded = true
		})
		if !hasEnded {
			return
		}
	}
}

func bootInstalledCluster(t *testing.T, installer string) installedCluster {
	findK3sForKubelets(t)
	script(t, func(s *scripted.Script) { s.Every = 100 * time.Millisecond })
	text, err := os.ReadFile(installer)
	if err != nil {
		t.Fatal(err)
	}
	c, image := installedCluster{newCluster(t), copyK3s(t)}, makePodImage(t)
	for i, name := range c.names {
		m := bootNode(t, name, fmt.Sprint(podsMesh, i+11), image, c.programs)
		c.hosts[name] = m
		m.put(installerFile, string(text))
		m.put("/etc/systemd/system/"+c.k3sUnit(name)+".service.d/proxy.conf", "[Service]\nEnvironment="+ownersProxy+"\n")
		// A restarted agent may be ready only with its kubelet's next report.
		m.put(k3sData+"/agent/etc/kubelet.conf.d/50-reports.conf",
			"apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nnodeStatusReportFrequency: 10s\n")
		settings := "node-ip: " + m.address + "\n"
		if name != "h4" {
			settings += serversSettings
		}
		m.put(k3sConfig, settings)
		t.Log(c.runInstaller(m, c.firstLine(m))) // K3s exits while another server joins, and systemd starts it again
		c.awaitK3s(m)
	}

	for _, name := range c.names {
		c.hosts[name].installByHand()
		line := "suffrage init"
		if name != "h1" {
			line = hint(t, c.suffrage("host", "invite"), `suffrage join .*`)
		}
		c.hosts[name].run(strings.Fields(line)...)
	}
	c.configure("agent: {period: 250ms, ping_timeout: 4s}\netcd: {timeout: 4s}\n" +
		"controller: {round: 2s, host_timeout: 4s, soak: 5s, stall_time: 60s}")
	c.suffrage("host", "eligible", "h1", "h2", "h3", "h4")
	c.suffrage("mode", "active", "--yes")
	return c
}

// firstLine is the line with which the owner has installed a host.
func (c installedCluster) firstLine(m *machine) string {
	url, words := " K3S_URL=https://"+c.hosts["h1"].address+":6443", " server"
	switch m.name {
	case "h1":
		url, words = "", " server --cluster-init"
	case "h4":
		words = " agent"
	}
	return "K3S_TOKEN=secret " + ownersVariable + url + " sh " + installerFile + words + " --node-label room=attic"
}

// runInstaller gives the host a new copy of K3s's binary, as a download does, and types a line for the installer.
func (c installedCluster) runInstaller(m *machine, line string) (string, error) {
	m.run("install", c.programs+"/k3s", "/usr/local/bin/k3s")
	return m.typing("/", "exec 2>&1; INSTALL_K3S_SKIP_DOWNLOAD=true INSTALL_K3S_FORCE_RESTART=true "+line)
}

// listProblems returns what status says about a host's K3s.
func (c installedCluster) listProblems(m *machine) ([]membership.HostProblem, error) {
	var status struct{ Decision membership.Decision }
	said, failure := c.hosts["h2"].try("suffrage", "status", "-o", "json") // it fails while the fleet is degraded
	if err := json.Unmarshal([]byte(said), &status); err != nil {
		return nil, fmt.Errorf("%w, after %v", err, failure)
	}
	return slices.DeleteFunc(status.Decision.K3sProblems, func(p membership.HostProblem) bool { return p.Host != m.name }), nil
}

// awaitProblem waits until status names a problem with these words.
func (c installedCluster) awaitProblem(m *machine, code, words string) (problem membership.HostProblem) {
	c.t.Helper()
	c.await("status says "+code, func() error {
		all, err := c.listProblems(m)
		i := slices.IndexFunc(all, func(p membership.HostProblem) bool { return p.Code == code })
		if i < 0 {
			return fmt.Errorf("it has %+v, %v", all, err)
		}
		problem = all[i]
		return nil
	})
	c.t.Log(c.hosts["h2"].try("suffrage", "status"))
	if !strings.Contains(problem.Text, words) {
		c.t.Fatalf("status says %q, want %q", problem.Text, words)
	}
	return problem
}

// awaitToldProblem is awaitProblem for one that standby check and the journal of K3s's unit have too.
func (c installedCluster) awaitToldProblem(m *machine, code, words string) membership.HostProblem {
	c.t.Helper()
	p := c.awaitProblem(m, code, words)
	check, err := m.try("suffrage", "standby", "check")
	journal := m.run("journalctl", "-o", "cat", "-u", c.k3sUnit(m.name), "-t", "suffrage")
	for where, said := range map[string]string{"standby check": check, "the journal": journal} {
		if said = strings.Join(strings.Fields(said), " "); !strings.Contains(said, p.Text) || !strings.Contains(said, p.Next) {
			c.t.Errorf("%s lacks %+v (%v):\n%s", where, p, err, said)
		}
	}
	return p
}

var advisedCommand = regexp.MustCompile(`sudo [^;\n]+`)

// follow types the commands of a next step.
func (m *machine) follow(next string) {
	m.t.Helper()
	for _, command := range advisedCommand.FindAllString(next, -1) {
		m.enter(command)
	}
}

// awaitOwnersSettings waits until K3s runs with all that the owner has set, and status has nothing to say about it.
func (c installedCluster) awaitOwnersSettings(m *machine) {
	c.t.Helper()
	c.awaitK3s(m)
	c.await("status has no problem of "+m.name, func() error {
		if all, err := c.listProblems(m); err != nil || len(all) > 0 {
			return fmt.Errorf("it has %+v, %v", all, err)
		}
		return nil
	})
	c.suffrage("status") // it fails unless the fleet is healthy

	variables := c.readVariables(m)
	if !slices.Contains(variables, ownersVariable) || !slices.Contains(variables, ownersProxy) {
		c.t.Errorf("K3s on %s has the variables %q", m.name, variables)
	}
	invocation := m.show(c.k3sUnit(m.name), "InvocationID")
	m.awaitCommand("journalctl -o cat _SYSTEMD_INVOCATION_ID=" + invocation + " | grep -o node-labels=room=attic")
}

// readVariables returns the environment of the K3s that runs.
func (c installedCluster) readVariables(m *machine) []string {
	return strings.Split(m.run("cat", "/proc/"+m.show(c.k3sUnit(m.name), "MainPID")+"/environ"), "\x00")
}

func (c installedCluster) upgradeWithFirstLine(m *machine) {
	unit := c.k3sUnit(m.name)
	refused, process := map[string]string{"k3s": "k3s-agent", "k3s-agent": "k3s"}[unit], m.show(unit, "MainPID")
	if said, err := c.runInstaller(m, c.firstLine(m)); err == nil || m.show(unit, "MainPID") != process {
		c.t.Fatalf("the installer has restarted K3s, or reports that:\n%s", said)
	}
	p := c.awaitToldProblem(m, "restart-pending", "is newer than the K3s that runs")
	m.awaitCommand("journalctl -o cat -u " + refused + " | grep 'is newer than .* run: sudo systemctl restart " + unit + ".service'")
	m.follow(p.Next)
	c.awaitOwnersSettings(m)
}

func (c installedCluster) upgradeWithPresentLine(m *machine, lacks string) {
	unit := c.k3sUnit(m.name)
	role := map[string]string{"k3s": "server", "k3s-agent": "agent"}[unit]
	line := "K3S_TOKEN=secret K3S_NEW=1 K3S_URL=https://" + c.hosts["h2"].address + ":6443 sh " + installerFile + " " + role
	if said, err := c.runInstaller(m, line); err != nil {
		c.t.Fatalf("%v:\n%s", err, said)
	}
	p := c.awaitToldProblem(m, "unit-differs", lacks)
	if !strings.HasSuffix(p.Text, lacks+", and differs in K3S_NEW") {
		c.t.Errorf("status names more: %s", p.Text)
	}
	m.follow(strings.TrimSuffix(p.Next, "sudo suffrage standby check")) // the next line runs that, which fails for the lab's clock

	m.follow(c.awaitToldProblem(m, "variables-ignored", "K3S_NEW").Next)
	c.awaitOwnersSettings(m)
	if !slices.Contains(c.readVariables(m), "K3S_NEW=1") {
		c.t.Error("K3s lacks the variable of the new line")
	}
	if m.show(unit, "UnitFileState") != "enabled" || !strings.Contains(m.show(unit, "WantedBy"), "multi-user.target") {
		c.t.Errorf("no boot starts %s", unit)
	}
}

// uninstallPromotedAgent runs the script that the installer has just written anew: on the running voter, and on the stopped one.
// The third run follows an upgrade from a release without the guard.
func (c installedCluster) uninstallPromotedAgent(m *machine) {
	run := func() {
		c.t.Helper()
		said := m.refused(agentUninstallScript)
		hint(c.t, said, "To start it again, run: sudo systemctl start k3s.service")
		m.run("ls", k3sData+"/server/db/etcd/member/wal", "/usr/local/bin/k3s", "/etc/systemd/system/k3s-agent.service.env")
		if state := m.show("k3s", "ActiveState"); state == "active" {
			c.t.Errorf("K3s's server is %s", state)
		}
	}
	run()
	run()
	m.enter("systemctl stop guard-k3s-uninstall.path; sed -i /suffrage/d " + agentUninstallScript +
		"; rm /usr/local/lib/systemd/system/{guard-k3s-uninstall.*,*/suffrage-uninstall.sh} /etc/systemd/system/*/suffrage-uninstall.conf" +
		"; systemctl daemon-reload; suffrage standby prepare --for-package")
	run()

	m.follow(c.awaitProblem(m, "k3s-off", "k3s.service is stopped").Next)
	c.awaitOwnersSettings(m)
}

func (c installedCluster) uninstallAfterLeave(m *machine) {
	m.enter("sudo suffrage leave --yes")
	m.enter(agentUninstallScript)
	m.enter("test ! -e " + k3sData + "/server; test ! -e /usr/local/bin/k3s")
	if process := m.show("k3s", "MainPID"); process != "0" {
		c.t.Errorf("K3s still runs as process %s", process)
	}
}
