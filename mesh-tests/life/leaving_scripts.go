package life

import (
	"crypto/rand"
	"strings"
	"time"
)

// K3s's own scripts and commands on hosts that have left their fleet.

// hasLeftMoved reports whether a host has left, and keeps a role that Suffrage gave it.
func (h *host) hasLeftMoved() bool {
	return !h.member.Load() && len(h.read("/var/lib/rancher/k3s/suffrage-role")) > 0 && h.k3sRole() != h.firstRole
}

// failInstaller types a line for the role that the host does not have. That has to fail, the unit has to end its retries, and
// the journal has to name the restart.
func (l *life) failInstaller(h *host, line string) {
	began := time.Now()
	if r := l.tryK3s(h, line); r.ok() || !strings.Contains(r.printed, "journalctl") {
		l.giveUp(k3sWorks, "K3s's installer restarts nothing on %s, and does not say so: %s", h.Name(), lastLines(r.printed, 3))
		return
	}

	time.Sleep(3 * 5 * time.Second) // three times the unit's RestartSec
	restarts, err := h.sh("systemctl show -P NRestarts " + h.k3sUnit)
	l.must(err)
	if err := h.checkK3sUnits(); err != nil || strings.TrimSpace(restarts) != "1" {
		l.violate(oneRole, "%s on %s has restarted %s times (%v)", h.k3sUnit, h.Name(), oneLine(restarts), err)
	}

	advised, _ := l.awaitRefusal(h, began)
	for _, a := range advised {
		l.typeK3s(h, strings.TrimPrefix(a.line, "sudo "))
		if strings.Contains(a.line, "systemctl restart ") {
			return // the other commands change the role
		}
	}
}

// installBothRoles runs the installer for the role that a host has left in. Then a playbook runs it for the first role again.
func (l *life) installBothRoles(a args) {
	h := a.hosts[0]
	before := l.k3sInvocation(h)
	l.typeK3s(h, l.renderInstallLine(h, h.k3sRole(), k3sURL(l.otherServer(h))))
	l.awaitK3s(h)
	if l.k3sInvocation(h) == before {
		l.violate(k3sWorks, "K3s's installer has not restarted K3s on %s", h.Name())
	}
	l.typeK3s(h, "INSTALL_K3S_SKIP_START=true "+h.installLine)
}

// failUninstall runs the script of the first role, as k3s-ansible's reset does. It has to fail, and to name the other one.
func (l *life) failUninstall(h *host) {
	r := l.tryK3s(h, uninstallScripts[h.firstRole])
	if r.ok() || !strings.Contains(r.printed, "run: sudo "+uninstallScripts[h.k3sRole()]) {
		l.violate(k3sWorks, "K3s's uninstall script leaves K3s on %s, and does not say so: %s", h.Name(), lastLines(r.printed, 4))
	}
}

// rotateTokenWithoutFleet follows K3s's steps on the servers. None may keep an old token of Suffrage.
func (l *life) rotateTokenWithoutFleet(a args) {
	first := a.hosts[0]
	l.k3sPassword = rand.Text()
	l.typeK3s(first, "k3s token rotate --token "+first.serverToken()+" --new-token "+l.k3sPassword)
	for _, h := range l.runningK3sHosts() {
		l.setK3sToken(h, l.tokenFrom(first))
	}
	l.restartK3sServers(l.chosenServers()...)
}
