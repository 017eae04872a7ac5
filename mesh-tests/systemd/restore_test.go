package systemd

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"suffrage/membership/etcd"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/part"
	"suffrage/snapshots"
)

var joinLines = regexp.MustCompile(joinLine)

// enter types a line that has to succeed, and returns all that it printed.
func (m *machine) enter(line string) string {
	m.t.Helper()
	out, err := m.typing("/", "exec 2>&1; "+line)
	m.t.Log(out)
	m.must(err)
	return out
}

// refuses types a line that has to fail for a reason.
func (m *machine) refuses(line, reason string) {
	m.t.Helper()
	if out := m.refused(line); !strings.Contains(out, reason) {
		m.t.Fatalf("%s does not say %q: %s", m.name, reason, out)
	}
}

// killedAtEachStep types a restore again and again, and kills it whenever it begins one more step.
func (m *machine) killedAtEachStep(line string) {
	m.t.Helper()
	const script = `exec 3< <(exec LINE 2>&1); pid=$!
		while read -r said <&3; do echo "$said"; case $said in STEP/*) kill -KILL $pid; cat <&3 >/dev/null; exit 0;; esac; done; exit 1`
	for step, last := 1, false; !last; step++ {
		out, err := m.try("bash", "-c", strings.NewReplacer("LINE", strings.TrimPrefix(line, "sudo "), "STEP", fmt.Sprint(step)).Replace(script))
		if err != nil {
			m.t.Fatalf("%s did not reach step %d: %s", m.name, step, out)
		}
		last = strings.Contains(out, fmt.Sprintf("%d/%d ", step, step))
		m.refuses("sudo suffrage status", "If it was interrupted: sudo suffrage init --from ")
	}
}

// etcdClient connects to the host's etcd with the certificates that it has now.
func (m *machine) etcdClient(files ...string) *clientv3.Client {
	m.t.Helper()
	dir, c := m.t.TempDir(), etcd.DefaultConfig()
	for i, to := range []*string{&c.CA, &c.Cert, &c.Key} {
		*to = filepath.Join(dir, filepath.Base(files[i]))
		m.must(os.WriteFile(*to, []byte(m.run("cat", files[i])), 0o600))
	}
	c.Endpoints = []string{"https://" + m.address + ":2379"}
	trust, err := c.TLS()
	m.must(err)
	client, err := clientv3.New(clientv3.Config{Endpoints: c.Endpoints, TLS: trust, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithContextDialer(m.dial)}})
	m.must(err)
	m.t.Cleanup(func() { client.Close() })
	return client
}

// dial connects from the host's own network.
func (m *machine) dial(ctx context.Context, address string) (conn net.Conn, err error) {
	var thread sync.WaitGroup
	thread.Go(func() {
		runtime.LockOSThread() // the thread ends with this goroutine
		var ns netns.NsHandle
		if ns, err = netns.GetFromName(name(m.name)); err != nil {
			return
		}
		defer ns.Close()
		if err = netns.Set(ns); err == nil {
			conn, err = (&net.Dialer{}).DialContext(ctx, "tcp", address)
		}
	})
	thread.Wait()
	return conn, err
}

var (
	ownTLS = []string{"/etc/suffrage/ca.crt", "/etc/suffrage/host.crt", "/etc/suffrage/host.key"}
	k3sTLS = []string{"/var/lib/rancher/k3s/server/tls/etcd/server-ca.crt", "/var/lib/rancher/k3s/server/tls/etcd/client.crt", "/var/lib/rancher/k3s/server/tls/etcd/client.key"}
)

// numberedWrites writes the keys 1, 2, … until stop, and counts those that etcd acknowledged.
func numberedWrites(t *testing.T, client *clientv3.Client) (acknowledged *atomic.Int64, stop func()) {
	t.Helper()
	acknowledged = new(atomic.Int64)
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			if _, err := client.Put(ctx, fmt.Sprintf("/numbered/%09d", acknowledged.Load()+1), "x"); err == nil {
				acknowledged.Add(1)
			}
		}
	})
	stop = func() { cancel(); writer.Wait() }
	t.Cleanup(stop)
	eventually(t, "clients write", func() bool { return acknowledged.Load() > 10 })
	return acknowledged, stop
}

// hasWrites checks that the keys 1 to n are there, and returns the cluster's ID.
func hasWrites(t *testing.T, client *clientv3.Client, n int64) uint64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), lasting)
	defer cancel()
	got, err := client.Get(ctx, "/numbered/", clientv3.WithRange(fmt.Sprintf("/numbered/%09d", n+1)), clientv3.WithCountOnly())
	if err != nil {
		t.Fatal(err)
	}
	if got.Count != n {
		t.Errorf("%d of %d acknowledged writes are there", got.Count, n)
	}
	return got.Header.ClusterId
}

// switchOff takes the power away.
func (m *machine) switchOff() {
	m.t.Helper()
	groups := cgroups()
	group := filepath.Join(groups[len(groups)-1], name(m.name))
	killCgroup(group)
	eventually(m.t, m.name+" is off", m.down)
	removeCgroup(group)
}

func (m *machine) waitHealthy(voters int) (status string) {
	m.t.Helper()
	defer func() { m.t.Log(status) }()
	eventually(m.t, "the fleet of "+m.name+" is healthy", func() bool {
		status, _ = m.try("suffrage", "status")
		answer := map[int]string{1: "the only voter answers", 2: "2 of 2 voters answer", 3: "healthy: 3 of 3 voters answer"}[voters]
		return strings.Contains(status, answer) && strings.Contains(status, "The controller runs on") &&
			!strings.Contains(status, "cluster accept")
	})
	return status
}

// saveBundle follows the hints from status to a decrypted bundle, and brings it and its key to another host.
func (m *machine) saveBundle(to *machine) {
	m.t.Helper()
	// These hosts are guests. While status asks about their machines, it has no room for its hints.
	m.enter("sudo suffrage config set controller.separate_machines true")
	m.awaitCommand("! suffrage status | grep 'keep the votes apart'")

	reminder := func(pattern string) string {
		return strings.Replace(hint(m.t, m.run("suffrage", "status"), pattern), "FILE", "/root/fleet.age", 1)
	}
	m.enter(hint(m.t, m.refused("sudo suffrage snapshot save --bundle /root/fleet.age"), `sudo suffrage snapshot key --new`) + " > /root/backup.key")
	m.enter(reminder(`sudo suffrage snapshot save .*`))
	m.enter(reminder(`sudo suffrage snapshot verify .*`) + " --key - < /root/backup.key")
	if status := m.run("suffrage", "status"); strings.Contains(status, "no backup") {
		m.t.Errorf("the reminder stays: %s", status)
	}
	for _, file := range []string{"fleet.age", "backup.key"} {
		to.receive(m.inside("/root/"+file), file)
	}
}

const restoreLine = "sudo suffrage init --from /root/fleet.age --key /root/backup.key"

func threeVoters(f *fleet) {
	lines := joinLines.FindAllString(f.hosts["h1"].enter("sudo suffrage init --voters 3"), -1)
	f.hosts["h2"].enter(lines[0])
	f.hosts["h3"].enter(lines[1])
}

// TestAllHostsLost restores a bundle on fresh machines with other addresses, and wakes an old host.
func TestAllHostsLost(t *testing.T) {
	part.In(part.HostsRecover)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3", "h4", "h5", "h6")
	h1, h3, h4 := f.hosts["h1"], f.hosts["h3"], f.hosts["h4"]
	threeVoters(f)
	h1.enter("sudo suffrage config set member.quota 3GiB")
	h1.enter("sudo suffrage mode lead --yes")
	old := h1.etcdClient(ownTLS...)
	acknowledged, stop := numberedWrites(t, old)
	before := acknowledged.Load()
	oldID := hasWrites(t, old, before)
	h1.saveBundle(h4)

	files := h4.left()
	h4.refuses(restoreLine, "etcd answers on h1, h2, h3")
	for _, name := range []string{"h1", "h2", "h3"} {
		f.hosts[name].switchOff()
	}
	stop()
	h4.run("sh", "-c", "cd /root && head -c -9 fleet.age > cut.age && echo AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX > other.key")
	h4.refuses(strings.Replace(restoreLine, "fleet.age", "cut.age", 1), "damaged or incomplete")
	h4.refuses(strings.Replace(restoreLine, "backup.key", "other.key", 1), "the key does not fit")
	h4.refuses(restoreLine+" --confirm yes", "etcd is dead on h1,h2,h3")
	if now := h4.left(); len(now) != len(files) {
		t.Errorf("refusals changed h4 from\n%s\nto\n%s", files, now)
	}

	h4.killedAtEachStep(h4.confirmed(restoreLine))
	hint(t, h4.refused("sudo suffrage init"), `sudo suffrage init --from /root/fleet.age`)
	said := h4.enter(hint(t, h4.refused("sudo suffrage status"), `sudo suffrage init --from \S+`))
	hint(t, said, "The mode is lead")
	hint(t, said, "sudo suffrage config set --local notify -")
	lines := joinLines.FindAllString(said, -1)
	if len(lines) != 2 {
		t.Fatalf("lines for two more voters: %q", lines)
	}
	f.hosts["h5"].enter(lines[0])
	f.hosts["h6"].enter(lines[1])
	h4.waitRegrown(3)
	for _, name := range []string{"h4", "h5", "h6"} { // from their first start on
		const metric = `exec 3<>/dev/tcp/127.0.0.1/2381; printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3; grep '^etcd_server_quota_backend_bytes ' <&3`
		if quota := f.hosts[name].run("bash", "-c", metric); !strings.Contains(quota, "3.221225472e+09") {
			t.Errorf("%s runs with %s", name, quota)
		}
	}
	restored := f.hosts["h6"].etcdClient(ownTLS...)
	if hasWrites(t, restored, before) == oldID {
		t.Error("the new cluster has the old ID")
	}
	h4.refuses(restoreLine, "nothing is lost")

	h3.power()
	h3.refuses("sudo suffrage status --exit-code", "UNKNOWN: cannot tell")
	stale := h3.etcdClient(ownTLS...)
	stale.SetEndpoints("https://" + h4.address + ":2379")
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := stale.Put(ctx, "/stale", ""); err == nil {
		t.Error("the old h3 wrote to the new cluster")
	}
	h4.statusHint(`^OLD CLUSTER RUNS: etcd runs on h3 `) // h4 was no host of the old fleet, so it cannot tell h3
	if _, rest, _ := strings.Cut(h4.waitHealthy(3), "healthy: "); strings.Contains(rest, "h3") {
		t.Errorf("h3 is in the new fleet: %s", rest)
	}
}

// TestOneSurvivor loses two of three voters, one of them with the CA. A new machine and a repaired one
// take their places.
func TestOneSurvivor(t *testing.T) {
	part.In(part.HostsRecover)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3", "h4")
	h2, h3 := f.hosts["h2"], f.hosts["h3"]
	threeVoters(f)
	acknowledged, stop := numberedWrites(t, h3.etcdClient(ownTLS...))
	h3.refuses("sudo suffrage cluster reset", "nothing is lost")
	f.hosts["h1"].switchOff()
	h2.switchOff()
	// The hosts have only just gone, so the reset is only on the page that status names.
	said := strings.Join(strings.Fields(h3.refused("sudo suffrage status --exit-code")), " ")
	if hint(t, said, `docs/5-trouble/recovery\.md`); strings.Contains(said, "suffrage cluster reset") {
		t.Errorf("status offers a reset at once: %s", said)
	}
	stop()

	reset := h3.confirmed("sudo suffrage cluster reset")
	h3.killedAtEachStep(reset)
	lines := joinLines.FindAllString(h3.enter(reset), -1)
	if len(lines) != 2 {
		t.Fatalf("lines for two more voters: %q", lines)
	}
	f.hosts["h4"].enter(lines[0])
	h2.power()
	h2.waitRebootCounted()
	h2.enter(h2.confirmed(lines[1] + " --aside"))
	h3.waitRegrown(3)
	hasWrites(t, h2.etcdClient(ownTLS...), acknowledged.Load()) // h3 acknowledged them, so it had them all
	h2.run("sh", "-c", "test -s /var/lib/suffrage/etcd.removed-*/member/snap/db")
	for _, m := range []*machine{h2, h3} { // the next boot has to start all that runs now
		for _, unit := range []string{agentUnit, controllerUnit, memberUnit} {
			m.run("systemctl", "is-enabled", unit)
		}
	}
}

// waitRebootCounted waits for the first sample of the old fleet's agent, which comes before an owner can log in.
// Otherwise the new fleet's agent counts the reboot, and the host is unfit for a whole window.
func (m *machine) waitRebootCounted() {
	m.t.Helper()
	eventually(m.t, "the agent of "+m.name+" has counted the reboot", func() bool {
		_, err := m.try("grep", "-qf", "/proc/sys/kernel/random/boot_id", "/var/lib/suffrage/agent/boot_id")
		return err == nil
	})
}

// TestK3sRestore loses the only server and restores its bundle on a fresh one. Then a second server joins
// and is lost, which ends the quorum. K3S_BIN names a K3s to use instead of the stand-in.
func TestK3sRestore(t *testing.T) {
	part.In(part.HostsK3s, part.RealK3sHosts)
	if ranBeside(t) {
		return
	}
	h1 := bootK3s(t, "h1").hosts["h1"]
	h1.enter("sudo suffrage init")
	acknowledged, stop := numberedWrites(t, h1.etcdClient(k3sTLS...))
	before := acknowledged.Load()

	// K3s is installed, has no token, and has never run.
	h2 := boot(t, "h2", mesh+"12", h1.binds...)
	h2.installByHand()
	h1.saveBundle(h2)
	h2.refuses(restoreLine, "Install K3s v1.")
	h2.put("/usr/local/bin/k3s", h1.run("cat", "/usr/local/bin/k3s"))
	h2.put("/etc/systemd/system/k3s.service", h1.run("cat", "/etc/systemd/system/k3s.service"))
	h2.put("/etc/rancher/k3s/config.yaml", strings.ReplaceAll(h1.run("cat", "/etc/rancher/k3s/config.yaml"), h1.address, h2.address))
	h2.run("sh", "-c", "chmod 0755 /usr/local/bin/k3s && systemctl daemon-reload")
	h2.refuses(restoreLine, "etcd answers on h1")
	stop()
	h1.run("systemctl", "disable", "--now", "k3s")

	restore := h2.confirmed(restoreLine)
	h2.killedAtEachStep(restore)
	said := h2.enter(restore)
	hint(t, said, "KEEP OFF: h1")
	h2.waitHealthy(1)
	hasWrites(t, h2.etcdClient(k3sTLS...), before)
	if now, err := h2.etcdClient(k3sTLS...).Get(t.Context(), "any"); err != nil || now.Header.Revision < snapshots.DefaultBump {
		t.Errorf("the revision was not raised: %v, %v", now, err)
	}

	if os.Getenv(k3s.Variable) == "" { // the stand-in made new CAs, which K3s takes from the datastore
		h1.run("rm", "-r", "/var/lib/rancher/k3s/server/tls")
	}
	h1.enter(h1.confirmed(joinLines.FindString(said) + " --aside"))
	h2.waitHealthy(2)
	h2.backsUpBesideK3s(h1)

	acknowledged, stop = numberedWrites(t, h1.etcdClient(k3sTLS...))
	h2.switchOff()
	stop()
	const reset = "sudo suffrage cluster reset"
	said = h1.enter(h1.confirmed(reset))
	pages.Compare(t, "docs/5-trouble/lost-quorum.md", reset, said)
	if os.Getenv(k3s.Variable) == "" { // a real K3s has no kubelet here, and so no Node
		hint(t, said, "Removed the server roles from the Node h2")
	}
	h1.waitHealthy(1)
	hasWrites(t, h1.etcdClient(k3sTLS...), max(before, acknowledged.Load()))
}
