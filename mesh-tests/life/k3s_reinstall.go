package life

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
)

// The steps in which hosts get K3s anew, and the fleet goes on.

func (h *host) k3sRole() string {
	if h.isServer {
		return "server"
	}
	return "agent"
}

// reinstallK3s uninstalls K3s on a host, and installs it again: with the host's first line, or in its present role.
func (l *life) reinstallK3s(a args) {
	h := a.hosts[0]
	desk := l.takeK3sOff(h)
	if a.word == "present-role" || h.firstRole == h.k3sRole() && !h.founded {
		l.installK3s(h, h.k3sRole(), desk)
		l.awaitK3s(h)
		return
	}

	// The first install command is wrong for this host now. Following Suffrage's advice may change the voters.
	l.keepsRoles = false
	server := desk
	if h.founded {
		server = nil
	}
	l.installK3s(h, h.firstRole, server)
	l.finishStart(h)
}

// takeK3sOff uninstalls K3s and deletes the Node, as K3s's documentation asks before a host joins again. Meanwhile status
// has to name a host of the fleet. It returns the server to join at.
func (l *life) takeK3sOff(h *host) *host {
	desk := l.otherServer(h)
	l.uninstallK3s(h)
	if h.member.Load() {
		l.awaitK3sProblem(desk, h, "k3s-missing")
		l.checkTruth(desk)
	}
	l.removeNode(desk, h)
	return desk
}

// joinWithBootstrapToken installs a standby again, with a token that admits only agents. Then that token ends.
func (l *life) joinWithBootstrapToken(a args) {
	h := a.hosts[0]
	desk := l.takeK3sOff(h)
	url := l.configureK3s(h, "agent", desk)
	h.k3sToken = secureToken.FindString(l.typeK3s(desk, "k3s token create --ttl 1h"))
	l.runInstaller(h, "agent", url)
	l.awaitK3s(h)

	_, secret, _ := strings.Cut(h.k3sToken, "::")
	l.typeK3s(desk, "k3s token delete "+secret)
}

var secureToken = regexp.MustCompile(`K10\S+::\S+`)

// restoreAnew uninstalls K3s on all servers, and restores its snapshot into a new installation on one. The others are
// installed again too. K3s's documentation gives these steps for new hosts, and for a way back to an older version.
func (l *life) restoreAnew(a args) {
	const saved = "/root/snapshot"
	first, others := a.hosts[0], l.otherVoters(a.hosts[0])
	snapshot, kept := l.saveK3sSnapshot(first)
	l.typeK3s(first, "cp "+snapshot+" "+saved)
	token := first.serverToken()

	l.checkWrites()
	for _, h := range append(slices.Clone(others), first) {
		l.uninstallK3s(h)
	}
	l.clients.allowLoss(kept)

	l.stageInstaller(first, "server", l.configureK3s(first, "server", nil))
	l.typeK3s(first, "INSTALL_K3S_SKIP_START=true "+first.installLine)
	l.typeK3s(first, "k3s server --cluster-reset --cluster-reset-restore-path="+saved+" --token="+token)
	l.clients.record()
	l.tryStart(first, "systemctl start k3s")
	l.awaitK3s(first)
	l.letControllerAct(first)

	for _, h := range others {
		l.installK3s(h, "server", first)
		l.awaitK3s(h)
	}
	l.acceptCluster(first)
}

// awaitK3sProblem waits until status names a host with that problem.
func (l *life) awaitK3sProblem(desk, h *host, code string) {
	err := within(maxGap, func() error {
		s, err := ask[status](desk, "status")
		isNamed := slices.Contains(s.Decision.K3sProblems, k3sProblem{h.Name(), code})
		return cmp.Or(err, failIf(!isNamed, "it has the problems %v", s.Decision.K3sProblems))
	})
	if err != nil {
		l.violate(statusTrue, "status does not say %s of %s: %v", code, h.Name(), err)
	}
}

// reinstallSystem gives a host a fresh system. It joins K3s by K3s's steps, and only then the fleet. A server has to keep
// the member that K3s has given it.
func (l *life) reinstallSystem(a args) {
	h := a.hosts[0]
	desk := l.desk(h)
	l.reinstall(h)
	l.removeNode(desk, h)
	l.installK3s(h, h.k3sRole(), desk)
	l.awaitK3s(h)
	h.lost = false

	before := l.memberID(h)
	lines := findJoinLines(l.typeAndObey(desk, "sudo suffrage host invite").printed)
	l.need(l.join(h, &lines, "", l.typeAndObey))
	l.recover(selfRepair)
	if after := l.memberID(h); after != before {
		l.violate(nothingUnasked, "%s had the member %x when it came back to the fleet, and now has %x", h.Name(), before, after)
	}
}

// memberID returns 0 for a host that is no member of etcd.
func (l *life) memberID(h *host) (id uint64) {
	l.require(nothingUnasked, func() error {
		ctx, cancel := context.WithTimeout(l.t.Context(), callTimeout)
		defer cancel()
		list, err := l.clients.etcd.MemberList(ctx)
		if err != nil {
			return err
		}
		for _, m := range list.Members {
			if strings.HasPrefix(m.Name, h.Name()+"-") {
				id = m.ID
			}
		}
		return nil
	})
	return id
}
