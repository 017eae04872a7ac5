package systemd

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/part"
)

// pack gives a file of `make release` for this machine: "deb", "rpm" or "tar.gz".
func pack(t *testing.T, format string) string {
	t.Helper()
	dir := os.Getenv("SUFFRAGE_PACKAGES")
	if dir == "" {
		t.Skip("SKIPPED: SUFFRAGE_PACKAGES is not set: run make package-test")
	}
	found, _ := filepath.Glob(filepath.Join(dir, "suffrage_*_"+runtime.GOARCH+"."+format))
	if len(found) != 1 {
		t.Fatalf("%s has %v, want one .%s for %s", dir, found, format, runtime.GOARCH)
	}
	return found[0]
}

// receive copies a file into /root of a running host.
func (m *machine) receive(from, name string) {
	m.t.Helper()
	content, err := os.ReadFile(from)
	m.must(err)
	m.put("/root/"+name, string(content))
	m.run("chmod", "0755", "/root/"+name)
}

// elsewhere is what changes with any package and any new user, and empty folders that another
// package owns where rpm is at home.
var elsewhere = []string{"/var/lib/dpkg", "/var/lib/apt", "/var/lib/rpm", "/etc/passwd", "/etc/group", "/etc/shadow", "/etc/gshadow", "/etc/subuid", "/etc/subgid",
	"/etc/.pwd.lock", "/etc/machine-id", "/root/", "/usr/share/fish d", "/usr/share/fish/vendor_completions.d d", "/usr/share/zsh/site-functions d"}

// left is the tree without that.
func (m *machine) left() []string {
	m.t.Helper()
	return slices.DeleteFunc(m.tree(), func(line string) bool {
		return slices.ContainsFunc(elsewhere, func(of string) bool { return strings.Contains(line, of) })
	})
}

// needrestartSkips prints the given units that needrestart's settings exempt. dbus stands for
// the distribution's own entries, which must stay.
const needrestartSkips = `our %nrconf = (override_rc => {qr(^dbus) => 0});
defined(do "/etc/needrestart/conf.d/suffrage.conf") or die "$@ $!";
my %rc = %{$nrconf{override_rc}};
print join " ", grep { my $unit = $_; grep { $unit =~ $_ && !$rc{$_} } keys %rc } @ARGV`

// TestPackage installs each kind of package on a host that has nothing of Suffrage, and takes
// it away again.
func TestPackage(t *testing.T) {
	part.In(part.Package)
	deb, rpm, archive := pack(t, "deb"), pack(t, "rpm"), pack(t, "tar.gz")
	h := boot(t, "h1", "")
	h.receive(deb, "suffrage.deb")
	h.receive(archive, "suffrage.tar.gz")
	before := h.left()
	installed := func(program string) {
		t.Helper()
		for _, unit := range []string{agentUnit, memberUnit, controllerUnit} {
			if got := h.show(unit, "ExecStart"); !strings.Contains(got, "path="+program+" ") {
				t.Errorf("%s starts %s, want %s", unit, got, program)
			}
			if active, enabled := h.show(unit, "ActiveState"), h.show(unit, "UnitFileState"); active != "inactive" || enabled != "disabled" {
				t.Errorf("installed, %s is %s and %s", unit, active, enabled)
			}
		}
		if got := h.run("perl", "-e", needrestartSkips, "dbus.service", agentUnit, memberUnit, "suffrage-run@upgrade.service"); got != "dbus.service "+memberUnit+" suffrage-run@upgrade.service" {
			t.Errorf("needrestart would skip %q", got)
		}
		if said := h.run("runuser", "-u", "suffrage", "--", "suffrage", "version"); !strings.HasPrefix(said, "suffrage version ") {
			t.Error(said)
		}
		if got := strings.TrimSpace(h.run("stat", "-c", "%U:%G %a", "/etc/suffrage")); got != "suffrage:suffrage 750" {
			t.Errorf("/etc/suffrage is %s", got)
		}
		if got := strings.TrimSpace(h.run("stat", "-c", "%U %a", "/etc/suffrage-run")); got != "root 755" {
			t.Errorf("/etc/suffrage-run is %s", got)
		}
	}

	for _, c := range pages.Commands(t, "docs/2-install/k3s.md") {
		if c.RunBy(pages.Packages) && strings.HasPrefix(c.Text, "sudo apt-get install ") {
			h.typed("/root", strings.Replace(c.Text, "./suffrage_*_amd64.deb", "./suffrage.deb", 1))
		}
	}
	installed("/usr/bin/suffrage")
	was := h.left()
	h.run("dpkg", "-i", "/root/suffrage.deb") // as an upgrade
	if diff := cmp.Diff(was, h.left()); diff != "" {
		t.Errorf("installed again, it changed:\n%s", diff)
	}
	h.run("dpkg", "--purge", "suffrage")
	if diff := cmp.Diff(before, h.left()); diff != "" {
		t.Errorf("purged, it left:\n%s", diff)
	}

	// rpm runs out here, and its scripts on the host's files, as when an image is made.
	if _, err := exec.LookPath("rpm"); err != nil {
		t.Error("rpm is missing: make package-test installs it")
	} else {
		root := filepath.Join(h.dir, "root")
		h.outside("rpm", "--root", root, "--nodeps", "-i", rpm)
		h.run("systemctl", "daemon-reload")
		installed("/usr/bin/suffrage")
		h.outside("rpm", "--root", root, "--nodeps", "-e", "suffrage")
		h.run("systemctl", "daemon-reload")
		if diff := cmp.Diff(before, h.left()); diff != "" {
			t.Errorf("erased by rpm, it left:\n%s", diff)
		}
	}

	h.run("userdel", "suffrage")
	h.run("install", "-d", "-m", "0700", "/etc/polkit-1/rules.d")
	h.run("sh", "-c", "cd /root && tar -xzf suffrage.tar.gz && cd suffrage_* && ./install.sh suffrage")
	installed("/usr/local/bin/suffrage")
	if got := h.run("stat", "-c", "%a", "/etc/polkit-1/rules.d"); got != "700\n" {
		t.Errorf("polkit's rules have the mode %s", got)
	}
}

// typed types a command of a page in a folder.
func (m *machine) typed(folder, command string) {
	m.t.Helper()
	if out, err := m.typing(folder, command); err != nil {
		m.t.Fatalf("%v: %s", err, out)
	}
}

// TestPackageOverTheFirstRelease has a host that was set up by hand with the first release.
// The package refuses, and its steps work. It then takes over the program and the units. etcd goes
// on through that, through an upgrade and through a removal, which is refused.
func TestPackageOverTheFirstRelease(t *testing.T) {
	part.In(part.Package)
	deb := pack(t, "deb")
	released := os.Getenv("SUFFRAGE_RELEASED")
	if released == "" {
		t.Skip("SKIPPED: SUFFRAGE_RELEASED is not set: run make package-test")
	}
	f := bootFleet(t, []string{"h1"}, nil)
	h := f.hosts["h1"]
	h.receive(deb, "suffrage.deb")
	h.receive(filepath.Join(released, "suffrage"), "suffrage")
	f.installFrom("/root", "agent:\n  unit: "+memberUnit+"\n")
	f.prepare()
	f.create()
	f.connect()
	h.run("systemctl", "enable", "-q", "--now", controllerUnit)
	eventually(t, "etcd answers", func() bool { _, err := f.etcd.MemberList(t.Context()); return err == nil })

	process := func(unit string) string { return h.show(unit, "MainPID") }
	member, agent, controller := process(memberUnit), process(agentUnit), process(controllerUnit)
	restingFiles := func() []string { // the agent and etcd keep writing theirs
		return slices.DeleteFunc(h.left(), regexp.MustCompile(`/var/lib/suffrage/(agent|etcd|controller)/`).MatchString)
	}
	before := restingFiles()
	refusal := h.refused("dpkg -i /root/suffrage.deb")
	if diff := cmp.Diff(before, restingFiles()); diff != "" || process(controllerUnit) != controller {
		t.Fatalf("the refused package has changed the controller, or files:\n%s", diff)
	}
	h.enter(hint(t, refusal, `sudo systemctl stop \S+`))

	for _, what := range []string{"installed over it", "upgraded"} {
		t.Log(h.run("dpkg", "-i", "/root/suffrage.deb"))
		h.enter(hint(t, refusal, `sudo systemctl start \S+`))
		if got := process(memberUnit); got != member || member == "0" {
			t.Fatalf("%s: etcd was process %s and is %s", what, member, got)
		}
		for unit, was := range map[string]string{agentUnit: agent, controllerUnit: controller} {
			eventually(t, unit+" runs the package's program", func() bool {
				now := process(unit)
				exe, _ := h.try("readlink", "/proc/"+now+"/exe")
				return now != was && strings.TrimSpace(exe) == "/usr/bin/suffrage"
			})
		}
		agent, controller = process(agentUnit), process(controllerUnit)
	}
	h.put("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n")
	h.run("chmod", "0755", "/usr/sbin/policy-rc.d")
	h.run("dpkg", "-i", "/root/suffrage.deb")
	if now := process(agentUnit); now != agent {
		t.Errorf("policy-rc.d forbids restarts, and the agent went from process %s to %s", agent, now)
	}
	h.run("rm", "/usr/sbin/policy-rc.d")
	for _, unit := range []string{agentUnit, memberUnit, controllerUnit} {
		if got := strings.TrimPrefix(h.show(unit, "FragmentPath"), "/usr"); got != "/lib/systemd/system/"+unit || h.show(unit, "UnitFileState") != "enabled" || h.show(unit, "NeedDaemonReload") != "no" {
			t.Errorf("systemd has %s from %s, %s, to be reloaded: %s", unit, got, h.show(unit, "UnitFileState"), h.show(unit, "NeedDaemonReload"))
		}
	}
	if links := h.run("find", "/etc/systemd/system", "-xtype", "l"); links != "" {
		t.Errorf("these links lead nowhere: %s", links)
	}
	if old, now := h.run("/usr/local/bin/suffrage", "version"), h.run("/usr/bin/suffrage", "version"); old != now {
		t.Errorf("/usr/local/bin/suffrage is %s, and /usr/bin/suffrage is %s", old, now)
	}
	if said := h.run("suffrage", "standby", "prepare"); !strings.HasPrefix(said, "nothing to do\n") {
		t.Errorf("it was prepared, and now: %s", said)
	}
	for _, c := range h.amiss() {
		if slices.Contains([]string{"program", "unit", "orders", "directory", "user"}, c.Name) {
			t.Errorf("%+v", c)
		}
	}

	if out, err := h.try("dpkg", "-r", "suffrage"); err == nil || !strings.Contains(err.Error(), "it is this host's etcd") {
		t.Errorf("removed under a running etcd: %s %v", out, err)
	}
	if process(memberUnit) != member || process(agentUnit) != agent {
		t.Error("a refused removal ended a process")
	}
	h.run("systemctl", "stop", memberUnit)
	said := h.run("dpkg", "--purge", "suffrage")
	if !strings.Contains(said, "/var/lib/suffrage stays") {
		t.Errorf("it does not say what stays: %s", said)
	}
	h.run("test", "-d", "/var/lib/suffrage/etcd/member/wal")
	if got := h.run("sh", "-c", "systemctl list-unit-files --no-legend 'suffrage*'; ls /usr/local/bin /usr/bin | grep suffrage || true"); got != "" {
		t.Errorf("purged, it left %s", got)
	}

	h.run("dpkg", "-i", "/root/suffrage.deb")
	h.run("systemctl", "start", memberUnit)
	eventually(t, "etcd answers again, with the same data", func() bool { _, err := f.etcd.MemberList(t.Context()); return err == nil })
}
