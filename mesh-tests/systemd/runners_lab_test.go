package systemd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"suffrage/mesh-tests/kubetest"
	"suffrage/mesh-tests/pages"
)

const playbookPage = "deploy/examples/playbook/README.md"

// runners is the fleet that the playbook in testdata/runners manages: the servers l1 to l3 in Docker, and the native agent h1.
type runners struct {
	cluster
	h1           *machine
	laptops      []project
	ansible, dir string // dir has a copy of the playbook
	// commands and diffs are those of the page that the test has not used yet.
	commands, diffs []string
}

// bootRunners boots the hosts, and lets the playbook make the cluster.
func bootRunners(t *testing.T) *runners {
	r := &runners{ansible: os.Getenv("SUFFRAGE_ANSIBLE_PLAYBOOK"), dir: t.TempDir()}
	if r.ansible == "" {
		t.Skip("SKIPPED: SUFFRAGE_ANSIBLE_PLAYBOOK is not set: run make systemd")
	}
	programs := copyK3s(t)
	d := bootDocker(t, "d1", mesh+"13", programs)
	for i := 1; i <= 3; i++ {
		r.laptops = append(r.laptops, d.newProject(fmt.Sprint("l", i), fmt.Sprint(mesh, 20+i), "server"))
	}
	h1 := assembleFrom(t, d.root, "h1", mesh+"11", programs) // that root has Python
	r.h1, r.cluster = h1, cluster{&fleet{t: t, voters: []string{"h1"}, hosts: map[string]*machine{"h1": h1}}}
	h1.power()
	h1.installByHand()
	h1.put("/usr/local/bin/k3s", strings.ReplaceAll(k3sStandIn, "DIR", programs))
	h1.run("sh", "-ec", "chmod +x /usr/local/bin/k3s; mkdir -p /etc/rancher/k3s")
	h1.outside("install", filepath.Join(filepath.Dir(os.Getenv(kubetest.Variable)), "kubectl"), h1.inside("/usr/local/bin"))

	h1.must(os.CopyFS(r.dir, os.DirFS("testdata/runners")))
	for name, text := range map[string]string{
		"ssh": sshStandIn, "d1": strconv.Itoa(d.leader), "h1": strconv.Itoa(h1.leader),
		"ansible.cfg": strings.ReplaceAll(ansibleConfig, "DIR", r.dir),
		"lab.yml":     fmt.Sprintf("{mesh: %q, programs: %q}", mesh, programs),
	} {
		h1.must(os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o755))
	}
	r.play("ansible-playbook -i inventory.yml site.yml --skip-tags take,release")
	h1.put(adminConfig, r.laptops[0].sh("cat /srv/docker/volumes/l1_server-data/_data/server/cred/admin.kubeconfig"))
	r.asAdmin(`echo '{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "fleet-regrade"}}' |
		kubectl -n kube-system create --validate=false -f -`)

	for _, b := range pages.Blocks(pages.Read(t, playbookPage)) {
		if b.Typed() {
			r.commands = append(r.commands, b.Commands()...)
		} else if b.Language == "diff" {
			r.diffs = append(r.diffs, b.Text)
		}
	}
	return r
}

// play runs a command line that begins with ansible-playbook. It has to succeed.
func (r *runners) play(command string) {
	r.t.Helper()
	r.t.Log(command)
	cmd := exec.CommandContext(r.t.Context(), r.ansible, append(strings.Fields(command)[1:], "-e", "@lab.yml")...)
	cmd.Dir = r.dir
	cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8", "ANSIBLE_VERBOSITY=0", "ANSIBLE_CONFIG="+filepath.Join(r.dir, "ansible.cfg"))
	if out, err := cmd.CombinedOutput(); err != nil {
		r.t.Fatalf("%v\n%s", err, out)
	}
}

// asAdmin runs a script in which kubectl asks l2, which keeps its vote.
func (r *runners) asAdmin(script string) (out string) {
	r.t.Helper()
	kubectl := fmt.Sprintf(`kubectl() { command kubectl --kubeconfig %s -s https://%s:6443 "$@"; }; `, adminConfig, r.laptops[1].address)
	r.await(script, func() (err error) {
		out, err = r.h1.try("sh", "-ec", kubectl+script)
		return err
	})
	return out
}

// nextCommand returns the page's next command, which has to contain these words.
func (r *runners) nextCommand(words string) (command string) {
	r.t.Helper()
	if len(r.commands) == 0 || !strings.Contains(r.commands[0], words) {
		r.t.Fatalf("%s goes on with %q, want %q", playbookPage, r.commands, words)
	}
	command, r.commands = r.commands[0], r.commands[1:]
	return command
}

// applyNextDiff makes the page's next change in a file of the playbook.
func (r *runners) applyNextDiff(file string) {
	r.t.Helper()
	if len(r.diffs) == 0 {
		r.t.Fatalf("%s shows no change of %s", playbookPage, file)
	}
	var before, after string
	for line := range strings.Lines(r.diffs[0]) {
		if line[0] != '+' {
			before += line[1:]
		}
		if line[0] != '-' {
			after += line[1:]
		}
	}
	r.diffs = r.diffs[1:]
	r.edit(file, before, after)
}

// edit replaces a text that a file of the playbook has once.
func (r *runners) edit(file, before, after string) {
	r.t.Helper()
	path := filepath.Join(r.dir, file)
	text, err := os.ReadFile(path)
	r.h1.must(err)
	if n := strings.Count(string(text), before); n != 1 {
		r.t.Fatalf("%s has %q %d times", file, before, n)
	}
	r.h1.must(os.WriteFile(path, []byte(strings.Replace(string(text), before, after, 1)), 0o644))
}
