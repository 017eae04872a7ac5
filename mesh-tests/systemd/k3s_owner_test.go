package systemd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
)

const (
	ownersAgent, ourServer = "k3s-agent.service", "k3s.service"
	ourServerFile          = "/usr/local/lib/systemd/system/" + ourServer
	// serversSettings have to be equal on all servers of the real K3s.
	serversSettings = "disable: [coredns, servicelb, traefik, local-storage, metrics-server]\ndisable-network-policy: true\n"
)

// packagedAgent is a K3s agent with the package of the last release. With K3S_BIN it is a real one, beside a real server.
// Otherwise it is a script, and the only host.
type packagedAgent struct {
	*machine
	fleet *fleet
	// server is nil without a real K3s. packages is a folder that the hosts have from their start.
	server   *machine
	packages string
}

func bootPackagedAgent(t *testing.T) packagedAgent {
	if lab.why != "" {
		t.Skip("SKIPPED: " + lab.why)
	}
	a := packagedAgent{packages: t.TempDir()}
	released := buildLastRelease(t)
	buildDeb(t, filepath.Join(released, "tree"), filepath.Join(released, "suffrage"), a.packages, releasedVersion)
	buildDeb(t, "../..", filepath.Join(lab.dir, "release", "suffrage"), a.packages, testedVersion)

	if program := os.Getenv(k3s.Variable); program != "" {
		a.bootRealK3s(t, program)
		return a
	}
	a.machine = boot(t, "h1", mesh+"11", a.packages)
	a.fleet = &fleet{t: t, names: []string{"h1"}, hosts: map[string]*machine{"h1": a.machine}}
	a.put("/usr/local/bin/k3s", k3sProgram)
	a.run("chmod", "0755", "/usr/local/bin/k3s")
	a.put(k3sConfig, "node-ip: "+a.address+"\n")
	a.runInstaller()

	a.installPackage(releasedVersion)
	a.put("/etc/suffrage/kubeconfig", kubeconfig)
	a.run("chmod", "0600", "/etc/suffrage/kubeconfig")
	a.put("/etc/suffrage/roster.yaml", "hosts:\n"+a.run("suffrage", "identity", "init", "--host", "h1", "--address", a.address))
	a.put("/etc/suffrage/suffrage.yaml", fmt.Sprintf(k3sSettings, a.address))
	a.run("sh", "-ec", "suffrage standby prepare; systemctl start suffrage-agent")
	a.fleet.asHost()
	return a
}

func (a *packagedAgent) bootRealK3s(t *testing.T, program string) {
	root, image := runLabScript(t, "tools/pods.sh"), makePodImage(t)
	a.fleet = &fleet{t: t, names: []string{"h1", "h2"}, hosts: map[string]*machine{}}
	for i, name := range a.fleet.names {
		m := assembleFrom(t, root, name, fmt.Sprintf("%s%d", podsMesh, i+11), a.packages)
		m.prepareNode(image)
		m.outside("install", program, filepath.Join(m.dir, "root/usr/local/bin/k3s"))
		m.power()
		m.put(k3sConfig, "node-ip: "+m.address+"\n")
		a.fleet.hosts[name] = m
	}
	a.server, a.machine = a.fleet.hosts["h1"], a.fleet.hosts["h2"]
	a.server.put(k3sConfig, "node-ip: "+a.server.address+"\n"+serversSettings)
	a.server.must(a.server.installK3s("server", "K3S_TOKEN='secret'\n", "--cluster-init"))
	a.runInstaller()

	a.server.run("dpkg", "-i", filepath.Join(a.packages, releasedVersion+".deb"))
	a.server.enter("sudo suffrage init")
	a.installPackage(releasedVersion)
	a.enter(hint(t, a.server.enter("sudo suffrage host invite"), joinLine))
	a.server.run("systemctl", "stop", controllerUnit) // the test gives the orders
}

// runInstaller runs K3s's installer for the agent. The token is a flag, as in many guides.
func (a packagedAgent) runInstaller(flags ...string) {
	server := absentServer
	if a.server != nil {
		server = a.server.address
	}
	a.must(a.installK3s("agent", "K3S_URL='https://"+server+":6443'\n", append([]string{"--token", "secret"}, flags...)...))
}

// installPackage installs a version of Suffrage, which must restart no K3s.
func (a packagedAgent) installPackage(version string) {
	a.t.Helper()
	processes := func() string { return a.show(ownersAgent, "MainPID") + " " + a.show(ourServer, "MainPID") }
	before := processes()
	a.t.Log(a.run("sh", "-ec", "dpkg -i "+filepath.Join(a.packages, version+".deb")+" 2>&1"))
	if after := processes(); after != before {
		a.t.Errorf("K3s had the processes %s, and has %s after version %s was installed", before, after, version)
	}
}

// promote gives the host a vote by the order of a swap.
func (a packagedAgent) promote() {
	order := host.Order{Verb: membership.StartMember, Term: 1, Operation: "op1",
		Peers: map[string]string{a.name: "https://" + a.address + ":2380"}}
	if a.server == nil {
		order.Peers["h2-0a1b2c3d"] = "https://" + absentServer + ":2380"
		a.fleet.orderWithoutCluster(order)
	} else {
		order.Term, order.Peers["h1"] = 100, "https://"+a.server.address+":2380"
		a.put(k3sConfig, "node-ip: "+a.address+"\n"+serversSettings) // this order carries none
		a.orderUnderLease(a.fleet.as(a.server), "h1", a.server.leaseAt(a.server), order)
	}
	a.awaitServer()
}

func (a packagedAgent) awaitServer() {
	a.t.Helper()
	polltest.Until(a.t, 5*lasting, "K3s's server runs", func() bool {
		time.Sleep(time.Second / 4)
		return a.show(ourServer, "ActiveState") == "active"
	})
}

// awaitMaxPods waits until K3s's server runs with this limit.
func (a packagedAgent) awaitMaxPods(limit string) {
	a.t.Helper()
	if a.server == nil {
		a.run("grep", "max-pods="+limit, "/run/k3s.server")
		return
	}
	a.awaitCommand("k3s kubectl get node h2 -o jsonpath={.status.capacity.pods} | grep -x " + limit)
}

// awaitProblem waits until the agent reports this code about K3s's units, and standby check has these words. Both may be empty.
func (a packagedAgent) awaitProblem(code, words string) {
	a.t.Helper()
	client := a.fleet.client
	if a.server != nil {
		client = a.fleet.as(a.server)
	}
	eventually(a.t, "the agent reports "+code, func() bool {
		report, err := client.Pull(a.t.Context(), a.name, 0)
		got := ""
		for _, p := range report.Facts.K3sProblems {
			if strings.HasPrefix(p.Code, "unit-") {
				got = p.Code
			}
		}
		return err == nil && got == code
	})
	if got := a.findUnitDifference(); !strings.Contains(got, words) || words == "" && got != "" {
		a.t.Errorf("standby check says %q, want %q", got, words)
	}

	isRefused := false
	for _, c := range a.amiss() {
		isRefused = isRefused || words != "" && strings.Contains(c.Found, words)
	}
	if isRefused != (code == "unit-condition") {
		a.t.Errorf("with %s, standby check fails: %t", code, isRefused)
	}
	if code != "" {
		a.t.Log(a.try("suffrage", "standby", "check"))
	}
}

func (a packagedAgent) sh(script string) { a.t.Helper(); a.run("sh", "-ec", script) }

// What the owner has tied to K3s's unit, and has done to either unit, outlasts an upgrade, a promotion and Suffrage's removal.
func TestOwnersChangesReachOurUnit(t *testing.T) {
	part.In(part.HostsFollow, part.RealK3sUnits)
	if ranBeside(t) {
		return
	}
	a := bootPackagedAgent(t)

	t.Log("A unit mounts the volumes before K3s.")
	a.put("/etc/systemd/system/volumes.service", "[Unit]\nBefore="+ownersAgent+"\n[Install]\nRequiredBy="+ownersAgent+
		"\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=sleep 3\nExecStart=touch /run/volumes\n")
	a.sh("systemctl enable --now volumes.service")
	a.installPackage(testedVersion)
	a.awaitProblem("", "")
	a.sh("! grep -w secret " + ourServerFile)

	t.Log("A boot would not find our unit.")
	a.put("/etc/systemd/system/usr-local-lib.mount", "[Mount]\nWhat=/usr/local/lib\nWhere=/usr/local/lib\nOptions=bind\n")
	a.sh("systemctl daemon-reload; systemctl start usr-local-lib.mount")
	a.awaitProblem("unit-condition", "before /usr/local/lib is mounted")
	a.sh("systemctl stop usr-local-lib.mount; rm /etc/systemd/system/usr-local-lib.mount")

	t.Log("It finds a unit on a filesystem that is there from the start.")
	a.sh("mv /usr/local/lib/systemd " + a.packages + "; ln -s " + a.packages + "/systemd /usr/local/lib; systemctl daemon-reload")
	if got := a.findUnitDifference(); got != "" {
		t.Errorf("standby check says %q", got)
	}
	a.sh("rm /usr/local/lib/systemd; mv " + a.packages + "/systemd /usr/local/lib; systemctl daemon-reload")

	t.Log("The installer runs again, and the data disk gets into fstab. Nobody runs a command of Suffrage.")
	a.sh("rm /etc/systemd/system-generators/systemd-fstab-generator; mkdir /srv/disk /srv/data; " +
		"echo '/srv/disk /srv/data none bind,x-systemd.required-by=" + ownersAgent + " 0 0' >/etc/fstab")
	a.runInstaller("\\\n# more pods\n--kubelet-arg", "max-pods=200")
	a.sh("systemctl enable volumes.service")
	process := a.show(ownersAgent, "MainPID")
	eventually(t, "our unit follows", func() bool { return strings.Contains(a.show(ourServer, "ExecStart"), "max-pods=200") })
	a.awaitProblem("", "")
	if now := a.show(ownersAgent, "MainPID"); now != process {
		t.Errorf("K3s's agent was process %s, and is %s", process, now)
	}

	a.promote()
	a.awaitMaxPods("200")
	a.put("/etc/systemd/system/k3s-agent.service.d/probe.conf",
		"[Service]\nExecStartPre=/bin/sh -c 'test -e /run/volumes || touch /srv/too-early'\n")
	a.sh("systemctl daemon-reload")
	eventually(t, "our unit follows", func() bool { return strings.Contains(a.show(ourServer, "ExecStartPre"), "too-early") })

	t.Log("On a host that has moved, a difference is a warning.")
	a.put("/etc/systemd/system/part.service", "[Unit]\nPartOf="+ownersAgent+"\n[Service]\nExecStart=sleep infinity\n")
	a.sh("systemctl daemon-reload; systemctl start part.service")
	a.awaitProblem("unit-differs", "ConsistsOf (part.service)")
	a.sh("sed -i 's/^PartOf=.*/& " + ourServer + "/' /etc/systemd/system/part.service; systemctl daemon-reload")
	a.awaitProblem("", "")

	t.Log("A stop of the idle unit does not reach the voter through a helper of both.")
	a.put("/etc/systemd/system/helper.service", "[Unit]\nBefore="+ownersAgent+"\nPartOf="+ownersAgent+" "+ourServer+
		"\n[Install]\nRequiredBy="+ownersAgent+"\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=true\n")
	a.sh("systemctl enable --now helper.service; systemctl start suffrage-follow.service")
	a.awaitProblem("", "")
	process = a.show(ourServer, "MainPID")
	a.sh("systemctl stop " + ownersAgent)
	if now := a.show(ourServer, "MainPID"); now != process {
		t.Errorf("K3s's server was process %s, and is %s", process, now)
	}

	t.Log("Our unit does not pull in a helper that would start the owner's.")
	a.sh("sed -i 's/^PartOf=.*/Wants=" + ownersAgent + "/' /etc/systemd/system/helper.service; systemctl daemon-reload")
	a.sh("systemctl start suffrage-follow.service")
	if pulled := a.show(ourServer, "Wants") + a.show(ourServer, "Requires"); strings.Contains(pulled, "helper") {
		t.Errorf("our unit pulls in %s", pulled)
	}
	a.awaitProblem("unit-differs", "helper.service")
	a.sh("systemctl disable helper.service; rm /etc/systemd/system/helper.service; systemctl stop helper; systemctl daemon-reload")
	a.awaitProblem("", "")

	t.Log("An invalid line costs the owner's unit only a drop-in. Ours stays as it was.")
	const typo = "/etc/systemd/system/k3s-agent.service.d/typo.conf"
	a.put(typo, "[Service]\nWorkingDirectory=srv\nNice=5\n")
	a.sh("systemctl daemon-reload; systemctl start suffrage-follow.service")
	if state := a.show(ourServer, "LoadState"); state != "loaded" {
		t.Errorf("our unit is %s", state)
	}
	a.sh("rm " + typo + "; systemctl daemon-reload")

	t.Log("An upgrade keeps an edit of our unit, in the form of either release.")
	for _, version := range []string{releasedVersion, testedVersion} {
		a.installPackage(version)
		a.sh("sed -i 's|^ExecStart=.*|& --kubelet-arg max-pods=222|' " + ourServerFile + "; systemctl daemon-reload")
		a.installPackage(testedVersion)
		if start := a.show(ourServer, "ExecStart"); !strings.Contains(start, "max-pods=222") {
			t.Errorf("after an upgrade from version %s our unit starts %s", version, start)
		}
		a.awaitProblem("unit-differs", "ExecStart")
		a.sh("mv " + ourServerFile + " " + ourServerFile + ".edited; suffrage standby prepare")
		if got := a.findUnitDifference(); got != "" {
			t.Errorf("after the remedy standby check says %q", got)
		}
	}

	t.Log("An upgrade enables no K3s that the owner has disabled.")
	a.sh("systemctl disable " + ourServer + " " + ownersAgent)
	a.installPackage(testedVersion)
	for _, unit := range []string{ourServer, ownersAgent} {
		if state := a.show(unit, "UnitFileState"); state != "disabled" {
			t.Errorf("%s is %s", unit, state)
		}
	}
	a.sh("suffrage standby prepare; systemctl is-enabled " + ourServer)

	t.Log("Without Suffrage the owner's unit is disabled, and ours pulls in what that one needs.")
	a.sh("dpkg -r suffrage; ! systemctl is-enabled " + ownersAgent)
	a.reboot()
	a.awaitServer()
	a.sh("systemctl is-active srv-data.mount; test -e /run/volumes; test ! -e /srv/too-early")

	t.Log("A mount that has left fstab holds nothing up, and neither does a service that is gone.")
	a.sh("systemctl disable volumes.service; rm /etc/fstab /etc/systemd/system/volumes.service")
	a.reboot()
	a.awaitServer()
}

// buildLastRelease returns the folder with the program and the tree of the last release.
func buildLastRelease(t *testing.T) string {
	t.Helper()
	releases, err := os.ReadFile("../upgrade/releases.txt")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(releases)), "\n")
	return runLabScript(t, "released.sh", strings.Fields(lines[len(lines)-1])[0])
}
