package systemd

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/internal/base/poll/polltest"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/part"
)

const allChanged = "h1 changed, h2 changed, h3 changed, h4 changed"

func TestAnsibleLint(t *testing.T) {
	part.In(part.Ansible)
	cmd := exec.Command(ansibleProgram(t, "ansible-lint"), "--offline", "--strict", "--profile", "production")
	cmd.Dir = t.TempDir() // it writes a cache beside the files
	if err := os.CopyFS(cmd.Dir, os.DirFS("../../deploy/ansible")); err != nil {
		t.Fatal(err)
	}
	cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8", "PATH="+filepath.Dir(cmd.Path)+":"+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// TestAnsibleK3s sets up a running K3s with one play. After a swap the role and the owner's own K3s
// playbook run again.
func TestAnsibleK3s(t *testing.T) {
	part.In(part.Ansible)
	p := newPlaybook(t, "k3s", func() *fleet { return bootK3s(t, "h1", "h2", "h3", "h4") })
	h1, h2, h4 := p.hosts["h1"], p.hosts["h2"], p.hosts["h4"]
	for _, m := range p.hosts {
		m.run("sh", "-c", "rm -r /usr/local/bin/suffrage /etc/suffrage && userdel suffrage")
	}
	h4.put("/etc/rancher/k3s/config.yaml", "node-ip: "+mesh+"44\n") // as if that were its LAN

	pages.Compare(t, "docs/2-install/ansible.md", "ansible-playbook -i inventory.yml deploy/ansible/site.yml", p.want(allChanged))
	p.checkReady()
	hint(t, h4.run("suffrage", "standby", "check"), "node-ip "+h4.address)

	p.swapK3s(h1, h4)
	p.wantNoChange("")

	running := func() string {
		return h1.run("systemctl", "show", "-p", "Id,MainPID", "k3s", "k3s-agent") + h4.run("systemctl", "show", "-p", "Id,MainPID", "k3s", "k3s-agent")
	}
	before := running()
	for _, name := range []string{"h1", "h4"} {
		if p.installK3s(name) == nil {
			t.Errorf("K3s's installer started the old role on %s", name)
		}
	}
	said := p.wantOf("h1 failed, h4 failed", "mesh-tests/systemd/testdata/k3s-again.yml", "-i", filepath.Join(p.dir, "inventory.yml"), "-e", "address="+h1.address)
	hint(t, said, "Assertion failed on job for k3s.service")
	hint(t, said, "Assertion failed on job for k3s-agent.service")
	if after := running(); after != before {
		t.Errorf("before the owner's playbook:\n%s\nafter it:\n%s", before, after)
	}
	h1.reboot()
	eventually(t, "K3s's agent runs on h1", func() bool { return h1.show("k3s-agent", "ActiveState") == "active" })
	h1.run("test", "-f", "/var/lib/rancher/k3s/server/db/etcd/member")
	if got := h2.k3sVoters(); len(got) != 3 || got["h1"] != 0 || h1.show("k3s", "MainPID") != "0" {
		t.Errorf("the voters are %v, and the server of h1 is %s", got, h1.show("k3s", "ActiveState"))
	}
}

// k3sVoters returns the member ID of each host that votes.
func (m *machine) k3sVoters() map[string]uint64 {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), lasting)
	defer cancel()
	list, err := m.k3sEtcd().MemberList(ctx)
	m.must(err)
	voters := map[string]uint64{}
	for _, member := range list.Members {
		if name, _, _ := strings.Cut(member.Name, "-"); !member.IsLearner {
			voters[name] = member.ID
		}
	}
	return voters
}

// swapK3s gives the orders of a swap. A controller would refuse it, because h2 and h3 are etcd-only.
func (f *fleet) swapK3s(out, in *machine) {
	t, h2 := f.t, f.hosts["h2"]
	t.Helper()
	agents, peers := f.as(h2), map[string]string{}
	for name, m := range f.hosts {
		peers[name] = "https://" + m.address + ":2380"
	}
	give := func(m *machine, o host.Order) {
		t.Helper()
		o.Term, o.Operation = 1, "op1"
		apiServer := in
		if o.Verb == membership.StartMember {
			apiServer = out
		}
		m.orderUnderLease(agents, h2.name, h2.leaseAt(apiServer), o)
	}
	give(in, host.Order{Verb: membership.StartMember, Peers: peers})
	polltest.Every(t, time.Second, 2*lasting, in.name+" has an API server", func() error {
		_, err := in.try("sh", "-c", "journalctl -q -u k3s -g 'kube-apiserver is ready' | grep -q .")
		return err
	})
	eventually(t, in.name+" votes", func() bool { return h2.k3sVoters()[in.name] != 0 })
	member, leader := h2.k3sVoters()[out.name], out.k3sEtcd()
	polltest.NoError(t, lasting, out.name+" does not lead, so its removal causes no election", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), lasting/4)
		defer cancel()
		if _, err := leader.MoveLeader(ctx, h2.k3sVoters()["h2"]); !errors.Is(err, rpctypes.ErrNotLeader) {
			return err
		}
		return nil
	})
	give(out, host.Order{Verb: membership.Fence, Member: etcd.ID(member)})
	client := h2.k3sEtcd()
	polltest.Every(t, time.Second, lasting, out.name+" is removed", func() error {
		if h2.k3sVoters()[out.name] == 0 {
			return nil
		}
		_, err := client.MemberRemove(t.Context(), member) // etcd refuses while a voter is new
		return err
	})
	delete(peers, out.name)
	give(out, host.Order{Verb: membership.Retire, Member: etcd.ID(member), Peers: peers})
	eventually(t, "K3s's agent runs on "+out.name, func() bool {
		return out.show("k3s-agent", "ActiveState") == "active" && slices.Contains([]string{"inactive", "failed"}, out.show("k3s", "ActiveState"))
	})
}

// TestAnsibleFoundsOnce sets up a fleet with Suffrage's etcd, and then loses its first host.
func TestAnsibleFoundsOnce(t *testing.T) {
	part.In(part.Ansible)
	if ranBeside(t) {
		return
	}
	p := newPlaybook(t, "etcd", func() *fleet { return bootFleet(t, []string{"h1", "h2", "h3", "h4"}, nil) })
	h1, h2, h3 := p.hosts["h1"], p.hosts["h2"], p.hosts["h3"]
	// Short windows let a swap begin soon.
	for _, m := range p.hosts {
		m.run("sh", "-c", "useradd --system suffrage && install -d -o suffrage -g suffrage -m 0750 /etc/suffrage")
		m.putQuickSettings()
	}

	fresh := h1.left()
	hint(t, p.want(allChanged, "--check"), "would run: suffrage init, suffrage host eligible, suffrage host pin")
	hint(t, p.want("h2 failed, h3 failed", "--limit=h2,h3"), "a new fleet needs h1 too")
	if diff := cmp.Diff(fresh, h1.left()); diff != "" {
		t.Errorf("check mode changed:\n%s", diff)
	}
	said := p.want("h1 failed, h2 changed, h3 changed, h4 changed", "-e", "suffrage_flavour=k3s") // they get only the package
	hint(t, said, "No K3s server runs etcd on h1")
	forK3s := filepath.Join(p.dir, "for-k3s.yml")
	h1.must(os.WriteFile(forK3s, []byte("suffrage: {hosts: {h1: {suffrage_for_k3s: true}, h2: {suffrage_for_k3s: true}}}"), 0o644))
	p.want(allChanged, "-i", forK3s)
	p.checkReady()
	for name, m := range p.hosts {
		if _, err := m.try("test", "-e", datastoreDropIn); (err == nil) != (m == h1 || m == h2) {
			t.Errorf("K3s's drop-in on %s: %v", name, err)
		}
	}
	p.wantNoChange("h4 changed", "--check", "--limit=h4", "-e", `{"suffrage_settings": {"snapshots.keep": 9}}`)

	h2.run("suffrage", "mode", "active", "--yes")
	cluster{p.fleet}.operate("swap", "h3", "h4")
	h2.run("suffrage", "mode", "dry-run")
	h3.run("systemctl", "disable", "-q", "--now", agentUnit) // as after an interrupted join
	p.want("h3 changed", "--limit=h3,h4")
	if agent, member := h3.show(agentUnit, "ActiveState"), h3.show(memberUnit, "MainPID"); agent != "active" || member != "0" {
		t.Errorf("h3 lost its vote: its agent is %s, and its etcd is process %s", agent, member)
	}

	h1.switchOff()
	p.want("h1 failed", "--limit=h1,h3")

	// h1 comes back empty. It cannot be told from the first host of a new fleet, unless others answer.
	h1.outside("umount", "--recursive", filepath.Join(h1.dir, "root"))
	h1.must(os.RemoveAll(h1.dir))
	h1.newDisk()
	h1.power()
	hint(t, p.want("h1 failed", "--limit=h1"), "sudo suffrage host replace h1")
	for _, name := range p.names[1:] {
		p.hosts[name].switchOff()
	}
	hint(t, p.want("h1 failed, h2 failed, h3 failed, h4 failed"), "h2, h3, h4 could have a fleet already")
	if got := h1.run("sh", "-c", "find /etc/suffrage /var/lib/suffrage* -name ca.crt -o -name hosts.signed -o -name wal; true"); got != "" {
		t.Errorf("h1 has %s", got)
	}
}
