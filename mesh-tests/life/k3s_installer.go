package life

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// K3s's install.sh and the uninstall scripts that it writes, and the role that each host runs afterwards.

// runInstaller installs and starts K3s. If Suffrage refuses the start, the owner does what the unit's journal says.
func (l *life) runInstaller(h *host, role, url string) {
	l.stageInstaller(h, role, url)
	l.tryStart(h, h.installLine)
}

// After a restart, a K3s agent may tell systemd that it is ready only with its kubelet's next report. By default that takes
// five minutes.
const (
	kubeletReportsFile = "/var/lib/rancher/k3s/agent/etc/kubelet.conf.d/50-reports.conf"
	kubeletReports     = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nnodeStatusReportFrequency: 20s\n"
)

// stageInstaller gives the host K3s's program, and notes its line for the installer.
func (l *life) stageInstaller(h *host, role, url string) {
	h.StageK3s()
	l.put(h, kubeletReportsFile, kubeletReports, 0o644)
	h.installLine, h.followed = l.renderInstallLine(h, role, url), nil
}

func (l *life) renderInstallLine(h *host, role, url string) string {
	variables, flags := "INSTALL_K3S_SKIP_DOWNLOAD=true"+when(h.k3sToken != "", " K3S_TOKEN="+h.k3sToken), " --cluster-init"
	if url != "" {
		variables, flags = variables+" K3S_URL="+url, ""
	}
	return fmt.Sprintf("%s sh %s %s%s", variables, l.lab.Installer, role, flags)
}

// rerunInstaller repeats a host's line for the installer, which is how K3s's documentation upgrades it. K3s has to restart
// in its present role.
func (l *life) rerunInstaller(a args) {
	h := a.hosts[0]
	before := l.k3sInvocation(h)
	h.followed = nil
	line := "INSTALL_K3S_FORCE_RESTART=true " + h.installLine // as for a new version
	if h.hasLeftMoved() {
		l.failInstaller(h, line)
	} else {
		l.tryStart(h, line)
	}
	l.awaitK3s(h)

	if l.k3sInvocation(h) == before {
		l.violate(k3sWorks, "K3s has not restarted on %s, so it would still run the old version", h.Name())
	}
}

// k3sInvocation identifies the present start of K3s in the host's role.
func (l *life) k3sInvocation(h *host) string {
	id, err := h.sh("systemctl show -P InvocationID k3s" + when(!h.isServer, "-agent"))
	l.must(err)
	return id
}

// tryStart types a line that starts K3s's unit. If that is refused, it follows the advice in the journal, and leaves the
// next try to finishStart.
func (l *life) tryStart(h *host, line string) {
	began := time.Now()
	h.nextStart = ""
	if l.tryK3s(h, line).ok() {
		return
	}

	advised, refused := l.awaitRefusal(h, began)
	if !refused {
		return // K3s has failed by itself, and systemd starts it again. The caller waits for that
	}
	if len(advised) == 0 {
		l.giveUp(adviceWorks, "K3s's start is refused on %s, and its journal names no command:\n%s", h.Name(), h.k3sLog())
		return
	}
	if slices.Contains(h.followed, advised[0].line) {
		l.giveUp(adviceWorks, "K3s's start is still refused on %s after %q:\n%s", h.Name(), h.followed, h.k3sLog())
		return
	}
	h.followed = append(h.followed, advised[0].line)
	r := l.obey(advised[0])

	// The advice has started K3s, perhaps in the other role, or it names the unit to start.
	next := slices.Concat(hintsOf(h, r.printed), advised[1:])
	if i := slices.IndexFunc(next, func(a hint) bool { return strings.Contains(a.line, "systemctl start ") }); i >= 0 {
		h.nextStart = strings.TrimPrefix(next[i].line, "sudo ")
	}
}

// finishStart starts K3s again after each refusal.
func (l *life) finishStart(h *host) {
	for h.nextStart != "" {
		l.tryStart(h, h.nextStart)
	}
}

var (
	// refusedStart is what systemd logs for an assertion, or for a check before the start.
	refusedStart = regexp.MustCompile(`Assertion failed|Control process exited|Skipped due to 'exec-condition'`)
	// k3sOwnLine begins a line that K3s, etcd or Kubernetes has logged.
	k3sOwnLine = regexp.MustCompile(`(?m)^(time=".*level=[a-z]|\{"|[IWEF]\d{4} ).*\n`)
)

// awaitRefusal reads the journal of K3s's unit after a start that has failed. A refusal's reason may come a little later.
func (l *life) awaitRefusal(h *host, since time.Time) (advised []hint, refused bool) {
	script := fmt.Sprintf("journalctl -q -o cat -u %s --since @%d", h.k3sUnit, since.Unix())
	journal := ""
	err := within(maxGap, func() error {
		all, err := h.sh(script)
		journal = k3sOwnLine.ReplaceAllString(all, "")
		refused = refusedStart.MatchString(journal)
		advised = findWaysOn(h, journal)
		return cmp.Or(err, failIf(refused && len(advised) == 0, "it names no command"))
	})
	l.transcribe("%s$ %s\n%s[error: %v]", h.Name(), script, journal, err)
	return advised, refused
}

// findWaysOn returns the commands in a refusal that change something. Those for a reinstalled host come first, because
// these steps have no other trouble.
func findWaysOn(h *host, printed string) []hint {
	var hints []hint
	for _, line := range unwrap(printed) {
		if strings.Contains(line, "was reinstalled") {
			hints = append(hints, hintsOf(h, line)...)
		}
	}
	hints = append(hints, hintsOf(h, printed)...)
	return slices.DeleteFunc(hints, func(a hint) bool { return runs(a.line, readOnly...) })
}

func (l *life) typeAndObey(h *host, line string) result { return l.obey(hint{advice{line: line}, h}) }

// obey types advice. If that is refused, it follows the refusal's advice first. No refusal may lead back to an earlier one.
func (l *life) obey(a hint, refused ...string) result {
	h := cmp.Or(l.host(a.where), a.from)
	if a.where == aVoter {
		h = l.desk(a.from)
	}
	what := "on " + h.Name() + ": " + a.line
	if slices.Contains(refused, what) {
		l.giveUp(adviceWorks, "the refusals are a circle: %s → %s", strings.Join(refused, " → "), what)
		return result{code: 1}
	}

	r := l.enter(h, a.line, nil)
	l.note("%s: exit code %d", what, r.code)
	if !r.ok() {
		next := findWaysOn(h, r.printed)
		if len(next) == 0 {
			l.giveUp(adviceWorks, "%s fails, and names no way on: %s", what, lastLines(r.printed, 8))
			return r
		}
		l.obey(next[0], append(refused, what)...)
		r = l.need(l.enter(h, a.line, nil))
	}

	if runs(a.line, "leave") {
		h.member.Store(false)
		h.equipped, h.image = false, ""
	}
	return r
}

// listK3sProcesses prints the command line of each process of K3s's program.
const listK3sProcesses = `for process in /proc/[0-9]*; do
  case $(readlink $process/exe) in */k3s) tr '\0' ' ' <$process/cmdline; echo ;; esac
done 2>/dev/null; true`

// uninstallScripts has the script of each role.
var uninstallScripts = map[string]string{"server": "/usr/local/bin/k3s-uninstall.sh", "agent": "/usr/local/bin/k3s-agent-uninstall.sh"}

// uninstallK3s runs the scripts that K3s's installer has written. They have to stop K3s, and to delete its data.
func (l *life) uninstallK3s(h *host) {
	if h.hasLeftMoved() && len(h.read(uninstallScripts["server"])) > 0 && len(h.read(uninstallScripts["agent"])) > 0 {
		l.failUninstall(h)
	}
	for _, script := range []string{uninstallScripts["server"], uninstallScripts["agent"]} {
		if len(h.read(script)) == 0 {
			continue
		}
		if script == uninstallScripts["agent"] && h.hasGuardedDatastore() {
			l.giveUpDatastore(h)
		}
		l.typeK3s(h, script)
	}

	err := within(hold, func() error {
		running, err := h.sh(listK3sProcesses)
		return cmp.Or(err, failIf(running != "", "this still runs: %s", oneLine(running)))
	})
	if err != nil {
		l.violate(k3sWorks, "K3s's uninstall script does not stop K3s on %s: %v", h.Name(), err)
	}
	if _, err := h.sh("test ! -e /usr/local/bin/k3s && test ! -e " + k3sServerDir + "db"); err != nil {
		l.violate(k3sWorks, "K3s's uninstall script leaves K3s's program or its datastore on %s", h.Name())
	}
	h.EndPods()
	h.image = ""
}

// hasGuardedDatastore reports whether a host of a fleet has a member's datastore, and no server's unit from the installer.
func (h *host) hasGuardedDatastore() bool {
	const etcd = k3sServerDir + "db/etcd/"
	_, err := h.sh("test -d " + etcd + "member/wal && test ! -e " + etcd + "tombstone && test ! -e /etc/systemd/system/k3s.service && " +
		"test -e /etc/systemd/system/k3s.service.d/suffrage-start.conf")
	return err == nil
}

var deleteDatastore = regexp.MustCompile(`sudo (rm -r \S+)`)

// giveUpDatastore runs the agent's uninstall script on a voter. It has to keep the datastore, and to say how to delete that.
func (l *life) giveUpDatastore(h *host) {
	r := l.tryK3s(h, uninstallScripts["agent"])
	advised := deleteDatastore.FindStringSubmatch(r.printed)
	if r.ok() || advised == nil || !h.hasGuardedDatastore() {
		l.giveUp(k3sWorks, "the agent's uninstall script does not spare the voter %s: %s", h.Name(), lastLines(r.printed, 6))
		return
	}
	l.typeK3s(h, advised[1])
}

// awaitK3s waits until K3s works in the role that the owner has chosen for the host.
func (l *life) awaitK3s(h *host) {
	l.finishStart(h)
	if h.isServer {
		l.awaitK3sServer(h)
		return
	}
	if err := within(kubernetesStart, h.checkK3sUnits); err != nil {
		l.giveUp(k3sWorks, "K3s's agent does not start: %v\n%s", err, h.k3sLog())
	}
}

func (l *life) runningK3sHosts() []*host {
	return slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool { return !h.hasK3s || !h.Running() })
}

// checkK3sRoles checks that each host runs just the unit of its role, and that just the servers are etcd's members.
func (l *life) checkK3sRoles() {
	if !l.setup.has(installer) || l.away != nil {
		return
	}
	if !l.keepsRoles {
		for _, h := range l.members() {
			h.isServer = l.status.role(h.Name()) == "voter"
		}
	}

	err := within(patience, func() error {
		return cmp.Or(append(onEach(l.runningK3sHosts(), (*host).checkK3sUnits), l.checkK3sMembers())...)
	})
	if err != nil {
		l.giveUp(oneRole, "%v", err)
	}
}

func (h *host) checkK3sUnits() error {
	out, err := h.sh("for unit in k3s k3s-agent; do systemctl show -P ActiveState $unit; done")
	if err != nil {
		return err
	}
	if err := checkUnitStates(strings.Fields(out), h.isServer); err != nil {
		return fmt.Errorf("%s %w", h.Name(), err)
	}
	return nil
}

// checkUnitStates takes the states of k3s and k3s-agent. A unit that keeps crashing is "activating".
func checkUnitStates(states []string, isServer bool) error {
	if len(states) != 2 {
		return fmt.Errorf("has the states %q for K3s's two units", states)
	}

	role, own, other := "an agent", states[1], states[0]
	if isServer {
		role, own, other = "a server", other, own
	}
	otherIsOff := other == "inactive" || other == "failed"
	return failIf(own != "active" || !otherIsOff, "should be only %s, but k3s is %s and k3s-agent is %s", role, states[0], states[1])
}

func (l *life) checkK3sMembers() error {
	ctx, cancel := context.WithTimeout(l.t.Context(), callTimeout)
	defer cancel()
	list, err := l.clients.etcd.MemberList(ctx)
	if err != nil {
		return fmt.Errorf("list etcd's members: %w", err)
	}

	var members []string
	for _, m := range list.Members {
		name, _, _ := strings.Cut(m.Name, "-")
		members = append(members, name+when(m.IsLearner, " (a learner)"))
	}
	slices.Sort(members)
	got, want := strings.Join(members, ", "), names(l.chosenServers())
	return failIf(got != want, "the servers should be %s, but etcd's members are %s", want, got)
}

// otherServer returns a server at which the owner runs kubectl for that host. It needs no fleet.
func (l *life) otherServer(h *host) *host {
	if h.member.Load() {
		return l.desk(h)
	}
	return slices.DeleteFunc(l.chosenServers(), func(other *host) bool { return other == h })[0]
}

// chosenServers returns the hosts that the owner wants as K3s's servers.
func (l *life) chosenServers() []*host {
	return slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool { return !h.hasK3s || !h.isServer })
}
