package life

import (
	"regexp"
	"slices"
	"strconv"
)

// The steps in which the owner ends the fleet, or builds K3s's cluster anew.

const leaveLine = "sudo suffrage leave"

// leaveAll follows docs/2-install/uninstall.md. K3s goes on, and each host keeps its role.
func (l *life) leaveAll(args) {
	ca := l.resolve("ca")
	l.need(l.do(l.desk(), "sudo suffrage pause --reason uninstall"))
	for _, h := range l.members() {
		if h != ca {
			l.typeAndObey(h, leaveLine)
		}
	}
	if ca != nil {
		l.leaveIfMember(ca)
	}
}

// purgeAll removes the package, also from hosts that have not left.
func (l *life) purgeAll(args) {
	for _, h := range l.hosts {
		l.typeK3s(h, "dpkg --purge suffrage")
		h.member.Store(false)
		h.equipped, h.image = false, ""
	}
}

// rebuildK3s uninstalls K3s everywhere, and builds a new cluster. The step's word says how many of the first hosts are
// its servers. Hosts that are still in the old fleet have to get out of it, the CA's host first.
func (l *life) rebuildK3s(a args) {
	servers, err := strconv.Atoi(a.word)
	l.must(err)
	hosts := l.runningK3sHosts()
	l.uninstallEverywhere()

	install := func(h *host) {
		switch i := slices.Index(hosts, h); {
		case i == 0:
			l.installK3s(h, "server", nil)
		case i < servers:
			l.installK3s(h, "server", hosts[0])
		default:
			l.installK3s(h, "agent", hosts[0])
		}
	}
	var ca *host
	if len(l.members()) > 0 {
		ca = l.resolve("ca")
	}
	if ca != nil {
		install(ca)
		l.leaveIfMember(ca)
	}
	for _, h := range hosts {
		if h != ca {
			install(h)
		}
		l.awaitK3s(h)
	}
	l.startWorkloads(hosts[0])

	for _, h := range hosts {
		if h.member.Load() {
			l.checkOtherClusterIsNamed(h)
		}
		l.leaveIfMember(h)
	}
}

func (l *life) leaveIfMember(h *host) {
	if h.member.Load() {
		l.typeAndObey(h, leaveLine)
	}
}

// uninstallEverywhere begins with the hosts whose role has changed. Without a quorum their K3s would stop by itself.
func (l *life) uninstallEverywhere() {
	var changed, others []*host
	for _, h := range l.runningK3sHosts() {
		if h.k3sRole() != h.firstRole {
			changed = append(changed, h)
		} else {
			others = append(others, h)
		}
	}

	l.checkWrites()
	for _, h := range append(changed, others...) {
		l.uninstallK3s(h)
		h.firstRole = ""
	}
	l.encryptsSecrets = false
	l.clients.allowLoss(0)
	l.clients.record()
}

// initAgain founds a new fleet on K3s's present cluster.
func (l *life) initAgain(args) {
	if len(l.members()) > 0 {
		l.skip("there is a fleet")
		return
	}
	for _, h := range l.hosts {
		if len(h.read("/usr/bin/suffrage")) == 0 {
			h.InstallPackage(false)
		}
	}

	l.intent, l.regrows = intent{"mode": {"dry-run"}}, false
	l.initFleet(l.chosenServers(), slices.DeleteFunc(l.runningK3sHosts(), func(h *host) bool { return h.isServer }))
}

const dataFence = k3sServerDir + "db/etcd/member"

var indentedCommand = regexp.MustCompile(`(?m)^\s+sudo (.+)$`)

// makeK3sServer types the commands in the fence of a former server. One that has left becomes a server again. In a fleet
// the start is refused, and the advice has to bring K3s's agent back.
func (l *life) makeK3sServer(a args) {
	h := a.hosts[0]
	text := string(h.read(dataFence))
	if text == "" {
		l.skip("%s is no former server", h.Name())
		return
	}
	l.transcribe("%s$ cat %s\n%s", h.Name(), dataFence, text)

	l.setK3sVariable(h, "K3S_URL", k3sURL(l.chosenServers()[0]))
	steps := indentedCommand.FindAllStringSubmatch(text, -1)
	if len(steps) == 0 {
		l.giveUp(adviceWorks, "the fence on %s names no command: %s", h.Name(), oneLine(text))
		return
	}
	for _, step := range steps[:len(steps)-1] {
		l.typeK3s(h, step[1])
	}
	h.isServer, h.followed = !h.member.Load(), nil
	l.tryStart(h, steps[len(steps)-1][1])
	l.awaitK3s(h)
}
