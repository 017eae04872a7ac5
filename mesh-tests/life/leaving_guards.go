package life

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// The steps in which the owner takes Suffrage away from a host that needs its guards or its settings.

const settingsFile = "/etc/suffrage/suffrage.yaml"

// leaveReplaced resets the cluster to one server. The old servers return, leave their fleet, and join the new one.
func (l *life) leaveReplaced(a args) {
	survivor := a.hosts[0]
	others, voters, lines := l.resetTo(survivor)
	for _, h := range voters {
		h.SwitchOn()
	}
	time.Sleep(hold)
	l.leaveOldServers(survivor, voters)

	// One host keeps the settings that the lab has edited. They must not decide what happens to its datastore.
	l.typeK3s(voters[0], "rm "+settingsFile)
	for _, h := range others {
		l.need(l.join(h, &lines, " --aside", l.do))
		l.observe(survivor)
	}
}

// leaveAfterK3sReset resets the cluster with K3s's own command. The other servers leave the fleet, and do as leave says.
func (l *life) leaveAfterK3sReset(a args) {
	first, others := a.hosts[0], l.otherVoters(a.hosts[0])
	defer l.pauseIf(true)()
	l.resetK3sTo(first, others)

	for i, printed := range l.leaveOldServers(first, others) {
		h := others[i]
		_, rejoin, _ := strings.Cut(printed, "To join the present cluster")
		steps := indentedCommand.FindAllStringSubmatch(rejoin, -1)
		if len(steps) == 0 {
			l.giveUp(adviceWorks, "leave on %s does not say how K3s joins again: %s", h.Name(), lastLines(printed, 8))
		}
		l.setK3sVariable(h, "K3S_URL", k3sURL(first))
		for _, step := range steps {
			l.typeK3s(h, step[1])
		}
		l.awaitK3s(h)
		l.joinAgain(h, first)
	}
	l.acceptCluster(first)
}

// leaveOldServers tries to remove the package from servers whose cluster is over, and lets them leave. Their etcd must
// stay off, also after a reboot. It returns what leave has printed on each.
func (l *life) leaveOldServers(survivor *host, servers []*host) (printed []string) {
	for _, h := range servers {
		removal := l.tryK3s(h, "dpkg --remove suffrage")
		_, err := h.sh("systemctl is-active suffrage-agent")
		if removal.ok() {
			h.InstallPackage(false)
		}
		if removal.ok() || err != nil || !strings.Contains(removal.printed, "suffrage leave") {
			l.violate(oneCluster, "the package's removal from %s has to fail before it stops a service, and to name leave: %s",
				h.Name(), lastLines(removal.printed, 6))
		}

		left := l.typeAndObey(h, leaveLine).printed
		if strings.Contains(left, "systemctl start k3s") {
			l.violate(adviceWorks, "leave on %s advises to start the old datastore: %s", h.Name(), lastLines(left, 2))
			l.tryK3s(h, "systemctl start --no-block k3s")
		}
		printed = append(printed, left)
	}

	l.checkEtcdStaysOff(survivor, servers)
	l.restartHosts(servers...)
	l.checkEtcdStaysOff(survivor, servers)
	return printed
}

func (l *life) checkEtcdStaysOff(survivor *host, servers []*host) {
	time.Sleep(maxGap)
	l.observe(survivor)
	if started := withEtcd(servers); len(started) > 0 {
		l.giveUp(oneCluster, "the old servers %s have left their fleet, and their etcd runs", names(started))
	}
}

// joinAgain lets a host that has left, and whose K3s runs, into the fleet.
func (l *life) joinAgain(h, desk *host) {
	lines := findJoinLines(l.typeAndObey(desk, "sudo suffrage host invite").printed)
	l.need(l.join(h, &lines, "", l.typeAndObey))
}

// leaveUnderPlaybook gives a promoted server the servers' config.yaml, which hides the carried settings. Then Suffrage
// goes, and the agent's file comes back. K3s still has to start with the servers' settings.
func (l *life) leaveUnderPlaybook(a args) {
	h := a.hosts[0]
	desk := l.desk(h)
	l.writeK3sConfig(h, true)
	l.restartK3sServers(h)

	if a.word == "leave" {
		l.typeAndObey(h, leaveLine)
	} else {
		l.typeK3s(h, "dpkg --remove suffrage")
	}

	l.writeK3sConfig(h, false)
	l.restartK3sServers(h)
	if !strings.Contains(string(h.read(k3sServerDir+"db/etcd/config")), "33554432") {
		l.violate(k3sWorks, "K3s on %s has lost the servers' quota for etcd", h.Name())
	}
	l.checkSecrets()

	if a.word == "leave" {
		l.joinAgain(h, desk)
		return
	}
	h.InstallPackage(false)
	states, err := h.sh("systemctl show -P ActiveState -P UnitFileState suffrage-agent suffrage-controller")
	isOff := func(state string) bool { return state == "inactive" || state == "disabled" }
	if err := cmp.Or(err, failIf(slices.ContainsFunc(strings.Fields(states), isOff), "they are %q", strings.Fields(states))); err != nil {
		l.giveUp(nothingUnasked, "the package is back on %s, and Suffrage's services are not: %v", h.Name(), err)
	}
}

// removeFirstServer deletes the Node of a running server that has left, and to which the owner has given no server and no
// token. K3s must refuse to start there until it has both.
func (l *life) removeFirstServer(a args) {
	h := a.hosts[0]
	other := l.otherServer(h)
	l.restartK3sServers(h) // it now has the settings that leave has left
	l.removeNode(other, h)

	for range 2 { // the first start may only write the tombstone
		l.typeK3s(h, "systemctl restart --no-block k3s")
		time.Sleep(maxGap)
	}
	if h.Listens(etcdPort) {
		l.giveUp(oneCluster, "etcd has removed the member of %s, and runs there again:\n%s", h.Name(), h.k3sLog())
	}

	l.typeK3s(h, "systemctl stop k3s")
	l.setK3sVariable(h, "K3S_URL", k3sURL(other))
	l.setK3sToken(h, other.serverToken())
	l.restartK3sServers(h)
}

// checkOtherClusterIsNamed is for a host of the old fleet whose K3s is in a new cluster.
func (l *life) checkOtherClusterIsNamed(h *host) {
	printed := l.printStatus(h).printed
	hints := hintsOf(h, printed)
	isWrong := func(a hint) bool { return !runs(a.line, "leave") && !runs(a.line, readOnly...) }
	if !strings.Contains(printed, "another cluster") || len(hints) == 0 || slices.ContainsFunc(hints, isWrong) {
		l.violate(statusTrue, "status on %s has to name the other cluster, and to advise only leave:\n%s", h.Name(), printed)
	}
}
