package life

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// found boots the hosts, and sets the fleet up as the manual says.
func (l *life) found() {
	f := l.plan.Fleet
	for i := range f.hosts() {
		inDocker := i < l.setup.containers
		h := &host{Machine: l.lab.Boot(i+1, inDocker), inDocker: inDocker}
		l.hosts = append(l.hosts, h)
		if !inDocker {
			h.InstallPackage(l.setup.released)
		}
		if h.small = i >= f.hosts()-f.Small; h.small {
			l.reportSmallMemory(h)
		}
	}
	l.openInbox()
	l.startClients()
	l.ownOutage = true
	if l.setup.has(embedded) {
		for _, h := range l.hosts[:f.Voters] {
			l.startK3sServer(h, l.hosts[0])
		}
		l.startWorkloads(l.hosts[0])
	}
	if l.encryptsSecrets {
		l.typeK3s(l.hosts[0], createSecret)
	}
	l.initFleet(l.hosts[:f.Voters], l.hosts[f.Voters:f.Voters+f.Standbys])
}

// initFleet runs init on the first voter, lets the other hosts join, and sets the plan's mode.
func (l *life) initFleet(voters, standbys []*host) {
	first, line := voters[0], "sudo suffrage init"
	if !l.setup.has(embedded) {
		line += fmt.Sprint(" --voters ", len(voters), l.setup.flags)
	}
	lines := findJoinLines(l.need(l.do(first, line)).printed)
	l.privateKey = regexp.MustCompile(`AGE-SECRET-KEY-\S+`).FindString(l.need(l.do(first, "sudo suffrage snapshot key --new")).printed)
	l.publicKey = regexp.MustCompile(`age1\w+`).FindString(l.need(l.do(first, "sudo suffrage snapshot key")).printed)
	l.joined(first, "")
	for _, h := range slices.Concat(voters[1:], standbys) {
		l.need(l.join(h, &lines, "", l.do))
	}

	for _, h := range standbys {
		l.need(l.do(first, "suffrage host eligible "+h.Name()))
	}
	if len(voters) > 3 {
		l.intent["target"] = []string{fmt.Sprint(len(voters))}
	}
	if mode := l.plan.Fleet.Mode; mode != "dry-run" {
		l.need(l.do(first, "suffrage mode "+mode+" --yes"))
	}
}

// reportSmallMemory gives a host 4 GB. Beside an API server less than the limit of 2 GiB is available.
func (l *life) reportSmallMemory(h *host) {
	const total, idle, serving = 3800 << 20, 3000 << 20, 1700 << 20
	port := apiServerPort
	if l.lab.RealK3s {
		port = controllerManagerPort
	}
	var following sync.WaitGroup
	following.Go(func() {
		for ; l.t.Context().Err() == nil; time.Sleep(time.Second) {
			if h.Listens(port) {
				h.SetMemory(total, serving)
			} else {
				h.SetMemory(total, idle)
			}
		}
	})
	l.t.Cleanup(following.Wait)
}

// join lets a host join with the next of the printed lines, or else with an invitation.
func (l *life) join(h *host, lines *[]string, flags string, enter func(*host, string) result) result {
	l.ensureK3sAgent(h)
	if len(*lines) == 0 {
		invited := l.do(l.desk(h), "sudo suffrage host invite")
		if *lines = findJoinLines(invited.printed); len(*lines) == 0 {
			if invited.ok() {
				l.fail("host invite prints no line for the new host: %s", lastLines(invited.printed, 4))
			}
			return result{printed: invited.printed, code: 1}
		}
	}
	line := (*lines)[0]
	*lines = (*lines)[1:]
	if flags == "" && !strings.HasSuffix(line, l.setup.flags) {
		flags = l.setup.flags
	}
	r := enter(h, line+flags)
	if r.ok() {
		l.joined(h, r.printed)
	}
	return r
}

// joined notes that a host has become part of the fleet. The owner sets its notifications and its backup key if the
// host is new, or if the command has said so.
func (l *life) joined(h *host, printed string) {
	h.member.Store(true)
	h.lost, h.image, l.lastJoin = false, "", time.Now()
	h.stopAPIServer()
	l.startKubeAPIServer(h)
	l.settleBesideK3s(h)
	l.intent.forget(h.Name())
	if l.regrows {
		delete(l.intent, "target")
	}
	h.equipped = h.equipped && !asksForEquipment(printed)
	l.equip(h)
}

func asksForEquipment(printed string) bool {
	return strings.Contains(printed, "notify") || strings.Contains(printed, "snapshot key")
}

func (l *life) equip(h *host) {
	if !h.equipped {
		l.need(l.do(h, "sudo suffrage snapshot key --add "+l.publicKey))
		l.need(l.do(h, "sudo suffrage config set --local notify - <<<"+l.inbox.url))
		h.equipped = true
	}
}

// lose switches a host off, and the owner gives it up.
func (l *life) lose(h *host) {
	h.SwitchOff()
	h.stopAPIServer()
	h.member.Store(false)
	h.lost, h.image = true, ""
}

// reinstall gives a host a new disk with only the package.
func (l *life) reinstall(h *host) {
	l.lose(h)
	h.nodePassword = cmp.Or(string(h.read(nodePasswordFile)), h.nodePassword)
	h.Wipe()
	h.SwitchOn()
	h.equipped, h.hasK3s, h.inDocker = false, false, false
	h.InstallPackage(false)
}

// imaged are the files that differ between two images of a host.
const imaged = "etc/suffrage etc/systemd/system var/lib/suffrage* var/lib/private etc/rancher var/lib/rancher/k3s/server var/lib/rancher/k3s/agent/etc"

// takeImages saves each standby that has no image yet. That includes a host that has just lost its vote.
func (l *life) takeImages() {
	for _, h := range l.withRole("standby") {
		if h.image == "" && l.setup.has(native) {
			h.image = "/root/image.tar"
			_, err := h.sh("cd / && tar -cf " + h.image + " --ignore-failed-read " + imaged + " || [ $? = 1 ]") // 1: a file changed meanwhile
			l.must(err)
		}
	}
}

func (l *life) put(h *host, file, content string, mode os.FileMode) {
	l.must(os.MkdirAll(filepath.Dir(h.Path(file)), 0o755))
	l.must(os.WriteFile(h.Path(file), []byte(content), mode))
}
