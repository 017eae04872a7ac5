package systemd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/client-go/rest"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/mesh-tests/part"
)

const (
	// cureTimeout is the most that a swap may take to begin. Time in which the slow voter's etcd does not answer is added.
	cureTimeout = 12 * time.Minute
	crashPeriod = 3 * time.Minute
	slowFsync   = 100 * time.Millisecond
	diaryFile   = "/var/lib/diary/starts"
)

// TestPodsCrashingServer runs the package with its default settings beside a real K3s. The K3s agent h4 cannot make itself
// eligible, but the owner can. Then h3's disk becomes slow, and its K3s is killed every three minutes. Its vote has to go to
// h4, and the two pods that cannot move have to stay.
func TestPodsCrashingServer(t *testing.T) {
	part.In(part.RealK3sCure)
	c := &crashingCluster{cluster: newCluster(t)}
	c.bootPreparedK3s(func(m *machine) {
		if m.name == "h3" {
			c.mountDisk(m)
		}
	})
	for _, m := range c.hosts {
		t.Cleanup(m.keepJournal)
	}
	h1, h3, h4 := c.hosts["h1"], c.hosts["h3"], c.hosts["h4"]
	c.installPackage()
	staying := c.startStayingPods(h3)
	diary := h3.run("cat", diaryFile)

	c.checkHostCannotMarkItself(h4)
	c.await("the owner annotates h4", func() error {
		_, err := c.kubectl("annotate", "--overwrite", "node", "h4", "suffrage.io/eligible=true")
		return err
	})
	c.suffrage("host", "eligible", "h1", "h2", "h3")
	c.suffrage("mode", "active", "--yes")
	c.awaitMeasured()

	client := h1.k3sEtcd()
	client.SetEndpoints("https://"+h1.address+":2379", "https://"+h3.address+":2379")
	acknowledged, stopWrites := numberedWrites(t, client)

	began, restarts := time.Now(), h3.show("k3s", "NRestarts")
	c.disk.Slow("", slowFsync)
	stopCrashes := h3.keepCrashing()
	c.awaitCure(h3, began)
	if h3.show("k3s", "NRestarts") == restarts {
		t.Error("K3s on h3 has not crashed before the swap")
	}
	swap := c.awaitOperation(0)
	stopCrashes()
	t.Log(c.suffrage("operations", "show", swap.ID))
	if swap.Out != "h3" || swap.In != "h4" || swap.By != membership.ByController {
		t.Fatalf("%s by %s, want the controller to give h3's vote to h4", swap.Title(), swap.By)
	}
	c.voters = []string{"h1", "h2", "h4"}

	stopWrites()
	hasWrites(t, h4.k3sEtcd(), acknowledged.Load())
	c.awaitKubelets()
	c.awaitPodWrites()
	writes := c.trafficSince(began).writes()
	t.Logf("etcd has all %d numbered writes; %d of %d writes of pods failed", acknowledged.Load(), len(writes.failed()), len(writes))

	c.wantAPIServers(c.voters...)
	c.wantCordoned()
	c.wantStayed(staying, swap)
	if now := h3.run("cat", diaryFile); now != diary {
		t.Errorf("the data on h3 were %q, and are %q", diary, now)
	}
	if pods := c.webPodsOn("h3"); pods != "" {
		t.Errorf("h3 was not drained, and still has %s", pods)
	}
}

// installPackage installs the package on all hosts, and runs init and join. It changes no setting.
func (c cluster) installPackage() {
	c.t.Helper()
	tree, err := filepath.Abs("../..")
	h1, dir := c.hosts["h1"], c.t.TempDir()
	h1.must(err)
	buildDeb(c.t, tree, os.Getenv("SUFFRAGE_BIN"), dir, testedVersion)

	for _, name := range c.names {
		m, line := c.hosts[name], "sudo suffrage init"
		m.outside("cp", filepath.Join(dir, testedVersion+".deb"), m.inside("/root/suffrage.deb"))
		m.run("dpkg", "-i", "/root/suffrage.deb")
		if m != h1 {
			line = hint(c.t, c.suffrage("host", "invite"), joinLine)
		}
		m.enter(line)
	}
}

// startStayingPods applies testdata/staying.yaml, and returns the lines of containers for its two pods on the host.
func (c cluster) startStayingPods(m *machine) (staying []string) {
	c.t.Helper()
	manifests, err := os.ReadFile("testdata/staying.yaml")
	m.must(err)
	memory := resource.MustParse(c.list("nodes", ":.status.allocatable.memory")[0])
	c.hosts["h1"].put("/root/staying.yaml", strings.ReplaceAll(string(manifests), "MEMORY", fmt.Sprint(memory.Value()*3/5)))

	for _, args := range [][]string{
		{"apply", "-f", "/root/staying.yaml"},
		{"wait", "--for=jsonpath={.status.readyReplicas}=1", "deployment/diary", "--timeout=10s"},
		{"wait", "--for=jsonpath={.status.readyReplicas}=4", "deployment/large", "--timeout=10s"},
	} {
		c.await("kubectl "+strings.Join(args, " "), func() error {
			_, err := c.kubectl(args...)
			return err
		})
	}

	staying = slices.DeleteFunc(c.containers(), func(line string) bool {
		isOurs := strings.HasPrefix(line, "diary-") || strings.HasPrefix(line, "large-")
		return !isOurs || strings.Fields(line)[1] != m.name
	})
	if len(staying) != 2 {
		c.t.Fatalf("%s should have one pod of diary and one of large, and has %q", m.name, staying)
	}
	return staying
}

// wantStayed checks that the pods still run in their first containers, and that the swap's plan has named them.
func (c cluster) wantStayed(staying []string, swap membership.Operation) {
	c.t.Helper()
	now := c.containers()
	for _, line := range staying {
		if !slices.Contains(now, line) {
			c.t.Errorf("the pod %s has changed:\n%s", line, strings.Join(now, "\n"))
		}
		if name := strings.Fields(line)[0]; !strings.Contains(swap.Why, name) {
			c.t.Errorf("the plan does not name the pod %s: %s", name, swap.Why)
		}
	}
}

// checkHostCannotMarkItself uses the two certificates that a K3s agent has, and Suffrage's command there.
func (c cluster) checkHostCannotMarkItself(m *machine) {
	c.t.Helper()
	for _, try := range [][2]string{{"kubelet", ""}, {"kubelet", "status"}, {"k3s-controller", "status"}} {
		account, subresource := try[0], try[1]
		err := c.annotateOwnNode(m, account, subresource, "suffrage.io/eligible")
		if !strings.Contains(fmt.Sprint(err), "a host may not change Suffrage's marks") {
			c.t.Errorf("the policy does not deny %v the mark: %v", try, err)
		}
		if err := c.annotateOwnNode(m, account, subresource, "example.com/"+account+subresource); err != nil {
			c.t.Errorf("%v may not set another annotation: %v", try, err)
		}
	}

	m.refuses("sudo suffrage host eligible "+m.name, "only mark itself ineligible")
	if list := c.suffrage("host", "list"); strings.Contains(list, " eligible") {
		c.t.Errorf("a host is eligible:\n%s", list)
	}
}

// annotateOwnNode sets an annotation to true with one of a host's certificates. kubectl would read the subresource first,
// which these accounts may not do.
func (c cluster) annotateOwnNode(m *machine, account, subresource, key string) error {
	c.t.Helper()
	dir := m.inside("/var/lib/rancher/k3s/agent/")
	client, err := rest.HTTPClientFor(&rest.Config{Timeout: lasting, TLSClientConfig: rest.TLSClientConfig{
		CAFile: dir + "server-ca.crt", CertFile: dir + "client-" + account + ".crt", KeyFile: dir + "client-" + account + ".key"}})
	m.must(err)

	url := "https://" + c.hosts["h1"].address + ":6443" + path.Join("/api/v1/nodes", m.name, subresource)
	patch := fmt.Sprintf(`{"metadata": {"annotations": {%q: "true"}}}`, key)
	req, err := http.NewRequestWithContext(c.t.Context(), http.MethodPatch, url, strings.NewReader(patch))
	m.must(err)
	req.Header.Set("Content-Type", "application/merge-patch+json")

	resp, err := client.Do(req)
	m.must(err)
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	answer, _ := io.ReadAll(resp.Body)
	return fmt.Errorf("%s: %s", resp.Status, answer)
}

// keepCrashing kills the host's K3s server every crashPeriod, until the function that it returns is called.
func (m *machine) keepCrashing() (stop func()) {
	return m.repeat(crashPeriod, func(context.Context) {
		_, err := m.try("systemctl", "kill", "--kill-whom=main", "--signal=KILL", "k3s") // it fails while no server runs
		m.t.Logf("%s: killed K3s on %s: %v", time.Now().Format(time.TimeOnly), m.name, err)
	})
}

// repeat calls a function after each period, until the function that it returns is called.
func (m *machine) repeat(period time.Duration, call func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(m.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ticks := time.Tick(period); ; {
			select {
			case <-ticks:
				call(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
	stop = func() { cancel(); running.Wait() }
	m.t.Cleanup(stop)
	return stop
}

// awaitMeasured waits until each host has a verdict. A new fleet first has to fill its windows, and cureTimeout leaves that out.
func (c cluster) awaitMeasured() {
	c.t.Helper()
	var d membership.Decision
	c.await("all hosts are measured", func() error {
		out, err := c.hosts["h1"].try("suffrage", "plan", "-o", "json")
		d = membership.Decision{}
		if wrong := json.Unmarshal([]byte(out), &d); wrong != nil {
			return errors.Join(err, wrong)
		}
		isUnknown := func(v fitness.Verdict) bool { return v.Status == fitness.StatusUnknown }
		if len(d.Verdicts) != len(c.names) || slices.ContainsFunc(d.Verdicts, isUnknown) {
			return fmt.Errorf("the verdicts are %v", d.Verdicts)
		}
		return nil
	})
	for _, v := range d.Verdicts {
		c.t.Logf("%s is %s", v.Host, v)
	}
}

// awaitCure waits until an operation has begun. It logs the plan once a minute.
func (c cluster) awaitCure(slow *machine, since time.Time) {
	c.t.Helper()
	const period = 2 * time.Second
	h1, client := c.hosts["h1"], slow.k3sEtcd()
	var unanswered atomic.Int64
	defer slow.repeat(period, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, period)
		defer cancel()
		if _, err := client.Status(ctx, client.Endpoints()[0]); err != nil {
			unanswered.Add(1)
		}
	})()
	defer h1.repeat(time.Minute, func(context.Context) {
		plan, err := h1.try("suffrage", "plan")
		c.t.Logf("after %s:\n%s%v", time.Since(since).Round(time.Second), plan, err)
	})()

	for ; ; time.Sleep(5 * time.Second) {
		silence := time.Duration(unanswered.Load()) * period
		if all := c.operations(); len(all) > 0 {
			c.t.Logf("the swap began %s after the disk became slow, and %s's etcd did not answer for %s of that",
				all[len(all)-1].Begun.Sub(since).Round(time.Second), slow.name, silence)
			return
		}
		if time.Since(since) > cureTimeout+silence {
			c.t.Fatalf("no swap has begun, and %s's etcd did not answer for only %s:\n%s", slow.name, silence, c.suffrage("plan"))
		}
	}
}

// awaitPodWrites waits until the pod on each host has written again.
func (c cluster) awaitPodWrites() {
	c.t.Helper()
	since := time.Now()
	c.await("the pod on each host writes", func() error {
		writes := c.trafficSince(since).writes()
		for _, name := range c.names {
			if !slices.ContainsFunc(writes, func(r request) bool { return r.host == name && r.failure == "" }) {
				return fmt.Errorf("the pod on %s has not: %s", name, writes)
			}
		}
		return nil
	})
}
