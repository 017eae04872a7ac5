package systemd

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"suffrage/internal/base/poll/polltest"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/history"
	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/part"
)

// quickSettings make windows of 20 seconds.
const quickSettings = `member: {heartbeat: 300ms, election_timeout: 3s}
etcd: {timeout: 3s}
agent: {unit: ` + memberUnit + `, period: 200ms, ping_timeout: 3s}
controller:
  round: 1s
  host_timeout: 3s
  soak: 3s
  stall_time: 5s
  session_ttl: 15s
  lease: {duration: 27s, renew: 1s}
  limits:
    election_timeout: 3s
`

// busyLimits continue quickSettings where the probes are real. They allow for several hosts on one busy machine.
const busyLimits = `    wal_fsync: 500ms
    backend_commit: 1s
    storage_quota: 268435456
    memory_used_max: 1
`

const replaceLine = `sudo suffrage host replace h\d`

// installProgram installs the package if SUFFRAGE_PACKAGES names one, and else only the program.
func (m *machine) installProgram() {
	m.t.Helper()
	if os.Getenv("SUFFRAGE_PACKAGES") == "" {
		m.installByHand()
	} else {
		m.receive(pack(m.t, "deb"), "suffrage.deb")
		m.run("dpkg", "-i", "/root/suffrage.deb")
	}
	m.putQuickSettings()
}

func (m *machine) putQuickSettings() {
	m.t.Helper()
	settings := "host: " + m.name + "\n" + quickSettings
	if lab.script == nil {
		settings += busyLimits
	}
	m.put("/etc/suffrage/suffrage.yaml", settings)
}

// quickFleet has the voters h1 to h3. Other hosts have only the program.
func quickFleet(t *testing.T, names ...string) *fleet {
	t.Helper()
	f := bootFleetWith(t, bootQuick, names, nil)
	threeVoters(f)
	return f
}

// bootQuick boots a host that has the program and quickSettings.
func bootQuick(t *testing.T, host, address string, more ...string) *machine {
	t.Helper()
	if os.Getenv("SUFFRAGE_PACKAGES") != "" {
		m := boot(t, host, address, more...)
		m.installProgram()
		return m
	}
	m := bootInstalled(t, host, address, more...)
	m.putQuickSettings()
	return m
}

// reinstall gives a host that is off a new disk, with only the program.
func (f *fleet) reinstall(name string) *machine {
	f.t.Helper()
	m := f.hosts[name]
	m.outside("umount", "--recursive", filepath.Join(m.dir, "root"))
	m.must(os.RemoveAll(m.dir))
	m.newDisk()
	m.power()
	m.installProgram()
	return m
}

// statusText is what status prints, on one line.
func (m *machine) statusText() string {
	out, _ := m.try("suffrage", "status")
	return strings.Join(strings.Fields(out), " ")
}

// statusHint waits until status prints a command.
func (m *machine) statusHint(pattern string) (line string) {
	m.t.Helper()
	polltest.Every(m.t, time.Second, 2*lasting, "status says "+pattern, func() error {
		status := m.statusText()
		if line = regexp.MustCompile(pattern).FindString(status); line == "" {
			return errors.New(status)
		}
		return nil
	})
	return line
}

// checkWhole checks that three voters answer in dry-run, and that status asks for nothing about the CA.
func (m *machine) checkWhole() {
	m.t.Helper()
	m.waitHealthy(3)
	status := m.statusText()
	if !strings.Contains(status, "The mode is dry-run") || strings.Contains(status, "suffrage authority") ||
		!regexp.MustCompile(`CA on h\d, with a copy on h\d, h\d`).MatchString(status) {
		m.t.Errorf("%s: %s", m.name, status)
	}
	if history := m.run("suffrage", "history"); strings.Contains(history, "mode active") {
		m.t.Errorf("the replacement changed the mode: %s", history)
	}
}

// killAt types a line, and kills its command when it prints a text.
func (m *machine) killAt(line, text string) {
	m.t.Helper()
	script := `exec 3< <(exec ` + strings.TrimPrefix(line, "sudo ") + ` 2>&1); pid=$!
		while read -r said <&3; do echo "$said"; case $said in *"$0"*) kill -KILL $pid; exit 0;; esac; done; exit 1`
	out, err := m.try("bash", "-c", script, text)
	if m.t.Log(out); err != nil {
		m.t.Fatalf("%s did not print %q: %v", m.name, text, err)
	}
}

// writeAs has clients write to all hosts with the certificates that a host has at each moment. follow changes that
// host. judge fails if a write was lost, or if another cluster answers in the end.
func (f *fleet) writeAs(first *machine) (follow func(*machine), judge func()) {
	t := f.t
	t.Helper()
	dir, c := t.TempDir(), etcd.DefaultConfig()
	c.CA, c.Cert, c.Key = filepath.Join(dir, "ca.crt"), filepath.Join(dir, "host.crt"), filepath.Join(dir, "host.key")
	follow = func(m *machine) {
		for link, to := range map[string]string{c.CA: "/var/lib/suffrage/fleet/ca.crt", c.Cert: "/var/lib/suffrage/fleet/host.crt", c.Key: "/etc/suffrage/host.key"} {
			m.must(errors.Join(os.Symlink(m.inside(to), link+".new"), os.Rename(link+".new", link)))
		}
	}
	follow(first)
	for _, m := range f.hosts {
		c.Endpoints = append(c.Endpoints, "https://"+m.address+":2379")
	}
	client, err := c.Client()
	first.must(err)
	id := hasWrites(t, client, 0)
	ctx, stop := context.WithCancel(t.Context())
	var h history.History
	var seen history.Writes
	var run sync.WaitGroup
	run.Go(func() { h, seen = (&history.Clients{Client: client, Prefix: "/history/"}).Run(ctx) })
	t.Cleanup(func() { stop(); run.Wait(); client.Close() })
	return follow, func() {
		t.Helper()
		stop()
		run.Wait()
		t.Logf("clients: %+v", seen)
		// A write can fail while the voters elect a leader.
		if err := errors.Join(history.Check(h), history.CheckReads(h)); err != nil || seen.Acknowledged == 0 {
			t.Errorf("%d writes were acknowledged: %v", seen.Acknowledged, err)
		}
		if now := hasWrites(t, client, 0); now != id {
			t.Errorf("cluster %x answers, and it was %x", now, id)
		}
	}
}

// stolen returns a function that connects to a host's etcd with the key and certificate that m has now.
func (m *machine) stolen() func(at *machine) error {
	m.t.Helper()
	pair, err := tls.X509KeyPair([]byte(m.run("cat", ownCert)), []byte(m.run("cat", "/etc/suffrage/host.key")))
	m.must(err)
	return func(at *machine) (err error) {
		for _, port := range []string{"2379", "2380"} {
			// TLS 1.2 refuses a certificate within the handshake.
			cfg := &tls.Config{Certificates: []tls.Certificate{pair}, MaxVersion: tls.VersionTLS12, InsecureSkipVerify: true}
			conn, dialErr := tls.Dial("tcp", at.address+":"+port, cfg)
			if err = dialErr; err == nil {
				return conn.Close()
			}
		}
		return err
	}
}

// TestFirstHostLost destroys the host with the CA, without a backup. It kills the replacement at each step.
func TestFirstHostLost(t *testing.T) {
	part.In(part.HostsRecover)
	if ranBeside(t) {
		return
	}
	f := quickFleet(t, "h1", "h2", "h3", "h4")
	h1, h2, h3, h4 := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"], f.hosts["h4"]
	h3.enter(hint(t, h4.enter(hint(t, h3.enter("sudo suffrage host invite"), joinLine)), `sudo suffrage host eligible h4`))
	h4.refuses("sudo suffrage host invite", "h4 is no voter")
	h3.refuses("sudo -u suffrage suffrage host invite", "only root")
	h3.refuses("sudo -u suffrage cat /var/lib/suffrage-root/root.key", "Permission denied")
	h2.refuses("sudo suffrage host replace h1", "h1 answers")
	h2.statusHint("CA on h1, with a copy on h2, h3")
	_, judge := f.writeAs(h3)
	connect := h1.stolen()
	h1.must(connect(h2))
	list := h1.run("cat", "/var/lib/suffrage-authority/hosts.signed")
	h1.run("systemctl", "disable", "--quiet", agentUnit) // so that its CA comes back with the old list

	h1.switchOff()
	line := h2.statusHint(replaceLine)
	h2.statusHint(`h[23] leads`)
	h4.refuses(line, "Run on h2 or h3: sudo suffrage authority take")
	line = h2.confirmed(line)
	for _, step := range []string{"The CA runs on h2", "requested;", "is off the host list", "step by step", "Replacing the CA", "Restarting etcd"} {
		h2.killAt(line, step)
	}
	hint(t, h2.enter(line), "The old h1 is shut out")
	h2.checkWhole()
	for _, m := range []*machine{h2, h3, h4} {
		if connect(m) == nil {
			t.Errorf("the etcd of %s accepts the old certificate of h1", m.name)
		}
	}

	h4.run("sh", "-c", "echo damaged >"+ownCert)
	eventually(t, "h4 renews its certificate", func() bool {
		_, err := h4.try("suffrage", "identity", "check")
		return err == nil
	})

	h1.power()
	h1.refuses("sudo suffrage authority copies --none", "the CA signs only while etcd works")
	if now := h1.run("cat", "/var/lib/suffrage-authority/hosts.signed"); now != list {
		t.Errorf("the old CA has signed: %s", now)
	}
	line = h1.statusHint("sudo suffrage leave")
	h1.run("systemctl", "start", agentUnit)
	eventually(t, "h1 verifies the new CA's list, and learns that it was removed", func() bool {
		_, err := h1.try("suffrage", "status")
		return err != nil && strings.Contains(err.Error(), "taken out of the fleet")
	})
	h1.enter(line)
	h1.run("sh", "-c", "test -s /var/lib/suffrage.removed-*/etcd/member/snap/db")
	h1.enter(hint(t, h3.enter("sudo suffrage host invite"), joinLine))
	h2.checkWhole()
	judge()
}

// TestEveryHostLost reinstalls each voter in turn, and types only what Suffrage prints.
func TestEveryHostLost(t *testing.T) {
	part.In(part.HostsRecover)
	if ranBeside(t) {
		return
	}
	f := quickFleet(t, "h1", "h2", "h3")
	follow, judge := f.writeAs(f.hosts["h3"])
	for i, name := range f.names {
		next := f.hosts[f.names[(i+1)%3]]
		follow(next)
		f.hosts[name].switchOff()
		fresh := f.reinstall(name)
		line := next.statusHint(replaceLine)
		next.statusHint(`h[^` + name[1:] + `] leads`)
		printed := next.enter(next.confirmed(line))
		fresh.enter(hint(t, printed, joinLine))
		hint(t, next.enter(hint(t, printed, replaceLine)), "is shut out")
		fresh.checkWhole()
	}
	judge()
}

// TestOnlyCALost gives a fleet without copies a new CA, after its first host is gone.
func TestOnlyCALost(t *testing.T) {
	part.In(part.HostsRecover)
	if ranBeside(t) {
		return
	}
	f := quickFleet(t, "h1", "h2", "h3")
	h1, h2, h3 := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"]
	h2.refuses("sudo suffrage authority reset", "is not lost")
	h1.enter("sudo suffrage authority copies --none")
	_, judge := f.writeAs(h3)
	h1.switchOff()
	h2.statusHint(`h[23] leads`)
	line := h2.confirmed(h2.statusHint(`sudo suffrage authority reset`))
	h2.killAt(line, "Restarting etcd")
	line = hint(t, h2.enter(line), `sudo suffrage authority reset \S+ \S+`)
	h3.refuses(line[:strings.LastIndex(line, " ")]+" "+says[struct{ Fingerprint string }](h3, "suffrage", "identity", "show").Fingerprint, "another fleet answers")
	h3.killAt(line, "Restarting etcd")
	h3.enter(line)

	printed := h2.enter(h2.confirmed(h2.statusHint(replaceLine)))
	f.reinstall("h1").enter(hint(t, printed, joinLine))
	h2.enter(hint(t, printed, replaceLine))
	h1.checkWhole()
	judge()
}

// hostToken is the Kubernetes token of a host, and where it is used.
type hostToken struct {
	t             *testing.T
	server, token string
}

func (m *machine) token() hostToken {
	m.t.Helper()
	cfg, err := clientcmd.RESTConfigFromKubeConfig([]byte(m.run("cat", "/var/lib/suffrage/fleet/kubeconfig")))
	m.must(err)
	return hostToken{m.t, cfg.Host, cfg.BearerToken}
}

// may reports whether the API server allows a request. A patch changes nothing.
func (k hostToken) may(method, path string) bool { return k.send(method, path, "{}") }

// send reports whether a request succeeded.
func (k hostToken) send(method, path, body string) bool {
	k.t.Helper()
	req, err := http.NewRequestWithContext(k.t.Context(), method, k.server+path, strings.NewReader(body))
	if err != nil {
		k.t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+k.token)
	req.Header.Set("Content-Type", "application/merge-patch+json")
	resp, err := (&http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		k.t.Fatal(err)
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// TestPodsFirstHostLost replaces the first server of a whole K3s by its agent.
func TestPodsFirstHostLost(t *testing.T) {
	part.In(part.RealK3sLostHost)
	c := bootCluster(t)
	h1, h2, h4 := c.hosts["h1"], c.hosts["h2"], c.hosts["h4"]
	h2.statusHint("CA on h1, with a copy on h2, h3")
	old := h1.token()
	old.server = "https://" + h2.address + ":6443"
	client := h2.k3sEtcd()
	acknowledged, stop := numberedWrites(t, client)
	id := hasWrites(t, client, 1)
	h1.switchOff()
	line := h2.statusHint(replaceLine)
	printed := ""
	c.await("the replacement ends", func() error {
		out, err := h2.typing("/", "exec 2>&1; "+line+` --confirm "replace h1"`)
		if t.Log(out); err == nil && !strings.Contains(out, "is shut out") {
			t.Fatal("h1 is not shut out")
		}
		printed += out
		return err
	})
	pages.Compare(t, "docs/5-trouble/lost-host.md", "sudo suffrage host replace h3", printed)
	h4.checkWhole()
	c.await("the Node of h4 is ready", func() error {
		_, err := h2.try("k3s", "kubectl", "wait", "--for=condition=Ready", "node/h4")
		return err
	})
	eventually(t, "the token of h1 has ended", func() bool { return !old.may("GET", "/api/v1/nodes") })
	stop()
	if hasWrites(t, h4.k3sEtcd(), acknowledged.Load()) != id {
		t.Error("h4 is in another cluster")
	}
}
