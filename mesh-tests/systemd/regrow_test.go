package systemd

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/mesh-tests/part"
)

// waitRegrown waits until the controller has given a restored fleet so many voters. It adds them one at a time.
func (m *machine) waitRegrown(voters int) {
	m.t.Helper()
	m.statusHint(fmt.Sprintf(`healthy: %d of %[1]d voters answer`, voters))
}

// waitAtRest waits until no operation is open and no request is left. It returns the status.
func (m *machine) waitAtRest() string {
	m.t.Helper()
	m.statusHint(`The mode is dry-run, so no vote moves\. The controller runs on`)
	status := m.statusText()
	m.t.Log(status)
	for _, trouble := range []string{"but the target is", "with fewer than 3", "quarantine"} {
		if strings.Contains(status, trouble) {
			m.t.Errorf("status says %q", trouble)
		}
	}
	return status
}

// TestFiveVotersOntoThreeHosts restores a fleet of five in dry-run. It has three voters with three hosts, and five once
// the other two are back.
func TestFiveVotersOntoThreeHosts(t *testing.T) {
	part.In(part.HostsRecover)
	if ranBeside(t) {
		return
	}
	f := bootFleetWith(t, bootQuick, []string{"h1", "h2", "h3", "h4", "h5"}, nil)
	h5 := f.hosts["h5"]
	for i, line := range joinLines.FindAllString(f.hosts["h1"].enter("sudo suffrage init --voters 5"), -1) {
		f.hosts[f.names[i+1]].enter(line)
	}
	if target := says[struct{ Target int }](h5, "suffrage", "target").Target; target != 5 {
		t.Errorf("init --voters 5 has left a target of %d", target)
	}
	acknowledged, stop := numberedWrites(t, h5.etcdClient(ownTLS...))
	stop()
	for _, name := range f.names[:4] {
		f.hosts[name].run("systemctl", "disable", "--now", memberUnit, controllerUnit, agentUnit)
	}
	lines := joinLines.FindAllString(h5.enter(h5.confirmed("sudo suffrage cluster reset")), -1)
	if len(lines) != 4 {
		t.Fatalf("lines for four more voters: %q", lines)
	}
	join := func(i int) {
		m := f.hosts[f.names[i]]
		hint(t, m.enter(m.confirmed(lines[i]+" --aside")), "grows to 5 voters")
	}

	join(0)
	h5.statusHint(`has 1 of its 5 voters, and grows to 3 when 1 more host has joined`)
	join(1)
	h5.waitRegrown(3)
	hint(t, h5.waitAtRest(), `has 3 of its 5 voters, and grows to 5 when 2 more hosts have joined`)
	hasWrites(t, f.hosts["h2"].etcdClient(ownTLS...), acknowledged.Load())

	join(2)
	join(3)
	h5.waitRegrown(5)
	if status := h5.waitAtRest(); strings.Contains(status, "restored fleet") {
		t.Error("status still speaks of the restore")
	}
}

// TestOlderRestoreEndsWell upgrades a fleet that release 5d503ab9 left at one voter: four hosts have joined, and their
// members wait for a fifth. As with the package, the upgrade restarts no member.
func TestOlderRestoreEndsWell(t *testing.T) {
	part.In(part.HostsRecover)
	if lab.why != "" {
		t.Skip("SKIPPED: " + lab.why)
	}
	// The first build needs the network, and the process of ranBeside has none.
	build := exec.Command("../released.sh", "5d503ab9")
	build.Stderr = t.Output()
	released, err := build.Output()
	if err != nil {
		t.Fatalf("mesh-tests/released.sh 5d503ab9: %v", err)
	}
	if ranBeside(t) {
		return
	}
	f := bootFleet(t, []string{"h1", "h2", "h3", "h4"}, nil)
	install := func(m *machine, program string) { m.outside("install", program, m.inside("/usr/local/bin/suffrage")) }
	for _, m := range f.hosts {
		m.installProgram()
		install(m, filepath.Join(strings.TrimSpace(string(released)), "suffrage"))
	}
	h1 := f.hosts["h1"]
	h1.enter("sudo suffrage init")
	h1.run("systemctl", "stop", memberUnit)
	lines := joinLines.FindAllString(h1.enter(h1.confirmed("sudo suffrage init --from own --voters 5")), -1)
	for i, name := range f.names[1:] {
		f.hosts[name].enter(lines[i])
	}
	h1.statusHint(`the only voter answers`)

	for _, m := range f.hosts {
		install(m, lab.program)
		m.run("systemctl", "restart", agentUnit, controllerUnit)
	}
	h1.run("systemctl", "restart", "suffrage-authority")
	h1.waitRegrown(3)
	hint(t, h1.waitAtRest(), `has 3 of its 5 voters, and grows to 5 when 1 more host has joined`)
	eventually(t, "the fourth host is a fenced standby", func() bool {
		fenced := 0
		for _, m := range f.hosts {
			if _, err := m.try("test", "-e", "/var/lib/suffrage/fence.json"); err == nil {
				fenced++
			}
		}
		return fenced == 1
	})

	h1.enter("sudo " + h1.statusHint(`suffrage target 3`))
	if status := h1.waitAtRest(); strings.Contains(status, "restored fleet") {
		t.Error("the fleet still grows after the owner has set a target")
	}
}
