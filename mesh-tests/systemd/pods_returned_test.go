package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/k3s/additions"
	"suffrage/membership"
	"suffrage/mesh-tests/part"
)

const (
	k3sTombstone = "/var/lib/rancher/k3s/server/db/etcd/tombstone"
	fenceFile    = "/var/lib/suffrage/fence.json"
)

// bootWithoutPods boots a whole K3s with Suffrage in dry-run. Its kubelets have nothing to run.
func bootWithoutPods(t *testing.T) cluster {
	t.Helper()
	c := newCluster(t)
	c.bootHosts(func(m *machine) { m.put(k3sManifest+".skip", "") })
	c.joinAll()
	c.configure(`agent: {period: 100ms, ping_timeout: 2s}
etcd: {timeout: 4s}
controller: {round: 2s, host_timeout: 4s, soak: 5s, limits: {storage_quota: 268435456, memory_used_max: 1}}`)
	c.suffrage(append([]string{"host", "eligible"}, c.names...)...)
	return c
}

// TestPodsRemovedServersReturn removes servers while they are off, in dry-run, and switches them on again. Only the one
// that its owner has removed may join again.
func TestPodsRemovedServersReturn(t *testing.T) {
	part.In(part.RealK3sRemoved)
	if ranAlone(t) {
		return
	}
	c := bootWithoutPods(t)
	c.checkReplacedServerStaysOff()
	c.checkStrayVoterIsRemoved()
	c.checkOwnersRemovalIsLeftAlone()
	c.checkDeadServerBecomesAgent()
	if history := c.suffrage("history"); strings.Contains(history, "mode active") {
		t.Errorf("the mode has changed: %s", history)
	}
}

// checkReplacedServerStaysOff replaces h1, which has the CA. So it cannot verify the host list that says so.
func (c cluster) checkReplacedServerStaysOff() {
	h1, h2 := c.hosts["h1"], c.hosts["h2"]
	h2.statusHint("CA on h1, with a copy on h2, h3")
	h1.switchOff()
	c.voters = []string{"h2", "h3", "h4"}
	c.suffrage("host", "replace", "h1", "--confirm", "replace h1")
	c.awaitMembers("h2", "h3", "h4")

	h1.powerWithoutWait()
	h1.leaveTombstone()
	for range 2 {
		h1.switchOff()
		h1.powerWithoutWait()
		h1.awaitRefusedStart("h1 was taken out of its fleet")
	}
	h1.run("sh", "-c", "! systemctl is-active k3s-agent")

	// It gets a new disk, and only one agent of three can tell it.
	h1.run("sh", "-ec", "systemctl stop k3s; systemctl reset-failed; rm -r /var/lib/rancher/k3s/server/db")
	for _, name := range []string{"h3", "h4"} {
		c.hosts[name].run("systemctl", "stop", agentUnit)
	}
	hint(c.t, h1.refused("sudo suffrage standby before-start"), `h1\s+was\s+taken\s+out`)
	for _, name := range []string{"h3", "h4"} {
		c.hosts[name].run("systemctl", "start", agentUnit)
	}
	c.wantMembers("h2", "h3", "h4")
}

// checkStrayVoterIsRemoved lets h1 join as it does without the checks, and types what status prints.
func (c cluster) checkStrayVoterIsRemoved() {
	h1, h2 := c.hosts["h1"], c.hosts["h2"]
	h1.run("sh", "-ec", "rm /etc/systemd/system/k3s.service.d/suffrage-start.conf; systemctl daemon-reload")
	h1.put(k3sConfig+".d/zz-join.yaml", "server: https://"+h2.address+":6443\n")
	h1.run("systemctl", "start", "--no-block", "k3s")
	c.awaitMembers("h1", "h2", "h3", "h4")
	h1.awaitCommand("systemctl is-active k3s")

	h2.statusHint(`^DEGRADED.* Suffrage had removed it`)
	status := h2.statusText()
	if c.t.Log(h2.run("suffrage", "status")); strings.Contains(status, "suffrage target") {
		c.t.Errorf("status advises a target: %s", status)
	}
	h2.refuses("sudo suffrage host replace h1", "remove-dead h1")

	h1.enter(hint(c.t, status, `sudo systemctl disable --now k3s`))
	h2.statusHint(`^AT RISK`)
	c.t.Log(h2.run("suffrage", "status"))
	h2.statusHint(`suffrage remove-dead h1 --any-mode`)
	c.removeDead("h1")
	c.wantMembers("h2", "h3", "h4")
	h2.statusHint(`^healthy: 3 of 3`)
	h1.switchOff()
}

// checkOwnersRemovalIsLeftAlone deletes the Node of h3, which joins again after a restart.
func (c cluster) checkOwnersRemovalIsLeftAlone() {
	h2, h3 := c.hosts["h2"], c.hosts["h3"]
	h3.run("systemctl", "stop", "k3s")
	h2.awaitCommand(`(exec -a kubectl k3s --kubeconfig /etc/rancher/k3s/k3s.yaml delete node h3 --ignore-not-found)`)
	c.awaitMembers("h2", "h4")
	c.checkEmptyServerWaitsForAnAgent(h3, h2, c.hosts["h4"])

	h3.run("systemctl", "start", "--no-block", "k3s")
	h3.leaveTombstone()
	h3.run("sh", "-c", "test ! -e "+k3sTombstone+" || systemctl restart --no-block k3s")
	c.awaitMembers("h2", "h3", "h4")
	h3.awaitCommand("systemctl is-active k3s")
}

// checkEmptyServerWaitsForAnAgent hides the datastore of a stopped server for a moment. Without an answer it cannot know
// whether it was replaced.
func (c cluster) checkEmptyServerWaitsForAnAgent(m *machine, others ...*machine) {
	const db, check = k3sData + "/server/db", "sudo suffrage standby before-start"
	m.run("mv", db, db+".hidden")
	for _, other := range others {
		other.run("systemctl", "stop", agentUnit)
	}
	wantSaid(c.t, m.refused(check), "no other host confirms", "systemctl start suffrage-agent")
	for _, other := range others {
		other.run("systemctl", "start", agentUnit)
	}
	m.awaitCommand("suffrage standby before-start")
	m.run("mv", "-T", db+".hidden", db)
}

// checkDeadServerBecomesAgent removes h4. Suffrage's agent there starts last, so the checks before K3s's start work alone.
func (c cluster) checkDeadServerBecomesAgent() {
	h4 := c.hosts["h4"]
	h4.run("systemctl", "disable", agentUnit)
	h4.switchOff()
	c.removeDead("h4")

	h4.powerWithoutWait()
	h4.leaveTombstone()
	h4.switchOff()
	reconnect := h4.cutLink()
	h4.powerWithoutWait()
	h4.awaitRefusedStart("no voter has confirmed")
	reconnect()
	h4.awaitRefusedStart("Suffrage has removed its member")

	// Suffrage's agent needs no tombstone, because most starts of K3s leave none.
	h4.run("sh", "-ec", "systemctl stop k3s; systemctl reset-failed; rm "+k3sTombstone+"; systemctl start --no-block k3s")
	h4.awaitRemovedEtcd()
	h4.run("systemctl", "enable", "--now", agentUnit)
	h4.awaitCommand("systemctl is-active k3s-agent")
	h4.run("sh", "-c", "test -s /var/lib/rancher/k3s/server/db/etcd.removed-*/member/snap/db")
	h4.switchOff()
	h4.powerWithoutWait()
	h4.awaitCommand("systemctl is-active k3s-agent")
	c.wantMembers("h2", "h3")
}

// TestPodsPowerCutInASwap cuts the power of all hosts once a swap in dry-run has fenced its outgoing server. That host boots
// first, as a K3s agent, and the only server in its settings never answers it.
func TestPodsPowerCutInASwap(t *testing.T) {
	part.In(part.RealK3sRemoved)
	if ranAlone(t) {
		return
	}
	c := bootWithoutPods(t)
	h1, h3 := c.hosts["h1"], c.hosts["h3"]
	for _, m := range c.hosts { // after the boot the swap stands still, until the test has looked
		m.run("systemctl", "disable", controllerUnit)
	}
	c.await("the swap begins", func() error {
		if len(c.operations()) > 0 {
			return nil
		}
		said, err := h1.try("timeout", "--signal=KILL", "10", "suffrage", "swap", "h3", "h4", "--any-mode", "--yes")
		return fmt.Errorf("%w%s", err, said)
	})
	polltest.Until(t, 8*time.Minute, "h3 is fenced", func() bool {
		_, err := os.Stat(h3.inside(fenceFile))
		return err == nil
	})
	for _, name := range []string{"h3", "h1", "h2", "h4"} {
		c.hosts[name].switchOff()
	}

	h3.powerWithoutWait()
	h3.awaitCommand("journalctl -q -b -u k3s-agent -g 'Running load balancer'")
	own := additions.HostOf(hint(t, h3.run("cat", "/var/lib/suffrage/k3s-agent.yaml"), `https://\S+`))
	h3.outside("ip", "-n", name("h3"), "rule", "add", "to", own, "ipproto", "tcp", "dport", "6443", "unreachable")
	started := h3.show("k3s-agent", "InvocationID")
	for _, name := range []string{"h1", "h2", "h4"} {
		c.hosts[name].powerWithoutWait()
	}
	h1.awaitCommand("systemctl is-active k3s")
	h3.awaitCommand("systemctl is-active k3s-agent")
	if now := h3.show("k3s-agent", "InvocationID"); now != started {
		t.Errorf("K3s's agent on h3 has needed a restart:\n%s", h3.run("journalctl", "-b", "-u", agentUnit))
	}
	t.Log(h3.run("journalctl", "-b", "-u", "k3s-agent", "-g", "knows no server|load balancer|up and running"))

	h1.statusHint("has fenced its etcd")
	if status := h1.statusText(); strings.Contains(status, "until h3 answers") || strings.Contains(status, "remove-dead") {
		t.Errorf("status: %s", status)
	}
	t.Log(h1.run("suffrage", "status"))

	h3.outside("ip", "-n", name("h3"), "rule", "del", "to", own, "ipproto", "tcp", "dport", "6443", "unreachable")
	for _, m := range c.hosts {
		m.run("systemctl", "enable", "--now", controllerUnit)
	}
	c.awaitOperation(0)
	c.wantMembers("h1", "h2", "h4")
	h3.awaitCommand("systemctl is-active k3s-agent")
}

// removeDead removes the member of a host that is off, as soon as the guards allow it.
func (c cluster) removeDead(host string) {
	c.t.Helper()
	desk, line := c.hosts[c.voters[0]], "sudo suffrage remove-dead "+host+" --any-mode"
	confirmation := ""
	c.await("the removal of "+host+" is allowed", func() error {
		said := desk.refused(line)
		if confirmation = regexp.MustCompile(`--confirm "[^"]+"`).FindString(said); confirmation == "" {
			return errors.New(said)
		}
		return nil
	})
	desk.enter(line + " " + confirmation)
}

// awaitRemovedEtcd waits until this start of K3s has run etcd with its datastore, and that has learnt of its removal. If K3s has
// exited then, its next start may have moved the datastore aside.
func (m *machine) awaitRemovedEtcd() {
	m.t.Helper()
	m.awaitCommand(`ls ` + k3sTombstone + ` || ls -d /var/lib/rancher/k3s/server/db/etcd.removed-* ||
		journalctl -q -g 'permanently removed' _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID k3s)`)
}

// leaveTombstone writes the empty file for K3s. K3s does so only if it reads etcd's error before etcd's own loop does.
func (m *machine) leaveTombstone() {
	m.t.Helper()
	m.awaitRemovedEtcd()
	m.run("sh", "-c", "ls -d /var/lib/rancher/k3s/server/db/etcd.removed-* || touch "+k3sTombstone)
}

// awaitRefusedStart waits until K3s's log gives this reason. K3s must not have started in this boot, and its tombstone must stay.
func (m *machine) awaitRefusedStart(reason string) {
	m.t.Helper()
	said := m.awaitCommand(fmt.Sprintf(`log=$(journalctl -q -b -o cat -u k3s -n 40); echo "$log"; [[ $(echo $log) = *%q* ]]`, reason))
	hint(m.t, said, "→")
	if start, err := m.try("journalctl", "-q", "-b", "-u", "k3s", "-g", "Starting k3s v"); err == nil {
		m.t.Errorf("K3s has started on %s: %s", m.name, start)
	}
	m.run("test", "-e", k3sTombstone)
}

// checkMembers compares etcd's members with these hosts. Each has to vote.
func (c cluster) checkMembers(want ...string) error {
	client := c.hosts[c.voters[0]].etcdClient(k3sTLS...)
	ctx, cancel := context.WithTimeout(c.t.Context(), 15*time.Second)
	defer cancel()
	list, err := client.MemberList(ctx)
	if err != nil {
		return err
	}

	var got []string
	for _, m := range list.Members {
		name := membership.NodeOfMember(m.Name)
		if m.IsLearner {
			name += " as a learner"
		}
		got = append(got, name)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		return fmt.Errorf("the members are %q, want %q", got, want)
	}
	return nil
}

func (c cluster) awaitMembers(want ...string) {
	c.t.Helper()
	c.await("the voters are "+strings.Join(want, ", "), func() error { return c.checkMembers(want...) })
}

func (c cluster) wantMembers(want ...string) {
	c.t.Helper()
	if err := c.checkMembers(want...); err != nil {
		c.t.Fatal(err)
	}
}
