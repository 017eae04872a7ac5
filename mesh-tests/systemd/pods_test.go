package systemd

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/part"
)

// TestPods changes the servers of a whole K3s while pods send requests. The parts share one cluster, and
// each can run alone.
func TestPods(t *testing.T) {
	part.In(part.RealK3sPods)
	c := bootCluster(t)
	b := baseline{cluster: c, installed: c.installed()}
	b.restart = c.measure("systemctl restart k3s", func() { c.hosts["h3"].run("systemctl", "restart", "k3s") })
	for _, part := range []struct {
		name string
		run  func()
	}{
		{"leader moves", b.leaderMoves}, {"swap", b.firstSwap}, {"regrade", b.regrade}, {"slow link", b.slowLink},
		{"low memory", b.lowMemory}, {"upgrade", b.upgrade}, {"ten swaps", b.tenSwaps},
	} {
		passed := t.Run(part.name, func(sub *testing.T) {
			c.reportTo(sub)
			defer c.reportTo(t)
			part.run()
		})
		if !passed {
			return // the next part would not know who votes
		}
	}
}

// TestPodsPlannedStops compares the failed writes of planned stops with those of a plain restart, for each server stopped.
func TestPodsPlannedStops(t *testing.T) {
	part.In(part.RealK3sStops)
	c := newCluster(t)
	c.names = c.voters
	c.bootK3s()
	c.installSuffrage()
	h3 := c.hosts["h3"]
	h3.run("suffrage", "config", "set", "--local", "agent.reboot", "true")
	c.awaitQuiet()

	plain := c.measure("systemctl restart k3s", func() { h3.run("systemctl", "restart", "k3s") })
	rollout := c.measure("rollout restart", func() { c.suffrage("rollout", "restart", "--soak", "0s", "--yes") })
	reboot := c.measure("host reboot", func() { c.rebootWithoutDrain(h3) })
	onOtherHost := func(r request) bool { return r.host != h3.name } // a reboot ends the host's own pod
	for _, planned := range []struct {
		what                 string
		failed, stops, plain int
	}{
		{"rollout restart", rollout.failedWrites(), len(c.voters), plain.failedWrites()},
		{"host reboot", reboot.where(onOtherHost).failedWrites(), 1, plain.where(onOtherHost).failedWrites()},
	} {
		figures := fmt.Sprintf("%s failed %d writes in %d stops, and one plain restart %d", planned.what, planned.failed, planned.stops, planned.plain)
		if 5*planned.failed > planned.stops*planned.plain {
			t.Errorf("%s: want at most a fifth for each stop", figures)
		} else {
			t.Log(figures)
		}
	}
}

// rebootWithoutDrain runs "host reboot" on the first voter, and switches the host on when it has gone down.
func (c cluster) rebootWithoutDrain(m *machine) {
	c.t.Helper()
	var said string
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		said, err = c.hosts[c.voters[0]].try("suffrage", "host", "reboot", m.name, "--no-drain", "--wait", "2m")
	}()
	select {
	case <-done:
		c.t.Fatalf("%s did not reboot: %v\n%s", m.name, err, said)
	case <-m.exited:
	}
	m.power()
	if <-done; err != nil {
		c.t.Fatalf("%s is not healthy after its reboot: %v\n%s", m.name, err, said)
	}
}

// baseline is what a cluster has installed, and what a plain restart of a server costs there.
type baseline struct {
	cluster
	restart   traffic
	installed []string
}

// check runs a change. It may fail no more writes than a restart, and no request to a Service.
func (b baseline) check(what string, change func()) {
	t := b.t
	t.Helper()
	seen := b.measure(what, change)
	if got, limit := len(seen.failed()), len(b.restart.failed()); got > limit {
		t.Errorf("%s: %d requests failed, and only %d in a plain restart", what, got, limit)
	}
	if n := len(seen.ofKind("service").failed()); n > 0 {
		t.Errorf("%s: %d requests to a Service failed", what, n)
	}
	if diff := cmp.Diff(b.installed, b.cluster.installed()); diff != "" {
		t.Errorf("%s: other things are installed (-before +after):\n%s", what, diff)
	}
}

// checkUndrained requests an operation without a drain. No pod may restart.
func (b baseline) checkUndrained(args ...string) {
	b.t.Helper()
	b.suffrage("mode", "active", "--drain=false", "--yes")
	what, before := strings.Join(args, " "), b.containers()
	b.check(what, func() { b.operate(args...) })
	if diff := cmp.Diff(before, b.containers()); diff != "" {
		b.t.Errorf("%s: pods restarted or moved (-before +after):\n%s", what, diff)
	}
}

// checkDrained causes an automatic operation with a drain. The disruption budget must hold. The cause
// returns a function that ends it.
func (b baseline) checkDrained(what string, cause func() (end func())) (op membership.Operation) {
	b.t.Helper()
	b.suffrage("mode", "active", "--drain", "--yes")
	fewest := b.watchReady("web")
	b.check(what, func() {
		known := len(b.operations())
		defer cause()()
		op = b.awaitOperation(known)
	})
	if n := fewest(); n < webReplicas-1 {
		b.t.Errorf("%s: only %d pods of web were ready", what, n)
	}
	if op.By != membership.ByController {
		b.t.Errorf("%s: %s was requested by %s", what, op.Title(), op.By)
	}
	return op
}

// candidate returns the standby, and lets it get a vote even if it has lost one within the hour.
func (b baseline) candidate() string {
	b.t.Helper()
	b.suffrage("clear-quarantine", b.standby())
	return b.standby()
}

// swap gives the vote of the last voter to the standby, which becomes the first voter.
func (b baseline) swap() (out, in string) {
	b.t.Helper()
	out, in = b.voters[2], b.candidate()
	b.checkUndrained("swap", out, in)
	b.voters = []string{in, b.voters[0], b.voters[1]}
	b.wantAPIServers(b.voters...)
	return out, in
}

// firstSwap gives a vote to the agent that has none of the servers' settings.
func (b baseline) firstSwap() {
	h := b.hosts[b.standby()]
	h.run("suffrage", "config", "check")
	h.run("suffrage", "status")
	if said, _ := h.try("suffrage", "standby", "check"); !strings.Contains(said, "secrets-encryption") {
		b.t.Errorf("standby check does not say what would be carried:\n%s", said)
	}
	_, in := b.swap()
	if diff := cmp.Diff(b.hosts["h1"].run("cat", k3sManifest), h.run("cat", k3sManifest)); diff != "" {
		b.t.Errorf("the owner's manifest (-h1 +%s):\n%s", in, diff)
	}
	if _, err := h.try("journalctl", "-u", "k3s", "--grep", "Running kube-apiserver .*--audit-policy-file="); err != nil {
		b.t.Errorf("the API server of %s lacks the servers' arguments: %v", in, err)
	}
}

// tenSwaps passes the votes around. Each host loses its vote at least twice, also the first server. Every other swap takes the
// leader's vote. A write may fail only if K3s cuts it off while it stops.
func (b baseline) tenSwaps() {
	began := time.Now()
	for i := range 10 {
		if i%2 == 0 {
			b.hosts[b.voters[0]].leadTo(b.voters[2])
		}
		out, _ := b.swap()
		if left := b.hosts[out].run("find", "/etc/rancher/k3s", "-name", "suffrage-carried*"); left != "" {
			b.t.Errorf("%s has lost its vote, and still has %s", out, left)
		}
	}

	var seen traffic
	b.await("the pods have written 20,000 times", func() error {
		if seen = b.trafficSince(began); len(seen.writes()) < 20_000 {
			return fmt.Errorf("%d writes", len(seen.writes()))
		}
		return nil
	})
	b.t.Logf("ten swaps:%s", seen)
	if others := b.withoutCutOff(seen); others.failedWrites() > 0 {
		b.t.Errorf("ten swaps, without the writes that K3s has cut off:%s", others)
	}
}

// regrade makes a server etcd-only and full again. Its kubelet and its pods go on.
func (b baseline) regrade() {
	b.checkUndrained("regrade", b.voters[2], "etcd-only")
	b.wantAPIServers(b.voters[:2]...)
	b.checkUndrained("regrade", b.voters[2], "full")
	b.wantAPIServers(b.voters...)
}

// slowLink gives a voter round trips of 600 ms. The limit with K3s is 500 ms.
func (b baseline) slowLink() {
	out, in := b.voters[2], b.candidate()
	op := b.checkDrained("a slow link", func() func() { return b.hosts[out].delay(300 * time.Millisecond) })
	if op.Out != out || op.In != in {
		b.t.Fatalf("the link of %s is slow: %s", out, op.Title())
	}
	b.voters = []string{in, b.voters[0], b.voters[1]}
	b.wantAPIServers(b.voters...)
	b.wantCordoned()
	if pods := b.webPodsOn(out); pods != "" {
		b.t.Errorf("%s was drained, and still has %s", out, pods)
	}
}

// lowMemory has a server step down and up by itself. It stays cordoned in between.
func (b baseline) lowMemory() {
	host := b.voters[2]
	down := b.checkDrained("low memory", func() func() {
		b.hosts[host].reportMemory(100)
		return func() { b.hosts[host].reportMemory(6 << 10) } // or a swap would follow
	})
	if down.Regrade != host || down.To != fitness.EtcdOnly {
		b.t.Fatalf("%s lacks memory: %s", host, down.Title())
	}
	b.wantAPIServers(b.voters[:2]...)
	b.wantCordoned(host)
	up := b.checkDrained("enough memory", func() func() {
		b.backdate(down, 6*time.Hour) // a server stays etcd-only for so long
		return func() {}
	})
	if up.Regrade != host || up.To != fitness.Full {
		b.t.Fatalf("%s has enough memory: %s", host, up.Title())
	}
	b.wantAPIServers(b.voters...)
	b.wantCordoned()
}

// upgrade runs the script of docs/4-operate/upgrade.md on a fleet that has swapped. It installs K3S_NEXT_BIN, or
// the same K3s again.
func (b baseline) upgrade() {
	if b.standby() == "h4" {
		b.swap()
	}
	args, next := []string{"rollout", "run", "upgrade-k3s", "--yes"}, os.Getenv("K3S_NEXT_BIN")
	processes := map[string]string{}
	for name, m := range b.hosts {
		if next == "" {
			m.run("cp", "/usr/local/bin/k3s", "/var/lib/release")
		} else {
			m.outside("install", next, filepath.Join(m.dir, "root/var/lib/release"))
		}
		m.put("/var/lib/sums", m.run("sha256sum", "/var/lib/release"))
		m.put("/usr/local/bin/curl", releasePage)
		m.put("/etc/suffrage-run/upgrade-k3s", m.upgradeScript())
		m.run("chmod", "0755", "/usr/local/bin/curl", "/etc/suffrage-run/upgrade-k3s")
		processes[name] = m.show(b.k3sUnit(name), "MainPID")
	}
	version := regexp.MustCompile(`v1\S+`).FindString(b.hosts["h1"].run("/var/lib/release", "--version"))
	if next != "" {
		args = append(args, "--to", version)
	}
	fewest := b.watchReady("web")
	seen := b.measure("the upgrade to "+version, func() {
		pages.Compare(b.t, "docs/4-operate/upgrade.md", "sudo suffrage rollout run upgrade-k3s --to v1.36.4+k3s1", b.suffrage(args...))
	})
	if n, failed := fewest(), len(seen.ofKind("service").failed()); n < webReplicas-1 || failed > 0 {
		b.t.Errorf("%d pods of web were ready, and %d requests to a Service failed", n, failed)
	}
	for name, m := range b.hosts {
		if now := m.show(b.k3sUnit(name), "MainPID"); now == processes[name] || now == "0" {
			b.t.Errorf("%s on %s is process %s, and was %s", b.k3sUnit(name), name, now, processes[name])
		}
	}
	if got := slices.Compact(b.list("nodes", ":.status.nodeInfo.kubeletVersion")); !slices.Equal(got, []string{version}) {
		b.t.Errorf("the kubelets have %v, want %s", got, version)
	}
	b.wantAPIServers(b.voters...)
	b.wantCordoned()
}

// backdate makes a recorded operation older.
func (c cluster) backdate(op membership.Operation, by time.Duration) {
	c.t.Helper()
	op.Begun, op.Ended = op.Begun.Add(-by), op.Ended.Add(-by)
	value, err := json.Marshal(op)
	m := c.hosts[c.voters[0]]
	m.must(err)
	_, err = m.k3sEtcd().Put(c.t.Context(), "/suffrage/operations/"+op.ID, string(value))
	m.must(err)
}

// meminfoDropIn has the agent read the file of writeMeminfo.
const meminfoDropIn = "[Service]\nBindReadOnlyPaths=/var/lib/meminfo:/proc/meminfo\n"

// reportMemory sets the available memory that the host's agent reads, in MiB of 8 GiB.
func (m *machine) reportMemory(mib int) {
	m.t.Helper()
	m.must(m.writeMeminfo(8<<10, mib))
}

// writeMeminfo takes MiB. The file is mounted, so it is written in place and in one length.
func (m *machine) writeMeminfo(total, available int) error {
	f, err := os.OpenFile(filepath.Join(m.dir, "root/var/lib/meminfo"), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = fmt.Fprintf(f, "MemTotal: %10d kB\nMemFree: %10d kB\nMemAvailable: %10d kB\n", total<<10, available<<10, available<<10)
	return err
}
