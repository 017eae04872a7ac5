package systemd

import (
	"testing"
	"time"

	"suffrage/mesh-tests/part"
)

// These old voters cannot get the proof from the host of the restore when they start. They do not start at all, because they
// have only slept, or they do not know that host.

// TestOldVotersWake restores a backup on a standby while all voters sleep. They wake one after the other.
func TestOldVotersWake(t *testing.T) {
	part.In(part.HostsOldVoters)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3", "h4")
	h1, h4 := f.hosts["h1"], f.hosts["h4"]
	threeVoters(f)
	h1.waitHealthy(3)
	h1.saveBundle(h4)
	h4.enter(joinLines.FindString(h1.enter("sudo suffrage host invite")))

	h4.restoreWhileAsleep(memberUnit, h1, f.hosts["h2"], f.hosts["h3"])
}

// TestPodsOldServersWake does the same on a K3s agent, whose proof the servers confirm over a slow link.
func TestPodsOldServersWake(t *testing.T) {
	part.In(part.RealK3sUnaware)
	c := newCluster(t)
	c.bootHosts(func(*machine) {})
	c.joinAll()
	h1, h4 := c.hosts["h1"], c.hosts["h4"]
	h1.saveBundle(h4)

	defer h4.delay(150 * time.Millisecond)()
	h4.restoreWhileAsleep("k3s", c.hosts["h2"], c.hosts["h3"], h1) // h1 leads K3s's controllers, so it may exit by itself
}

// restoreWhileAsleep restores the bundle on this host. Each of three old voters must then stop before the next one wakes. The second
// one restarts before its network is back.
func (m *machine) restoreWhileAsleep(unit string, old ...*machine) {
	m.t.Helper()
	var reconnect, thaw []func()
	for _, voter := range old {
		reconnect, thaw = append(reconnect, voter.cutLink()), append(thaw, voter.freeze())
	}
	m.enter(m.confirmed(restoreLine))

	for i, voter := range old {
		if thaw[i](); i == 1 {
			before := voter.show(unit, "MainPID")
			voter.run("systemctl", "restart", "--no-block", unit)
			voter.awaitCommand("systemctl show -P MainPID " + unit + " | grep -vx -e 0 -e " + before)
		}
		reconnect[i]()
		if i < 2 {
			voter.waitAgentLogs("etcd was stopped")
		}
		voter.statusHint("^REPLACED: " + m.name + " replaced this cluster")
		eventually(m.t, "etcd is off on "+voter.name, func() bool { return voter.show(unit, "MainPID") == "0" })
	}
	m.statusHint(`^AT RISK`)
}

// TestCutOffOldVoterStartsAgain gives the proof to a voter that cannot reach the other two. It cannot tell that from a sleep, so it
// stops. Their cluster keeps serving, and takes it back.
func TestCutOffOldVoterStartsAgain(t *testing.T) {
	part.In(part.HostsOldVoters)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3", "h4")
	h1, h2, h3, h4 := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"], f.hosts["h4"]
	threeVoters(f)
	h1.waitHealthy(3)
	h1.saveBundle(h4)
	h4.enter(joinLines.FindString(h1.enter("sudo suffrage host invite")))
	reconnectH4 := h4.cutLink()
	h4.enter(h4.confirmed(restoreLine))

	reconnectH1 := h1.cutFrom(h2, h3)
	reconnectH4()
	h1.waitAgentLogs("etcd was stopped")
	h2.statusHint(`^REPLACED: .* AT RISK: 2 of 3 voters answer`)
	_, stop := numberedWrites(t, h2.etcdClient(ownTLS...))
	stop()

	reconnectH1()
	h1.statusHint(`^REPLACED: .* AT RISK: 2 of 3 voters answer`)
	h1.enter("sudo systemctl start " + memberUnit)
	h1.waitAgentLogs("etcd keeps running")
	h1.statusHint(`^REPLACED: .* healthy: 3 of 3 voters answer`)
}

// TestOldVotersAskARejoinedHost restores a plain snapshot on a new machine. A standby joins it, and it goes off.
func TestOldVotersAskARejoinedHost(t *testing.T) {
	part.In(part.HostsOldVoters)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3", "h4", "h5")
	h1, h4, h5 := f.hosts["h1"], f.hosts["h4"], f.hosts["h5"]
	old := []*machine{h1, f.hosts["h2"], f.hosts["h3"]}
	threeVoters(f)
	h1.waitHealthy(3)
	h4.enter(joinLines.FindString(h1.enter("sudo suffrage host invite")))

	h5.restoreSnapshotOf(old)
	hint(t, h4.rejoin(h5), passesProofOn)
	h5.switchOff()

	for _, m := range old {
		m.power()
	}
	for _, m := range old {
		eventually(t, "the etcd of "+m.name+" refuses to start", func() bool { return m.show(memberUnit, "ExecMainStatus") == "3" })
		m.statusHint(`^REPLACED: ` + h5.address + ` replaced this cluster`)
	}
}

// TestJoiningARehearsalKeepsNoVoterOff moves two standbys into a fleet that was restored on an isolated machine. The real fleet
// serves. Only the first standby cannot see that.
func TestJoiningARehearsalKeepsNoVoterOff(t *testing.T) {
	part.In(part.HostsOldVoters)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3", "h4", "h5", "h6")
	h1, h4, h5, h6 := f.hosts["h1"], f.hosts["h4"], f.hosts["h5"], f.hosts["h6"]
	voters := []*machine{h1, f.hosts["h2"], f.hosts["h3"]}
	threeVoters(f)
	h1.waitHealthy(3)
	for _, standby := range []*machine{h4, h6} {
		standby.enter(joinLines.FindString(h1.enter("sudo suffrage host invite")))
	}
	h1.saveBundle(h5)

	reconnectH4, reconnectH5 := h4.cutFrom(voters...), h5.cutFrom(voters...)
	h5.enter(h5.confirmed(restoreLine))
	hint(t, h4.rejoin(h5), passesProofOn)
	reconnectH4()
	reconnectH5()
	wantSaid(t, h6.rejoin(h5), "h6 passes on no proof of a restore, because etcd still runs on h1")
	h6.run("test", "!", "-e", "/var/lib/suffrage/fleet/former-fleets.json")

	for _, m := range voters {
		m.waitAgentLogs("etcd keeps running")
	}
	for _, m := range voters {
		m.switchOff()
	}
	for _, m := range voters {
		m.power()
	}
	for _, m := range voters {
		m.statusHint(`^REPLACED: .* healthy: 3 of 3 voters answer`)
	}
}

// TestPodsOldServersAskARejoinedAgent restores a plain snapshot on a new machine, and a K3s agent joins it. That agent's proof needs
// a confirmation, so the new cluster stays on. Then one old server joins by K3s's own steps, and must be able to restart.
func TestPodsOldServersAskARejoinedAgent(t *testing.T) {
	part.In(part.RealK3sUnaware)
	c := newCluster(t)
	c.bootHosts(func(*machine) {})
	c.joinAll()
	h1, h2, h4 := c.hosts["h1"], c.hosts["h2"], c.hosts["h4"]
	old := []*machine{h1, h2, c.hosts["h3"]}
	h5 := assemble(t, "h5", podsMesh+"15")
	h5.prepareNode(makePodImage(t))
	h5.power()
	h5.outside("install", findK3sForKubelets(t), h5.inside("/usr/local/bin/k3s"))
	h5.put("/etc/rancher/k3s/audit.yaml", h1.run("cat", "/etc/rancher/k3s/audit.yaml"))
	h5.put(k3sConfig, "node-ip: "+h5.address+"\n"+serverSettings)
	h5.enableK3s("server", "K3S_TOKEN='secret'\n")
	h5.installByHand()

	h5.restoreSnapshotOf(old)
	hint(t, h4.rejoin(h5), passesProofOn)
	for _, m := range old {
		m.power()
	}
	for _, m := range old {
		m.statusHint(`^REPLACED: ` + h5.address + ` replaced this cluster`)
		m.awaitCommand("journalctl -q -b -u k3s -g cluster-replaced -n 1 | grep .")
		if said, err := m.try("journalctl", "-q", "-b", "-u", "k3s", "-g", "Starting k3s v"); err == nil {
			t.Errorf("K3s has started on %s: %s", m.name, said)
		}
	}
	wantSaid(t, h1.refused("sudo suffrage leave"), "A restore on "+h5.address+" has replaced")

	h2.enter("sudo systemctl stop k3s && sudo rm -r /var/lib/rancher/k3s/server/db")
	h2.run("sed", "-i", "s/"+h1.address+"/"+h5.address+"/", k3sConfig)
	h2.run("systemctl", "start", "--no-block", "k3s")
	c.awaitK3s(h2)
	h2.run("systemctl", "restart", "--no-block", "k3s") // a cluster of two has no quorum meanwhile
	h2.awaitCommand("journalctl -q -b -u k3s -g 'Starting k3s v' | sed 1d | grep .")
	c.awaitK3s(h2)
}

// restoreSnapshotOf saves a snapshot on the first voter, switches all of them off, and restores it on this host.
func (m *machine) restoreSnapshotOf(voters []*machine) {
	m.t.Helper()
	saved := voters[0].enter("sudo suffrage snapshot save --dir /root/saved")
	m.receive(voters[0].inside(hint(m.t, saved, `/root/saved/\S+\.db`)), "snapshot.db")
	for _, voter := range voters {
		voter.switchOff()
	}
	m.enter(m.confirmed("sudo suffrage init --from /root/snapshot.db"))
}

const passesProofOn = "gives the other old hosts the proof"

// rejoin moves this host of a lost fleet to the restored one, and returns what the command says.
func (m *machine) rejoin(restorer *machine) string {
	m.t.Helper()
	return m.enter(m.confirmed(hint(m.t, restorer.enter("sudo suffrage host invite"), joinLine) + " --aside"))
}

// cutFrom drops this host's packets to some others.
func (m *machine) cutFrom(others ...*machine) (end func()) {
	changeRoutes := func(verb string) {
		for _, other := range others {
			m.outside("ip", "-n", name(m.name), "route", verb, "blackhole", other.address)
		}
	}
	changeRoutes("add")
	return func() { changeRoutes("delete") }
}
