package systemd

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/mesh-tests/part"
)

// monitor stands in for Uptime Kuma.
type monitor struct {
	url     string
	mu      sync.Mutex
	paused  bool     // it refuses each call, and quotes its URL
	callers []string // their addresses
}

const monitorToken = "s3cret-of-the-monitor"

func startMonitor(t *testing.T) *monitor {
	listener, err := net.Listen("tcp", mesh+"1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := &monitor{url: "http://" + listener.Addr().String() + "/api/push/" + monitorToken}
	server := &http.Server{ReadHeaderTimeout: lasting, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.paused || !strings.HasSuffix(r.URL.Path, monitorToken) {
			http.Error(w, fmt.Sprintf(`{"ok":false,"msg":"%s is not active"}`, r.URL), http.StatusNotFound)
			return
		}
		from, _, _ := net.SplitHostPort(r.RemoteAddr)
		m.callers = append(m.callers, from)
		fmt.Fprint(w, `{"ok":true}`)
	})}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return m
}

func (m *monitor) pause(paused bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.paused = paused
}

// take returns the callers since the last time.
func (m *monitor) take() (callers []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	callers, m.callers = m.callers, nil
	return callers
}

// TestOwnerWhoIsAway sets a heartbeat URL and a backup key on one voter, which then loses its vote. The heartbeat and
// the backups go on without a command, from the real units. The heartbeat stops without a quorum.
func TestOwnerWhoIsAway(t *testing.T) {
	part.In(part.HostsOperate)
	if ranBeside(t) {
		return
	}
	const interval = 40 * time.Second // 40 rounds of quickSettings
	f, monitor := quickFleet(t, "h1", "h2", "h3", "h4"), startMonitor(t)
	h1, h2, h3, h4 := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"], f.hosts["h4"]
	h1.enter(hint(t, h4.enter(hint(t, h1.enter("sudo suffrage host invite"), joinLine)), `sudo suffrage host eligible h4`))
	said := h1.enter("echo " + monitor.url + " | sudo suffrage config set --local heartbeat_url -")
	h1.enter("sudo suffrage snapshot key --new > /root/backup.key")
	h2.statusHint("NO BACKUP is on another host.* add the backup key: on h2, h3: ")

	h2.run("suffrage", "host", "eligible", "h1")
	h2.run("suffrage", "mode", "active", "--yes")
	polltest.Every(t, 2*time.Second, 3*lasting, "h4 has the vote of h1", func() error {
		if out, err := h2.try("suffrage", "swap", "h1", "h4", "--yes"); err != nil {
			return fmt.Errorf("%w%s", err, out)
		}
		return nil
	})
	h2.run("suffrage", "mode", "dry-run", "--yes")

	letLead := func(m *machine) {
		f.each(slices.Collect(maps.Keys(f.hosts)), func(m *machine) error {
			_, err := m.try("systemctl", "stop", "suffrage-controller")
			return err
		})
		monitor.take()
		m.run("systemctl", "start", "suffrage-controller")
	}
	awaitCall := func(what string, from *machine) {
		t.Helper()
		polltest.Until(t, 3*lasting, what, func() bool { return slices.Contains(monitor.take(), from.address) })
		t.Log(time.Now().Format(time.TimeOnly), what)
	}
	h4.run("systemctl", "stop", agentUnit)
	letLead(h4)
	awaitCall("the controller of h4 calls the inherited URL", h4)
	h4.run("systemctl", "start", agentUnit)

	monitor.pause(true)
	letLead(h1)
	polltest.Every(t, time.Second, 2*lasting, "the controller logs the monitor's refusal", func() error {
		_, err := h1.try("journalctl", "-q", "-u", "suffrage-controller", "-g", "heartbeat not sent.*404")
		return err
	})
	monitor.pause(false)
	letLead(h1)
	awaitCall("the controller of h1 calls root's URL", h1) // no controller asks a standby's agent

	letLead(h2)
	awaitCall("the controller of h2 has no URL, and the agent of h4 calls for it", h4)

	letLead(h4)
	awaitCall("the controller of h4 leads again", h4)
	h2.run("systemctl", "stop", memberUnit)
	h3.run("systemctl", "stop", memberUnit)
	monitor.take()
	time.Sleep(interval * 3 / 2)
	if callers := monitor.take(); callers != nil {
		t.Errorf("%v called without a quorum", callers)
	}
	h2.run("systemctl", "start", memberUnit)
	h3.run("systemctl", "start", memberUnit)
	awaitCall("the calls return with the quorum", h4)

	bundles := func() int { return strings.Count(h4.run("journalctl", "-u", agentUnit), "bundle sent and checked") }
	polltest.Every(t, 2*time.Second, 3*lasting, "the new voter sends its first backup", func() error {
		if bundles() == 0 {
			return fmt.Errorf("status says: %s", h2.statusText())
		}
		return nil
	})
	h2.statusHint(`backup: .* h4 sent it to h2`)
	h2.enter("sudo suffrage snapshot key --new")
	h3.statusHint("The backup keys on h2 differ from those on h1, h4")

	h4.run("suffrage", "report", "--all-hosts", "--support", "/tmp/support.tar.gz")
	said += h4.run("tar", "-xzOf", "/tmp/support.tar.gz")
	for _, m := range f.hosts {
		said += m.run("sh", "-c", "journalctl; suffrage status; suffrage status -o json; suffrage config show; suffrage config check; true")
	}
	for line := range strings.Lines(said) {
		if strings.Contains(line, monitorToken) {
			t.Errorf("the URL is in: %s", line)
		}
	}
	if n := bundles(); n != 1 {
		t.Errorf("h4 has sent %d backups, want 1", n)
	}
}
