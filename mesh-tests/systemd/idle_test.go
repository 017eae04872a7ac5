package systemd

import (
	"cmp"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"suffrage/mesh-tests/part"
)

const (
	// idleWindow is 100 samples.
	idleWindow = 5 * time.Minute
	// idleGoal is the most that Suffrage may send between five hosts, and endpointGoal the share of endpoint.kubernetes.
	// Both are in MB a day.
	idleGoal, endpointGoal = 800, 50
)

// TestPodsIdleFleet counts what Suffrage sends beside a whole K3s, after all steps of docs/2-install/k3s.md. It then
// changes settings, and no K3s may restart.
func TestPodsIdleFleet(t *testing.T) {
	part.In(part.RealK3sIdle)
	c := newCluster(t)
	c.names = append(c.names, "h5")
	c.bootEmptyK3s()
	c.followInstallPage()
	time.Sleep(time.Minute) // the services connect, and choose who sends notifications

	flows := c.countFlows(idleWindow)
	t.Log(c.suffrage("status"))
	for _, f := range flows {
		t.Logf("%s %-10s to %s port %-4d %6.1f MB and %6.0f connections a day", f.from, f.service, f.to, f.port, f.megabytes, f.connections)
	}
	sum := func(what string, is func(flow) bool) (megabytes float64) {
		for _, f := range flows {
			if is(f) {
				megabytes += f.megabytes
			}
		}
		t.Logf("%-40s %6.0f MB a day", what, megabytes)
		return megabytes
	}
	sum("within the hosts", func(f flow) bool { return f.from == f.to })
	for _, name := range c.names {
		sum("to and from "+name, func(f flow) bool { return f.from != f.to && (f.from == name || f.to == name) })
	}
	if all := sum("between the hosts", func(f flow) bool { return f.from != f.to }); all == 0 || all > idleGoal {
		t.Errorf("five hosts send %.0f MB a day, and the goal is %d", all, idleGoal)
	}
	toAPIServers := func(name string) float64 {
		return sum(name+"'s agent to the API servers", func(f flow) bool { return f.from == name && f.service == "agent" && f.port == 6443 })
	}
	if added := toAPIServers("h4") - toAPIServers("h5"); added <= 0 || added > endpointGoal { // only h4 has the endpoint
		t.Errorf("endpoint.kubernetes adds %.0f MB a day, and the goal is %d", added, endpointGoal)
	}

	c.changeSettings()
}

// changeSettings changes one key of each kind. Each applies without a further command, and restarts only the services
// that read it.
func (c cluster) changeSettings() {
	c.t.Helper()
	change := func(key, value string, restarts []string, applied func() error) {
		c.t.Helper()
		before, began := c.listProcesses(), time.Now()
		c.t.Log(c.suffrage("config", "set", key, value))
		c.await(key+" applies", func() error {
			for service, id := range c.listProcesses() {
				switch hasRestarted := id != before[service]; {
				case hasRestarted && !slices.Contains(restarts, service.unit):
					c.t.Fatalf("%s has restarted %v", key, service)
				case id == "0", !hasRestarted && slices.Contains(restarts, service.unit):
					return fmt.Errorf("%v has not started again", service)
				}
			}
			return applied()
		})
		c.t.Logf("%s has applied after %s", key, time.Since(began).Round(time.Second))
	}

	usesLimit := func() error { return c.findControllerMetric("suffrage_wal_fsync_limit_seconds.* 0.9$") }
	change("controller.limits.wal_fsync", "900ms", nil, usesLimit)
	change("controller.soak", "1m", []string{controllerUnit}, usesLimit)
	change("snapshots.keep", "9", []string{agentUnit, controllerUnit}, usesLimit)
	if shown := c.suffrage("config", "show"); strings.Contains(shown, "restart pending") {
		c.t.Error(shown)
	}
}

// hostUnit is a service on one host.
type hostUnit struct{ host, unit string }

// listProcesses returns the process IDs of K3s, the agents, and the voters' controllers.
func (c cluster) listProcesses() map[hostUnit]string {
	ids := map[hostUnit]string{}
	for name, m := range c.hosts {
		units := []string{c.k3sUnit(name), agentUnit}
		if slices.Contains(c.voters, name) {
			units = append(units, controllerUnit)
		}
		for _, unit := range units {
			ids[hostUnit{name, unit}] = m.show(unit, "MainPID")
		}
	}
	return ids
}

// findControllerMetric fails unless the metrics of a controller have a line that matches.
func (c cluster) findControllerMetric(pattern string) (err error) {
	const script = `exec 3<>/dev/tcp/127.0.0.1/7402; printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3; grep "$1" <&3`
	for _, name := range c.voters {
		if _, err = c.hosts[name].try("bash", "-c", script, "bash", pattern); err == nil {
			return nil
		}
	}
	return fmt.Errorf("no controller has the metric %s: %w", pattern, err)
}

// bootEmptyK3s is bootK3s without workloads.
func (c cluster) bootEmptyK3s() {
	c.t.Helper()
	c.bootHosts(func(m *machine) { m.put(k3sManifest+".skip", "") })
}

// followInstallPage keeps all default times. Only the limits allow for five hosts on one busy machine.
func (c cluster) followInstallPage() {
	c.t.Helper()
	c.joinAll()
	h1 := c.hosts["h1"]
	c.suffrage("config", "set", "controller.limits.wal_fsync", "1s", "controller.limits.backend_commit", "2s")
	c.suffrage(append([]string{"host", "eligible"}, c.names...)...)
	c.suffrage("mode", "dry-run", "--placement", "best")
	h1.enter("sudo suffrage snapshot key --new > /root/backup.key")
	public := strings.TrimSpace(h1.run("suffrage", "snapshot", "key"))
	for _, name := range c.voters {
		if name != "h1" {
			c.hosts[name].enter("sudo suffrage snapshot key --add " + public)
		}
		c.hosts[name].awaitCommand("sudo suffrage snapshot backup") // otherwise the first one would fall into the count
		// The agent's own health check stands in for ntfy.
		c.hosts[name].enter("echo 'generic+http://localhost:7401/livez?method=GET' | sudo suffrage config set --local notify -")
	}
	c.hosts["h4"].enter("sudo suffrage config set --local endpoint.kubernetes 127.0.0.1:16443")
	c.suffrage("mode", "active", "--yes")
}

// flow is all traffic of the connections that one service opens to one port of one host, in a day.
type flow struct {
	from, service, to      string
	port                   int
	megabytes, connections float64
}

// flowRules count whole IP packets in both directions, on the host that has opened their connection. The chain "services"
// gives each connection of a service that service's number.
const flowRules = `table ip flows {
	set bytes { type mark . ipv4_addr . inet_service; flags dynamic; counter; }
	set opened { type mark . ipv4_addr . inet_service; flags dynamic; counter; }
	chain services { type filter hook output priority 0; %s
	}
	chain sent { type filter hook output priority 1;
		ct mark 0 accept
		tcp flags & (syn | ack) == syn update @opened { ct mark . ip daddr . tcp dport }
		ct direction original update @bytes { ct mark . ip daddr . tcp dport }
		ct direction reply update @bytes { ct mark . ip saddr . tcp sport }
	}
	chain received { type filter hook input priority 1;
		iif != lo ct mark != 0 update @bytes { ct mark . ip saddr . tcp sport }
	}
}`

var flowCounter = regexp.MustCompile(`0x([0-9a-f]+) \. ([0-9.]+) \. (\d+) counter packets (\d+) bytes (\d+)`)

// countFlows returns the flows of all services, the largest first.
func (c cluster) countFlows(length time.Duration) (flows []flow) {
	c.t.Helper()
	services, hostAt := map[string][]string{}, map[string]string{}
	for name, m := range c.hosts {
		services[name], hostAt[m.address] = m.startCountingFlows(), name
	}
	time.Sleep(length)
	perDay := 24 / length.Hours()
	for name, m := range c.hosts {
		number := func(digits string, base int) float64 {
			n, err := strconv.ParseUint(digits, base, 64)
			m.must(err)
			return float64(n)
		}
		opened := map[[3]string]float64{}
		for _, row := range flowCounter.FindAllStringSubmatch(m.nft("list set ip flows opened"), -1) {
			opened[[3]string(row[1:])] = number(row[4], 10)
		}
		for _, row := range flowCounter.FindAllStringSubmatch(m.nft("list set ip flows bytes"), -1) {
			to := hostAt[row[2]]
			if to == "" { // loopback
				to = name
			}
			flows = append(flows, flow{name, services[name][int(number(row[1], 16))-1], to, int(number(row[3], 10)),
				number(row[5], 10) / 1e6 * perDay, opened[[3]string(row[1:])] * perDay})
		}
	}
	slices.SortFunc(flows, func(a, b flow) int { return cmp.Compare(b.megabytes, a.megabytes) })
	return flows
}

// startCountingFlows tells Suffrage's connections from K3s's by their control group. It returns the services, of which
// the first has the number 1.
func (m *machine) startCountingFlows() (services []string) {
	m.t.Helper()
	const all = "/sys/fs/cgroup/" // nft's paths begin here
	unified, rules := cgroups()[len(cgroups())-1], ""
	m.must(filepath.WalkDir(filepath.Join(unified, name(m.name)), func(path string, _ fs.DirEntry, err error) error {
		if unit := serviceGroup.FindStringSubmatch(path); unit != nil {
			services = append(services, unit[1])
			rules += fmt.Sprintf("\nct direction original socket cgroupv2 level %d %q ct mark set %d",
				strings.Count(strings.TrimPrefix(path, unified), "/"), strings.TrimPrefix(path, all), len(services))
		}
		return err
	}))
	m.nft(fmt.Sprintf(flowRules, rules))
	return services
}

var serviceGroup = regexp.MustCompile(`/suffrage-([a-z]+)\.service$`)

// nft runs this machine's nft in the host's network.
func (m *machine) nft(command string) string {
	m.t.Helper()
	out, err := exec.Command("nsenter", "--net=/run/netns/"+name(m.name), "nft", command).CombinedOutput()
	if err != nil {
		m.t.Fatalf("nft on %s: %v\n%s", m.name, err, out)
	}
	return string(out)
}
