package systemd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/mesh-tests/pages"
)

// sshStandIn enters a booted host. Its last two arguments are the host and the command. A host
// without a file of its name is off.
const sshStandIn = `#!/bin/bash
leader=$(cat "${0%/*}/${@: -2:1}" 2>/dev/null) || { echo 'No route to host' >&2; exit 255; }
exec env -i HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin nsenter -t "$leader" -a -- sh -c "${@: -1}"
`

// ansibleConfig has every module's arguments and result printed, so that a code would show.
const ansibleConfig = `[defaults]
interpreter_python = /usr/bin/python3
remote_user = root
verbosity = 3
nocolor = true
internal_poll_interval = 0.02
home = DIR
[ssh_connection]
ssh_executable = DIR/ssh
ssh_args =
pipelining = true
transfer_method = piped
usetty = false
`

// inviteCode matches a code, and no checksum: those have the digits 0, 1, 8 and 9.
var inviteCode = regexp.MustCompile(`\b[a-z2-7]{56}\b`)

// playbook runs Ansible on a fleet, with the inventory and the command of docs/2-install/ansible.md.
type playbook struct {
	*fleet
	dir, program string
	args         []string
}

// ansibleProgram returns the path of ansible-playbook or ansible-lint.
func ansibleProgram(t *testing.T, name string) string {
	t.Helper()
	dir := os.Getenv("SUFFRAGE_ANSIBLE_DIR")
	if dir == "" {
		t.Skip("SKIPPED: SUFFRAGE_ANSIBLE_DIR is not set: run make ansible-test")
	}
	return filepath.Join(dir, name)
}

func newPlaybook(t *testing.T, flavour string, boot func() *fleet) *playbook {
	t.Helper()
	p := &playbook{dir: t.TempDir(), program: ansibleProgram(t, "ansible-playbook")}
	deb := pack(t, "deb")
	if lab.script != nil {
		deb = withLabProgram(t, deb)
	}
	p.fleet = boot()
	inventory := strings.NewReplacer("/tmp/suffrage.deb", deb, "100.64.0.4", p.hosts["h4"].address, "flavour: k3s", "flavour: "+flavour).
		Replace(pages.Blocks(pages.Read(t, "docs/2-install/ansible.md"))[0].Text)
	for name, text := range map[string]string{"ssh": sshStandIn, "ansible.cfg": strings.ReplaceAll(ansibleConfig, "DIR", p.dir), "inventory.yml": inventory} {
		if err := os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	command := pages.Of(t, "TestAnsibleK3s", "docs/2-install/ansible.md")[0].Text
	p.args = strings.Fields(strings.Replace(command, "inventory.yml", filepath.Join(p.dir, "inventory.yml"), 1))[1:]
	return p
}

// withLabProgram returns a copy of the package with the lab program in it, so that its agents follow the script.
func withLabProgram(t *testing.T, deb string) string {
	t.Helper()
	const repack = `dpkg-deb --raw-extract "$0" "$2"
		cp "$1" "$2/usr/bin/suffrage"
		dpkg-deb -Znone --build "$2"
		rm -r "$2"`
	root := filepath.Join(t.TempDir(), "suffrage")
	if out, err := exec.Command("sh", "-ec", repack, deb, lab.program, root).CombinedOutput(); err != nil {
		t.Fatalf("put the lab program into %s: %v: %s", deb, err, out)
	}
	return root + ".deb"
}

// recap is a host's line at the end of a play.
var recap = regexp.MustCompile(`(?m)^(h\d) +: ok=\d+ +changed=(\d+) +unreachable=(\d+) +failed=(\d+)`)

// want runs the documented command with more arguments. The outcome names each host that was
// changed, failed or unreachable, as in "h1 failed, h2 changed". It returns the output.
func (p *playbook) want(outcome string, more ...string) string {
	p.t.Helper()
	return p.wantOf(outcome, append(more, p.args...)...)
}

func (p *playbook) wantOf(outcome string, args ...string) string {
	t := p.t
	t.Helper()
	for name, m := range p.hosts {
		if file := filepath.Join(p.dir, name); m.down() {
			m.must(os.RemoveAll(file))
		} else {
			m.must(os.WriteFile(file, []byte(strconv.Itoa(m.leader)), 0o644))
		}
	}
	cmd := exec.CommandContext(t.Context(), p.program, args...)
	cmd.Dir, cmd.Env = "../..", append(os.Environ(), "LC_ALL=C.UTF-8", "ANSIBLE_CONFIG="+filepath.Join(p.dir, "ansible.cfg"))
	began := time.Now()
	out, err := cmd.CombinedOutput()
	said := string(out)
	lines := recap.FindAllStringSubmatch(said, -1)
	var got []string
	for _, n := range lines {
		switch {
		case n[4] != "0":
			got = append(got, n[1]+" failed")
		case n[3] != "0":
			got = append(got, n[1]+" unreachable")
		case n[2] != "0":
			got = append(got, n[1]+" changed")
		}
	}
	if len(lines) == 0 || strings.Join(got, ", ") != outcome {
		t.Fatalf("%s: %q, want %q: %v\n%s", args, got, outcome, err, said)
	}
	if at := inviteCode.FindStringIndex(said); at != nil {
		t.Errorf("Ansible printed a code: %s", said[max(0, at[0]-500):at[1]])
	}
	t.Logf("%s after %s: %s", args[0], time.Since(began).Round(time.Second), outcome)
	return said
}

// checkReady checks what the inventory asks for, and that no host has logged a code.
func (p *playbook) checkReady() {
	t, h2 := p.t, p.hosts["h2"]
	t.Helper()
	type status struct {
		Mode   string
		Voters int
	}
	if s := says[status](h2, "suffrage", "status"); s != (status{"dry-run", 3}) {
		t.Errorf("the fleet is %+v", s)
	}
	marks := says[[]struct{ Host, Word string }](h2, "suffrage", "host", "list")
	if got := fmt.Sprint(marks); len(marks) != 4 || !strings.Contains(got, "h1 pinned") || strings.Count(got, " eligible") != 3 {
		t.Errorf("the marks are %s", got)
	}
	hint(t, h2.run("suffrage", "config", "show"), `controller.soak +2m0s +fleet`)
	for name, m := range p.hosts {
		if amiss := m.amiss(); len(amiss) > 0 {
			t.Errorf("%s: %v", name, amiss)
		}
		logs := m.run("sh", "-c", "journalctl -o export; cat /etc/suffrage/suffrage.yaml")
		if !strings.Contains(logs, "suffrage standby check") {
			t.Errorf("Ansible's modules do not log on %s, so a code would not show", name)
		}
		if at := inviteCode.FindStringIndex(logs); at != nil {
			t.Errorf("%s has logged a code: %s", name, logs[max(0, at[0]-500):at[1]])
		}
	}
}

// footprint is what a run without changes keeps: processes, the marks and the history.
func (p *playbook) footprint() (all string) {
	p.t.Helper()
	for _, name := range p.names {
		all += p.hosts[name].run("systemctl", "show", "-p", "Id,MainPID", "k3s", "k3s-agent", memberUnit, agentUnit, "suffrage-authority")
	}
	var stored string
	polltest.Every(p.t, time.Second, lasting, "etcd and the API server answer", func() (err error) {
		stored, err = p.hosts["h2"].try("sh", "-c", "suffrage host list -o json && suffrage history -o json")
		return err
	})
	return all + stored
}

// wantNoChange does not take Ansible's word for it.
func (p *playbook) wantNoChange(outcome string, more ...string) {
	p.t.Helper()
	before := p.footprint()
	p.want(outcome, more...)
	if after := p.footprint(); after != before {
		p.t.Errorf("before the run:\n%s\nafter it:\n%s", before, after)
	}
}
