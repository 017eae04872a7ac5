package systemd

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/part"
)

const (
	// realK3sStart is how long three real servers may take to start on a busy machine.
	realK3sStart = 4 * time.Minute
	// stall is longer than the 10 s that Kubernetes's controllers wait by default. TCP sends again only after 26 s, and
	// an election follows. So it also outlasts the 30 s of K3s's own controllers, but not the 60 s of the manual.
	stall = 14 * time.Second
)

// TestRealK3sRecipes follows the manual's recipes on three real K3s servers without a spare host. The servers run all
// of Kubernetes's controllers, but no kubelet.
func TestRealK3sRecipes(t *testing.T) {
	part.In(part.RealK3sRecipes)
	if os.Getenv(k3s.Variable) == "" {
		t.Skip("SKIPPED: " + k3s.Variable + " names no K3s, and the stand-in has no controllers that could lose a Lease")
	}
	f := bootRealServers(t, "h1", "h2", "h3")
	h1 := f.hosts["h1"]
	h1.enter("sudo suffrage init")
	for _, name := range f.names[1:] {
		f.hosts[name].enter(hint(t, h1.enter("sudo suffrage host invite"), joinLine))
	}
	f.awaitRealServers()
	h1.enter("sudo suffrage host eligible h1 h2 h3")
	h1.enter("sudo suffrage mode active --yes")

	f.replaceBackupKey()
	f.backUpToNAS()
	f.lengthenTimeouts()
	f.switchOffAndOn()
}

// bootRealServers is bootK3s for servers that all have an API server and Kubernetes's controllers.
func bootRealServers(t *testing.T, names ...string) *fleet {
	dir := copyK3s(t)
	settings := strings.NewReplacer("disable-cloud-controller: true\n", "", "disable-controller-manager: true\n", "",
		"disable-scheduler: true\n", "").Replace(k3s.Bare)

	f := &fleet{t: t, names: names, hosts: map[string]*machine{}}
	for i, name := range names {
		m := bootInstalled(t, name, fmt.Sprintf("%s%d", mesh, i+11), dir)
		f.hosts[name] = m
		m.put("/usr/local/bin/k3s", strings.ReplaceAll(k3sStandIn, "DIR", dir))
		m.run("chmod", "0755", "/usr/local/bin/k3s")
		m.run("ln", "-s", dir+"/k3s", "/usr/local/bin/kubectl") // as K3s's installer does
		m.put("/etc/rancher/k3s/config.yaml", "node-ip: "+m.address+"\n"+settings)
		m.must(f.installK3s(name))
		m.awaitCommand("kubectl get --raw /readyz")
	}

	// K3s starts its scheduler only once there is a Node.
	f.hosts[names[0]].enter(`echo '{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "worker"}}' | kubectl create -f -`)
	return f
}

// awaitCommand types a line until it succeeds, and returns its output.
func (m *machine) awaitCommand(line string) (said string) {
	m.t.Helper()
	polltest.Every(m.t, 3*time.Second, realK3sStart, line+" on "+m.name, func() (err error) {
		if said, err = m.try("bash", "-c", words+"exec 2>&1; "+line); err != nil {
			return fmt.Errorf("%w\n%s", err, said)
		}
		return nil
	})
	m.t.Logf("%s: %s\n%s", m.name, line, said)
	return said
}

// awaitRealServers waits until all API servers are ready, and the fleet is healthy.
func (f *fleet) awaitRealServers() {
	f.t.Helper()
	for _, name := range f.names {
		f.hosts[name].awaitCommand("kubectl get --raw /readyz")
	}
	f.hosts["h1"].awaitCommand(`said=$(suffrage status); echo "$said"; [[ $said = "healthy: 3 of 3 voters answer"* ]]`)
}

// replaceBackupKey takes the steps of docs/4-operate/snapshots.md for a lost key.
func (f *fleet) replaceBackupKey() {
	h1 := f.hosts["h1"]
	h1.enter("sudo suffrage snapshot key --new > /root/lost.key")
	lost := strings.TrimSpace(h1.run("suffrage", "snapshot", "key"))
	for _, name := range f.names[1:] {
		f.hosts[name].enter("sudo suffrage snapshot key --add " + lost)
	}
	h1.awaitCommand("sudo suffrage snapshot backup")

	h1.enter("sudo suffrage snapshot key --new > /root/backup.key")
	h1.enter("sudo suffrage snapshot key --remove " + lost)
	public := strings.TrimSpace(h1.run("suffrage", "snapshot", "key"))
	for _, name := range f.names[1:] {
		f.hosts[name].enter("sudo suffrage snapshot key --add " + public + " --remove " + lost)
	}
	h1.awaitCommand("sudo suffrage snapshot backup")

	newest := strings.TrimSpace(f.hosts["h2"].run("sh", "-c", "find /var/lib/suffrage -name '*_h1_*.age' -printf '%f\n' | sort | tail -1"))
	h1.enter("sudo suffrage snapshot verify h2:" + newest + " --key /root/backup.key")
	h1.refused("sudo suffrage snapshot verify h2:" + newest + " --key /root/lost.key")
}

// backUpToNAS runs the manual's script, first while the share is missing.
func (f *fleet) backUpToNAS() {
	const script = "/etc/cron.daily/suffrage-nas"
	h1 := f.hosts["h1"]
	h1.putFromPage("docs/4-operate/snapshots.md", script)
	h1.refuses("sh "+script, "a directory that exists")

	h1.run("mkdir", "-p", "/mnt/nas/suffrage")
	h1.run("touch", "-d", "40 days ago", "/mnt/nas/suffrage/h1-old.age")
	h1.enter("sh " + script)
	h1.enter("sudo suffrage snapshot verify /mnt/nas/suffrage/*.age --key /root/backup.key") // it takes only one file
	h1.enter("sudo suffrage snapshot list --verify --dir /mnt/nas/suffrage --key /root/backup.key")
}

// lengthenTimeouts stalls etcd before and after the steps of the page.
func (f *fleet) lengthenTimeouts() {
	const page = "docs/4-operate/no-spare.md"
	if exited := f.stallEtcd(); len(exited) == 0 {
		f.t.Error("with K3s's defaults no server exited, so the stall proves nothing")
	}

	for _, m := range f.hosts {
		m.putFromPage(page, "/etc/rancher/k3s/config.yaml.d/50-timeouts.yaml")
		m.putFromPage(page, "/etc/default/k3s")
	}
	for _, c := range pages.Of(f.t, pages.Rollouts, page) {
		f.hosts["h1"].awaitCommand(c.Text + " --yes --soak 0s")
	}
	f.awaitRealServers()

	if exited := f.stallEtcd(); len(exited) > 0 {
		f.t.Errorf("with the longer timeouts K3s exited on %v", exited)
	}
}

// stallEtcd lets no write through for a while. It returns the hosts whose K3s has exited because of that.
func (f *fleet) stallEtcd() (exited []string) {
	f.awaitRenewals()
	process := map[string]string{}
	for name, m := range f.hosts {
		process[name] = m.show("k3s", "MainPID")
	}

	reconnectH1, reconnectH2 := f.hosts["h1"].cutLink(), f.hosts["h2"].cutLink()
	time.Sleep(stall)
	reconnectH1()
	reconnectH2()

	f.awaitRealServers()
	f.awaitRenewals()
	for _, name := range f.names {
		if m := f.hosts[name]; m.show("k3s", "MainPID") != process[name] {
			exited = append(exited, name)
			m.enter("journalctl -q -u k3s -g 'leaderelection lost|Failed to renew lease' | tail -3")
		}
	}
	f.t.Logf("after a stall of %v, K3s has exited on %v", stall, exited)
	return exited
}

// awaitRenewals waits until each controller that could end K3s has renewed its Lease.
func (f *fleet) awaitRenewals() {
	since := time.Now()
	polltest.Every(f.t, 3*time.Second, realK3sStart, "all controllers renew their Leases", func() error {
		times, err := f.hosts["h1"].try("kubectl", "-n", "kube-system", "get", "lease", "kube-controller-manager", "kube-scheduler",
			"k3s-cloud-controller-manager", "k3s", "k3s-etcd", "-o", "jsonpath={.items[*].spec.renewTime}")
		for text := range strings.FieldsSeq(times) {
			if renewed, unread := time.Parse(time.RFC3339, text); unread != nil || renewed.Before(since) {
				err = errors.Join(err, fmt.Errorf("a Lease was last renewed at %s", text))
			}
		}
		return err
	})
}

// switchOffAndOn follows the page. The server that went off first comes back first, with the oldest data.
func (f *fleet) switchOffAndOn() {
	h1 := f.hosts["h1"]
	members := h1.k3sVoters()
	for _, c := range pages.Commands(f.t, "docs/4-operate/shutdown.md") {
		if c.Text != "sudo systemctl poweroff" {
			h1.enter("cd /root; " + c.Text)
			continue
		}

		for _, name := range f.names {
			m, began := f.hosts[name], time.Now()
			if name == "h2" {
				m.awaitCommand("kubectl create configmap last-write")
			}
			m.enter(c.Text + " --no-block")
			polltest.Until(f.t, realK3sStart, name+" is off", m.down)
			f.t.Logf("%s took %v to shut down", name, time.Since(began).Round(time.Second))
		}

		h1.power()
		h1.awaitCommand(`said=$(suffrage status 2>&1) || true; echo "$said"; [[ $said = "QUORUM LOST"* || $said = UNKNOWN* ]]`)
		f.hosts["h3"].power()
		f.hosts["h2"].power()
		f.awaitRealServers()
		h1.enter("suffrage mode | grep 'the power is off'")
	}

	h1.enter("kubectl get configmap last-write")
	if now := h1.k3sVoters(); fmt.Sprint(now) != fmt.Sprint(members) {
		f.t.Errorf("the voters were %v, and are %v", members, now)
	}
	f.awaitRenewals()
	f.awaitRealServers()
}
