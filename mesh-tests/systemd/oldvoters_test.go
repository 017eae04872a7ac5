package systemd

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
)

// TestOldVotersReturn boots both lost voters after a reset on the third. Then they boot while the survivor
// is away, and form the old cluster. It stops when the survivor is back.
func TestOldVotersReturn(t *testing.T) {
	part.In(part.HostsRecover)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3")
	h1, h2, h3 := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"]
	threeVoters(f)
	h3.waitHealthy(3)
	h1.switchOff()
	h2.switchOff()
	h3.refuses("sudo suffrage status --exit-code", "UNKNOWN: cannot tell")
	lines := joinLines.FindAllString(h3.enter(h3.confirmed("sudo suffrage cluster reset")), -1)
	h3.run("systemctl", "is-enabled", controllerUnit)

	old := []*machine{h1, h2}
	for _, m := range old {
		m.power()
	}
	for _, m := range old {
		eventually(t, "the etcd of "+m.name+" refuses to start", func() bool { return m.show(memberUnit, "ExecMainStatus") == "3" })
		m.run("journalctl", "-q", "-u", memberUnit, "-g", "--aside")
		m.run("test", "-s", "/var/lib/suffrage/etcd/member/snap/db")
		m.statusHint(`^REPLACED: h3 replaced this cluster`)
	}

	h3.run("systemctl", "stop", agentUnit)
	h1.run("systemctl", "restart", memberUnit) // it has stored the proof
	eventually(t, "h1 still refuses", func() bool { return h1.show(memberUnit, "ExecMainStatus") == "3" })
	for _, m := range old {
		m.enter(m.statusHint(`sudo rm -f \S+/replaced.json`))
		m.switchOff()
	}
	for _, m := range old {
		m.power()
	}
	h1.statusHint(`^AT RISK: 2 of 3 voters answer`)
	h3.statusHint(`^OLD CLUSTER RUNS: etcd runs on h1, h2`)
	h1.run("systemctl", "restart", agentUnit) // the record of etcd's start outlasts the agent
	h3.run("systemctl", "start", agentUnit)
	for _, m := range old {
		m.waitAgentLogs("etcd was stopped")
		if state := m.show(memberUnit, "ActiveState"); state != "inactive" {
			t.Errorf("the etcd of %s is %s", m.name, state)
		}
		m.run("test", "-s", "/var/lib/suffrage/etcd/member/snap/db")
		m.statusHint(`^REPLACED: h3 replaced this cluster`)
	}
	h1.refuses("sudo suffrage host replace h3", "h3 replaced this cluster")
	eventually(t, "the alarm of the new fleet ends", func() bool { return strings.HasPrefix(h3.statusText(), "AT RISK") })

	for i, m := range old {
		m.waitRebootCounted()
		m.enter(m.confirmed(lines[i] + " --aside"))
		m.run("systemctl", "is-enabled", controllerUnit)
	}
	h3.waitRegrown(3)
	for _, m := range f.hosts {
		eventually(t, m.name+" knows only the new cluster", func() bool { return strings.HasPrefix(m.statusText(), "healthy: 3 of 3") })
	}
}

// TestOldClusterKeepsServing restores a backup on a standby that is only cut off. The old cluster never loses its
// quorum, so the proof does not stop it, although all its voters have started in the last ten minutes.
func TestOldClusterKeepsServing(t *testing.T) {
	part.In(part.HostsRecover)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3", "h4")
	h1, h4 := f.hosts["h1"], f.hosts["h4"]
	old := []*machine{h1, f.hosts["h2"], f.hosts["h3"]}
	threeVoters(f)
	h1.waitHealthy(3)
	h1.saveBundle(h4)
	h4.enter(joinLines.FindString(h1.enter("sudo suffrage host invite")))
	reconnect := h4.cutLink()
	h4.enter(h4.confirmed(restoreLine))
	reconnect()

	const servesAndAlarms = `^REPLACED: h4 replaced this cluster .* healthy: 3 of 3 voters answer`
	for _, m := range old { // they made the first cluster some minutes ago, so they found none then
		m.waitAgentLogs("etcd keeps running")
	}
	h1.statusHint(servesAndAlarms)

	reconnect = h1.cutLink() // a new agent finds h1 alone, as after a sleep
	h1.run("systemctl", "restart", agentUnit)
	h1.awaitCommand("journalctl -q -g 'etcd keeps running' _PID=" + h1.show(agentUnit, "MainPID") + " | grep .")
	reconnect()
	h1.statusHint(servesAndAlarms)
	for _, m := range old {
		m.reboot()
		m.waitAgentLogs("found the cluster serving when it started")
		m.statusHint(servesAndAlarms)
	}
	_, stop := numberedWrites(t, h1.etcdClient(ownTLS...))
	stop()
	h1.refuses("sudo suffrage status --exit-code", "REPLACED")
	h1.statusHint(servesAndAlarms)
	h4.statusHint(`^OLD CLUSTER RUNS: etcd runs on h1, h2, h3`)

	for _, m := range old { // the proof has expired, so it keeps them off only while h4 serves
		m.switchOff()
	}
	for _, m := range old {
		m.power()
		m.awaitCommand("journalctl -q -b -u " + memberUnit + " -g 'starts by itself' | grep .")
	}
	h4.switchOff()
	h1.statusHint(servesAndAlarms)
	hint(t, h1.enter("sudo suffrage host remove h4"), "its removal ends that alarm")
}

// TestK3sOldServersReturn restores a bundle on a reinstalled server, which can sign nothing. Then it resets that server, and
// K3s gives the cluster the same ID again. Each time, the other two servers return and must stay off.
func TestK3sOldServersReturn(t *testing.T) {
	part.In(part.RealK3sOldVoters)
	if os.Getenv(k3s.Variable) == "" {
		t.Skip("SKIPPED: " + k3s.Variable + " names no K3s, and the stand-in restores no CAs")
	}
	f := bootK3s(t, "h1", "h2", "h3")
	h1, old := f.hosts["h1"], []*machine{f.hosts["h2"], f.hosts["h3"]}
	h1.enter("sudo suffrage init")
	for _, m := range old {
		m.enter(hint(t, h1.enter("sudo suffrage host invite"), joinLine))
	}
	h1.waitHealthy(3)
	h1.saveBundle(old[0])
	files := map[string]string{}
	for _, path := range []string{"/root/fleet.age", "/root/backup.key", "/usr/local/bin/k3s", "/etc/rancher/k3s/config.yaml"} {
		content, err := os.ReadFile(h1.inside(path))
		h1.must(err)
		files[path] = string(content)
	}

	for _, m := range f.hosts {
		m.switchOff()
	}
	f.reinstall("h1").run("rm", "/etc/suffrage/suffrage.yaml") // the lab's settings are for Suffrage's own etcd
	for path, content := range files {
		h1.put(path, content)
	}
	h1.run("chmod", "0755", "/usr/local/bin/k3s")
	h1.enableK3s("server", "", "--cluster-init")
	hint(t, h1.enter(h1.confirmed(restoreLine)), "This host keeps a proof")
	restored := hasWrites(t, h1.etcdClient(k3sTLS...), 0)
	h1.wantKeptOff(old)

	for _, m := range old {
		m.enter(m.confirmed(hint(t, h1.enter("sudo suffrage host invite"), joinLine) + " --aside"))
	}
	h1.waitHealthy(3)
	for _, m := range old {
		m.switchOff()
	}
	h1.enter(h1.confirmed("sudo suffrage cluster reset"))
	if again := hasWrites(t, h1.etcdClient(k3sTLS...), 0); again != restored {
		t.Errorf("the cluster's ID has changed from %x to %x, so the second restore proves nothing", restored, again)
	}
	h1.wantKeptOff(old)
}

// TestK3sOldClusterKeepsServing resets a server that is only cut off. The other four then see both clusters, because those
// have the same CAs. Their cluster may have writes that the new one lacks, so they can still restart.
func TestK3sOldClusterKeepsServing(t *testing.T) {
	part.In(part.HostsK3s, part.RealK3sOldVoters)
	if ranBeside(t) {
		return
	}
	f := bootK3s(t, "h1", "h2", "h3", "h5", "h6")
	h1, h2 := f.hosts["h1"], f.hosts["h2"]
	h1.enter("sudo suffrage init")
	for _, name := range f.names[1:] {
		f.hosts[name].enter(hint(t, h1.enter("sudo suffrage host invite"), joinLine))
	}

	reconnect := h1.cutLink()
	h1.statusHint(`^(UNKNOWN|QUORUM LOST)`)
	h1.enter(h1.confirmed("sudo suffrage cluster reset"))
	reconnect()
	h2.statusHint(`^REPLACED: h1 replaced this cluster`)
	h2.awaitCommand("grep -v unconfirmed /var/lib/suffrage/fleet/replaced.json")

	h2.enter("sudo systemctl restart k3s")
	_, stop := numberedWrites(t, h2.etcdClient(k3sTLS...))
	stop()
}

// wantKeptOff boots old K3s servers after a restore on this host. They must refuse to start, also once this host is away.
func (m *machine) wantKeptOff(old []*machine) {
	m.t.Helper()
	for _, server := range old {
		server.power()
		server.statusHint("^REPLACED: " + m.name + " replaced this cluster")
	}

	reconnect := m.cutLink()
	for _, server := range old {
		since := "@" + strconv.FormatInt(time.Now().Unix()+5, 10) // a check that is under way may have seen this host
		server.awaitCommand("journalctl -q -b -u k3s -g cluster-replaced -n 1 --since " + since + " | grep .")
		if said, err := server.try("journalctl", "-q", "-b", "-u", "k3s", "-g", "Starting k3s v"); err == nil {
			m.t.Errorf("K3s has started on %s: %s", server.name, said)
		}
	}
	reconnect()
}

// waitAgentLogs waits for a line of the agent in this boot.
func (m *machine) waitAgentLogs(words string) {
	m.t.Helper()
	eventually(m.t, "the agent of "+m.name+" logs: "+words, func() bool {
		_, err := m.try("journalctl", "-q", "-b", "-u", agentUnit, "-g", words)
		return err == nil
	})
	m.t.Log(m.run("journalctl", "-q", "-b", "-u", agentUnit, "-g", "replaced"))
}
