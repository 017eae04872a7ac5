package systemd

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
	"suffrage/mesh-tests/part"
)

// The manual promises these times, with the default settings.
const (
	leaderLeavesWithin = 3 * time.Minute
	swapBeginsWithin   = 32 * time.Minute
	// silentAfter is the shortest time that an owner can choose.
	silentAfter    = 15 * time.Minute
	replacedWithin = 5 * time.Minute
)

// bursts says that a process or a VM stands still, and then runs, again and again.
type bursts struct{ still, running time.Duration }

var (
	// shortBursts slow writes down, but stay below the limit of 500 ms.
	shortBursts = bursts{400 * time.Millisecond, 600 * time.Millisecond}
	longBursts  = bursts{900 * time.Millisecond, 1100 * time.Millisecond}
)

// TestPodsStarvedAndSilent runs the package with its default settings beside a real K3s, while pods write. A starved server has to
// lose the leader and then its vote. A voter without power has to be replaced. The parts share one cluster, and each can run alone.
func TestPodsStarvedAndSilent(t *testing.T) {
	part.In(part.RealK3sStarved)
	c := newCluster(t)
	c.bootK3s()
	for _, m := range c.hosts {
		t.Cleanup(m.keepJournal)
	}
	c.installPackage()
	c.suffrage(append([]string{"host", "eligible"}, c.names...)...)
	c.suffrage("config", "set", "controller.separate_machines", "true") // the hosts are containers, so status asks for that
	c.suffrage("mode", "active", "--yes")
	c.awaitMeasured()

	for _, step := range []struct {
		name string
		run  func()
	}{
		{"starved leader", c.checkLeaderLeavesStarvedServer},
		{"starved voter", c.checkStarvedServerLosesVote},
		{"silent voter", c.checkSilentVoterIsReplaced},
	} {
		passed := t.Run(step.name, func(sub *testing.T) {
			c.reportTo(sub)
			defer c.reportTo(t)
			c.whileWriting(step.run)
		})
		if !passed {
			return // the next part would not know who votes
		}
	}
}

// whileWriting runs a change in which h1 keeps its vote. All voters must then have each write that h1 has acknowledged.
func (c cluster) whileWriting(change func()) {
	c.t.Helper()
	began, client := time.Now(), c.hosts["h1"].k3sEtcd()
	_, err := client.Delete(c.t.Context(), "/numbered/", clientv3.WithPrefix())
	c.hosts["h1"].must(err)
	acknowledged, stopWrites := numberedWrites(c.t, client)

	change()

	stopWrites()
	for _, name := range c.voters {
		hasWrites(c.t, c.hosts[name].k3sEtcd(), acknowledged.Load())
	}
	c.awaitKubelets()
	c.awaitPodWrites()
	writes := c.trafficSince(began).writes()
	c.t.Logf("etcd has all %d numbered writes; %d of %d writes of pods failed", acknowledged.Load(), len(writes.failed()), len(writes))
}

// checkLeaderLeavesStarvedServer stops K3s on the leader in short bursts. No vote may move for that.
func (c cluster) checkLeaderLeavesStarvedServer() {
	h1, h3 := c.hosts["h1"], c.hosts["h3"]
	c.moveK3sLeaderTo(h3)
	healthy := time.Now()
	c.checkKeepsLeader(h3)

	starved := time.Now()
	defer h3.starveK3s(shortBursts)()
	c.awaitLeaderLeaves(h3)

	moved := time.Now()
	h1.awaitStatusNamesStarved(h3.name)
	h3.awaitObserveNamesStarved(h3.name)
	h1.awaitObserveNamesStarved(h3.name)
	c.t.Log(h1.run("sh", "-c", "suffrage status; suffrage explain h3; suffrage explain h4; true"))
	c.awaitLogged(`msg="leader move" .*from=h3 .*`)

	writes := c.trafficSince(healthy).writes().where(func(r request) bool { return r.host != h3.name })
	c.t.Logf("a write of a pod on another host, through any API server, took %v on average, %v with a starved leader, and %v after the move",
		writes.between(healthy, starved).mean(), writes.between(starved, moved).mean(), writes.between(moved, time.Now()).mean())
	if all := c.operations(); len(all) > 0 {
		c.t.Errorf("short stalls have begun %s", all[0].Title())
	}
}

// checkStarvedServerLosesVote stops K3s on h3 in long bursts, also once it is a K3s agent.
func (c cluster) checkStarvedServerLosesVote() {
	h1, h3 := c.hosts["h1"], c.hosts["h3"]
	starved := time.Now()
	defer h3.starveK3s(longBursts)()

	h1.awaitSays(`^h3 \(\w+, eligible\): unfit .* stalls take up to`, "explain", h3.name)
	h1.awaitStatusNamesStarved(h3.name)
	h1.awaitSays(`Stall h3 `, "report")

	polltest.Every(c.t, 10*time.Second, swapBeginsWithin-time.Since(starved), "a swap begins", func() error {
		if len(c.operations()) == 0 {
			return errors.New(h1.statusText())
		}
		return nil
	})
	swap := c.awaitOperation(0)
	c.t.Logf("the swap began %v after the bursts:\n%s", swap.Begun.Sub(starved).Round(time.Second), c.suffrage("operations", "show", swap.ID))
	if swap.Out != "h3" || swap.In != "h4" || swap.By != membership.ByController {
		c.t.Fatalf("%s by %s, want the controller to give h3's vote to h4", swap.Title(), swap.By)
	}

	c.awaitLogged(`msg="verdict changed" .*subject=h3 verdict=unfit .*stall.*`)

	c.voters = []string{"h1", "h2", "h4"}
	c.wantMembers(c.voters...)
	c.wantAPIServers(c.voters...)
}

// checkSilentVoterIsReplaced cuts the power of h2 until the standby has its vote.
func (c cluster) checkSilentVoterIsReplaced() {
	h1, h2, standby := c.hosts["h1"], c.hosts["h2"], c.standby()
	c.suffrage("clear-quarantine", standby) // it may have just lost its vote
	c.t.Log(c.suffrage("mode", "active", "--replace-silent-after", silentAfter.String(), "--yes"))
	known := len(c.operations())

	h2.switchOff()
	cut := time.Now()
	c.voters = []string{"h1", "h3", "h4"}
	stopLogging := h1.repeat(4*time.Minute, func(context.Context) { c.t.Log(h1.statusText()) })
	polltest.Every(c.t, 5*time.Second, silentAfter+replacedWithin, standby+" votes in place of h2", func() error {
		return c.checkMembers(c.voters...)
	})
	stopLogging()
	c.t.Logf("%s voted %v after the power cut", standby, time.Since(cut).Round(time.Second))

	first := c.awaitOperation(known)
	c.t.Log(c.suffrage("operations", "show", first.ID))
	if silence := first.Begun.Sub(cut); silence < silentAfter-10*time.Second { // the last answer came a period before the cut
		c.t.Errorf("%s began after only %v", first.Title(), silence)
	}
	c.awaitK3s(c.hosts[standby])

	h2.powerWithoutWait()
	c.awaitK3s(h2)
	h1.awaitSays(`(?s)^healthy: 3 of 3 .* h2 standby`, "status")
	c.wantMembers(c.voters...)
	c.wantAPIServers(c.voters...)
}

// starveK3s stops and continues K3s's main process, in either role. All other processes of the host run on.
func (m *machine) starveK3s(b bursts) (end func()) {
	m.t.Helper()
	m.put("/root/starve", fmt.Sprintf(`trap 'kill -CONT $process; exit 0' TERM
while :; do
  sleep %f &
  process=$(systemctl show -P MainPID k3s k3s-agent | grep '^[1-9]')
  wait
  kill -STOP $process; sleep %f; kill -CONT $process
done`, b.running.Seconds(), b.still.Seconds()))
	m.run("systemd-run", "--unit", "starve", "--collect", "sh", "/root/starve")
	return func() { m.run("systemctl", "stop", "starve") }
}

// awaitStatusNamesStarved waits until status calls a host starved. It must not blame that host's disk or link.
func (m *machine) awaitStatusNamesStarved(host string) {
	m.t.Helper()
	said := m.awaitSays(host+" is starved of CPU", "status")
	if blame := regexp.MustCompile(host + `'s (disk|link)|(disk|link)s of [h\d, and]*` + host).FindString(said); blame != "" {
		m.t.Errorf("status blames %s", blame)
	}
}

// awaitObserveNamesStarved waits until observe finds that a host stands still. It must not blame that host's disk or link.
func (m *machine) awaitObserveNamesStarved(host string) {
	m.t.Helper()
	await(m.t, "observe on "+m.name+" names "+host, func() error {
		found := diagnosis.About(m.findings("observe", "--k3s", "--for", "20s"), host)
		m.t.Logf("observe on %s finds %+v", m.name, found)
		for _, f := range found {
			if slices.Contains([]cause.Cause{cause.SlowDisk, cause.DiskStalls, cause.SlowLink, cause.LossyLink}, f.Cause) {
				m.t.Errorf("observe on %s blames a disk or a link: %s %s", m.name, f.Summary, f.Evidence)
			}
		}
		if !slices.ContainsFunc(found, func(f cause.Finding) bool { return strings.Contains(f.Evidence, "stood still") }) {
			return errors.New("no finding says that it stood still")
		}
		return nil
	})
}

// awaitSays runs a command until its output, as one line, matches the pattern. It returns that line.
func (m *machine) awaitSays(pattern string, args ...string) (said string) {
	m.t.Helper()
	await(m.t, fmt.Sprintf("%s says %q", args[0], pattern), func() error {
		out, err := m.try(append([]string{"suffrage"}, args...)...) // its exit code tells of trouble
		if said = strings.Join(strings.Fields(out), " "); !regexp.MustCompile(pattern).MatchString(said) {
			return errors.Join(errors.New(out), err)
		}
		m.t.Log(out)
		return nil
	})
	return said
}

// awaitLogged waits until the controller on any host has logged such a line.
func (f *fleet) awaitLogged(pattern string) {
	f.t.Helper()
	await(f.t, "a controller logs "+pattern, func() error {
		var all string
		for _, m := range f.hosts {
			all += m.run("journalctl", "-q", "-o", "cat", "-u", controllerUnit)
		}
		line := regexp.MustCompile(pattern).FindString(all)
		if line == "" {
			return errors.New(all)
		}
		f.t.Log(line)
		return nil
	})
}

// askEtcdOf returns the status of K3s's etcd on a host. The client may be that of another host.
func (f *fleet) askEtcdOf(m *machine, client *clientv3.Client) (*clientv3.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(f.t.Context(), 10*time.Second)
	defer cancel()
	return client.Status(ctx, "https://"+m.address+":2379")
}

// moveK3sLeaderTo asks each voter, because only the leader can do that.
func (f *fleet) moveK3sLeaderTo(to *machine) {
	f.t.Helper()
	await(f.t, to.name+" leads", func() error {
		for _, name := range []string{"h1", "h2", "h3"} {
			client := f.hosts["h1"].k3sEtcd()
			status, err := f.askEtcdOf(to, client)
			if err != nil || status.Leader == status.Header.MemberId {
				return err
			}
			client.SetEndpoints("https://" + f.hosts[name].address + ":2379")
			_, err = client.MoveLeader(f.t.Context(), status.Header.MemberId)
			f.t.Logf("asked %s to let %s lead: %v", name, to.name, err)
		}
		return errors.New("it did not lead at the last look")
	})
}

// checkKeepsLeader shows that the leader does not leave the host while that is healthy.
func (f *fleet) checkKeepsLeader(m *machine) {
	f.t.Helper()
	const longEnough = 90 * time.Second // a move needs a slow minute
	time.Sleep(longEnough)

	status, err := f.askEtcdOf(m, f.hosts["h1"].k3sEtcd())
	m.must(err)
	if status.Leader != status.Header.MemberId {
		f.t.Fatalf("the leader has left %s before it was starved:\n%s", m.name, f.hosts["h1"].statusText())
	}
}

// awaitLeaderLeaves waits until another voter leads. Suffrage's history must have the move, so an election does not count.
func (f *fleet) awaitLeaderLeaves(m *machine) {
	f.t.Helper()
	h1, began := f.hosts["h1"], time.Now()
	client := h1.k3sEtcd()
	polltest.Every(f.t, 3*time.Second, leaderLeavesWithin, "the leader leaves "+m.name, func() error {
		status, err := f.askEtcdOf(m, client)
		if err == nil && (status.Leader == 0 || status.Leader == status.Header.MemberId) {
			return errors.New(h1.statusText())
		}
		return err
	})
	f.t.Logf("the leader left %s after %v", m.name, time.Since(began).Round(time.Second))
	h1.awaitSays(`lead.* `+m.name, "history")
}
