package life

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// The steps in which K3s's units have to wait for a disk, or must not start at all.

const (
	k3sDataDir = "/var/lib/rancher/k3s"
	// linkedDisk stands for a second disk. The link to it is relative, so the test can follow it from outside.
	linkedDisk = "/var/lib/ssd"
	linkToDisk = "ln -s ../ssd/k3s " + k3sDataDir
	moveToDisk = "mkdir -p " + linkedDisk + " && mv " + k3sDataDir + " " + linkedDisk + "/k3s && " + linkToDisk
)

// lateDiskUnit hides the disk for the first 20 seconds of each boot. At the first one it moves K3s's data there.
const lateDiskUnit = `[Unit]
Before=k3s.service k3s-agent.service suffrage-agent.service
[Service]
ExecStartPre=/bin/sh -c 'test -L ` + k3sDataDir + ` || { ` + moveToDisk + `; }'
ExecStartPre=mount -t tmpfs late ` + linkedDisk + `
ExecStart=/bin/sh -c 'sleep 20; umount ` + linkedDisk + `'
[Install]
WantedBy=multi-user.target
`

// bootWithLateDisks links K3s's data directory to a disk that comes late, on every host, and reboots them all.
func (l *life) bootWithLateDisks(args) {
	hosts := l.runningK3sHosts()
	for _, h := range hosts {
		l.put(h, "/etc/systemd/system/late-disk.service", lateDiskUnit, 0o644)
		l.typeK3s(h, "systemctl enable late-disk")
	}
	l.restartHosts(hosts...)

	// Nobody types anything: K3s without Suffrage needs no command either.
	for _, h := range hosts {
		l.awaitK3s(h)
	}
	for _, h := range hosts {
		journal, err := h.sh("journalctl -q -b -o cat -u k3s -u k3s-agent")
		l.must(err)
		if strings.Contains(journal, "cannot join: ") {
			l.violate(adviceWorks, "while its disk was late, K3s's journal on %s advised another server", h.Name())
		}
	}
}

// installWithoutStart uninstalls K3s, reboots, and installs each role without starting it. No K3s may run then. In the
// end the host gets K3s in its present role again.
func (l *life) installWithoutStart(a args) {
	h, isLinked := a.hosts[0], a.word == "linked"
	role := h.k3sRole()
	if isLinked {
		l.typeK3s(h, "systemctl stop k3s k3s-agent")
		l.typeK3s(h, "sh -c '"+moveToDisk+"'")
	}
	desk := l.takeK3sOff(h)

	// The role that the host was installed in comes last, because it would replace what the other one has to meet.
	roles := []string{"server", "agent"}
	if h.firstRole == "server" {
		slices.Reverse(roles)
	}
	for _, later := range roles {
		l.restartHosts(h)
		if isLinked {
			l.typeK3s(h, "sh -c 'mkdir -p /var/lib/rancher && "+linkToDisk+"'")
		}
		l.stageInstaller(h, later, k3sURL(desk))
		l.typeK3s(h, "INSTALL_K3S_SKIP_START=true "+h.installLine)
		l.checkNoK3sStarts(h, later)
		l.uninstallK3s(h)
	}

	l.installK3s(h, role, desk)
	l.awaitK3s(h)
}

// checkNoK3sStarts waits for longer than two of systemd's retries.
func (l *life) checkNoK3sStarts(h *host, role string) {
	time.Sleep(hold)
	started, err := h.sh("systemctl show -P ExecMainPID k3s k3s-agent")
	running, listErr := h.sh(listK3sProcesses)
	l.must(cmp.Or(err, listErr))
	if running != "" || slices.ContainsFunc(strings.Fields(started), func(pid string) bool { return pid != "0" }) {
		l.violate(k3sWorks, "K3s has started on %s, which was installed as %s with INSTALL_K3S_SKIP_START:\n%s", h.Name(), role, h.k3sLog())
	}
}
