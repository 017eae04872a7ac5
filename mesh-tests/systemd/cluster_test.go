package systemd

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/poll/polltest"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/k3s"
)

// cluster is a whole K3s: the servers h1, h2 and h3, and the agent h4, which never was a server.
// All of them run the pods of testdata/workloads.yaml, and Suffrage with a virtual IP.
type cluster struct{ *fleet }

const (
	k3sConfig   = "/etc/rancher/k3s/config.yaml"
	k3sManifest = "/var/lib/rancher/k3s/server/manifests/workloads.yaml"
	adminConfig = "/root/admin.yaml"
	// webReplicas and virtualIP are as in testdata/workloads.yaml. The budget of web lets one pod go.
	webReplicas = 8
	virtualIP   = podsMesh + "10"
)

// serverSettings are in the file of each server. The agent has none of them.
const serverSettings = `disable: [coredns, servicelb, traefik, local-storage, metrics-server]
disable-network-policy: true
secrets-encryption: true
kube-apiserver-arg: [audit-policy-file=/etc/rancher/k3s/audit.yaml, audit-log-path=/var/log/audit.log]
tls-san: [` + virtualIP + `]
`

// clusterSettings make windows of 25 seconds, and a cooldown of 85 seconds. The limits allow for four hosts on one busy machine.
const clusterSettings = `agent: {period: 250ms, ping_timeout: 4s}
etcd: {timeout: 4s}
address: {ip: [` + virtualIP + `/24], serves: [6443]}
controller:
  round: 2s
  host_timeout: 4s
  soak: 5s
  separate_machines: true
  stall_time: 60s
  limits: {wal_fsync: 500ms, backend_commit: 1s, storage_quota: 268435456, memory_used_max: 1}
`

// await waits for something that K3s does. On a busy machine that can take minutes.
func (c cluster) await(what string, try func() error) {
	c.t.Helper()
	polltest.Every(c.t, 3*time.Second, 8*time.Minute, what, try)
}

// findK3sForKubelets returns the real K3s. It skips the test unless the hosts can run its kubelet.
func findK3sForKubelets(t *testing.T) string {
	t.Helper()
	program := os.Getenv(k3s.Variable)
	if program == "" {
		t.Skip("SKIPPED: " + k3s.Variable + " names no K3s, and the stand-in runs no pods")
	}
	if lab.why != "" {
		t.Skip("SKIPPED: " + lab.why)
	}
	if _, err := os.Stat(filepath.Join(lab.root, "usr/bin/containerd")); err != nil {
		t.Skip("SKIPPED: these hosts have no containerd: run make k3s-test")
	}
	return program
}

// newCluster returns a cluster whose hosts are not booted yet.
func newCluster(t *testing.T) cluster {
	return cluster{&fleet{t: t, names: []string{"h1", "h2", "h3", "h4"}, voters: []string{"h1", "h2", "h3"}, hosts: map[string]*machine{}}}
}

func bootCluster(t *testing.T) cluster {
	t.Helper()
	c := newCluster(t)
	c.bootK3s()
	c.await("the pods are deleted", func() error { // they all began on the first host
		_, err := c.kubectl("delete", "pods", "-l", "app=web")
		return err
	})
	c.awaitPods()
	c.installSuffrage()
	c.awaitQuiet()
	return c
}

// bootK3s boots the hosts, and waits until K3s runs all pods.
func (c cluster) bootK3s() {
	c.t.Helper()
	c.bootPreparedK3s(func(*machine) {})
}

// bootPreparedK3s is bootK3s, and calls prepare for each host while it is still off.
func (c cluster) bootPreparedK3s(prepare func(*machine)) {
	c.t.Helper()
	c.bootHosts(prepare)
	c.awaitPods()
}

// bootHosts is bootPreparedK3s, but waits for no pods.
func (c cluster) bootHosts(prepare func(*machine)) {
	c.t.Helper()
	program, image := findK3sForKubelets(c.t), makePodImage(c.t)
	for i, name := range c.names {
		m := assemble(c.t, name, fmt.Sprintf("%s%d", podsMesh, i+11))
		c.hosts[name] = m
		m.prepareNode(image)
		prepare(m)
		m.power()
		m.outside("install", program, filepath.Join(m.dir, "root/usr/local/bin/k3s"))
		c.startK3s(m)
	}
	c.hosts["h1"].run("cp", "/etc/rancher/k3s/k3s.yaml", adminConfig)
}

func (c cluster) awaitPods() {
	c.t.Helper()
	c.await("all pods are ready", func() error {
		ready, err := c.kubectl("get", "deployment/web", "daemonset/client", "-o", "jsonpath={.items[0].status.readyReplicas} {.items[1].status.numberReady}")
		if err == nil && ready != fmt.Sprint(webReplicas, len(c.names)) {
			err = fmt.Errorf("ready pods of web and client: %q", ready)
		}
		return err
	})
}

// startK3s installs K3s as the host's owner does, and waits until it is ready.
func (c cluster) startK3s(m *machine) {
	c.t.Helper()
	const token = "K3S_TOKEN='secret'\n"
	first, settings := "https://"+c.hosts["h1"].address+":6443", "node-ip: "+m.address+"\n"
	if !slices.Contains(c.voters, m.name) {
		m.put(k3sConfig, settings)
		m.must(m.installK3s("agent", token+"K3S_URL='"+first+"'\n"))
		return
	}
	workloads, err := os.ReadFile("testdata/workloads.yaml")
	m.must(err)
	m.put(k3sManifest, string(workloads))
	m.put("/etc/rancher/k3s/audit.yaml", "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: None}]\n")
	settings += serverSettings
	if m.name == "h1" {
		m.put(k3sConfig, settings+"cluster-init: true\n")
		m.must(m.installK3s("server", token))
		m.put(k3sConfig, settings)
		return
	}
	m.put(k3sConfig, settings+"server: "+first+"\n")
	_ = m.installK3s("server", token) // K3s exits while another server joins, and systemd starts it again
	c.awaitK3s(m)
}

// awaitK3s waits until the unit for the host's role is ready.
func (c cluster) awaitK3s(m *machine) {
	c.t.Helper()
	c.await("K3s is ready on "+m.name, func() error {
		_, err := m.try("systemctl", "is-active", c.k3sUnit(m.name))
		return err
	})
}

// joinAll runs init and join.
func (c cluster) joinAll() {
	c.t.Helper()
	h1 := c.hosts["h1"]
	for _, name := range c.names {
		m := c.hosts[name]
		m.installByHand()
		m.reportMemory(6 << 10)
		m.put("/etc/systemd/system/"+agentUnit+".d/memory.conf", meminfoDropIn)
		line := "suffrage init"
		if m != h1 {
			line = regexp.MustCompile(`suffrage join .*`).FindString(h1.run("suffrage", "host", "invite"))
		}
		m.run(strings.Fields(line)...)
	}
}

// installSuffrage runs init and join, shortens the times, and makes all hosts eligible.
func (c cluster) installSuffrage() {
	c.t.Helper()
	c.joinAll()
	c.configure(clusterSettings)
	for _, name := range c.names {
		c.hosts[name].run("suffrage", "standby", "prepare")
		c.hosts[name].run("systemctl", "enable", "--now", "suffrage-address")
		c.suffrage("host", "eligible", name)
	}
}

// configure adds keys to the sections of Suffrage's settings on all hosts, and restarts its services.
func (c cluster) configure(more string) {
	c.t.Helper()
	const path = "/etc/suffrage/suffrage.yaml"
	for _, m := range c.hosts {
		var settings map[string]any
		var sections map[string]map[string]any
		m.must(errors.Join(yaml.Unmarshal([]byte(m.run("cat", path)), &settings), yaml.Unmarshal([]byte(more), &sections)))
		for name, keys := range sections {
			section, _ := settings[name].(map[string]any)
			if section == nil {
				section = map[string]any{}
			}
			maps.Copy(section, keys)
			settings[name] = section
		}
		text, err := yaml.Marshal(settings)
		m.must(err)
		m.put(path, string(text))
		m.run("systemctl", "try-restart", agentUnit, controllerUnit)
	}
}

// reportTo makes a part of the test get the failures.
func (c cluster) reportTo(t *testing.T) {
	c.t = t
	for _, m := range c.hosts {
		m.t = t
	}
}

func (c cluster) standby() string {
	return c.names[slices.IndexFunc(c.names, func(name string) bool { return !slices.Contains(c.voters, name) })]
}

// k3sUnit is the unit that runs K3s on a host.
func (c cluster) k3sUnit(name string) string {
	if !slices.Contains(c.voters, name) {
		return "k3s-agent"
	}
	return "k3s"
}

// suffrage repeats a command on the first voter until it succeeds, and returns its output.
func (c cluster) suffrage(args ...string) (out string) {
	c.t.Helper()
	c.await("suffrage "+strings.Join(args, " "), func() (err error) {
		if out, err = c.hosts[c.voters[0]].try(append([]string{"suffrage"}, args...)...); err != nil {
			err = fmt.Errorf("%w%s", err, out)
		}
		return err
	})
	return out
}

// operate requests a swap or a regrade as soon as it is allowed. The operation has to complete.
func (c cluster) operate(args ...string) {
	c.t.Helper()
	known := len(c.operations())
	c.await(strings.Join(args, " ")+" is allowed", func() error {
		out, err := c.hosts[c.voters[0]].try(slices.Concat([]string{"suffrage"}, args, []string{"--yes"})...)
		if err != nil && len(c.operations()) == known {
			return fmt.Errorf("%w%s", err, out)
		}
		return nil
	})
	c.awaitOperation(known)
}

// operations lists all operations, the newest first.
func (c cluster) operations() (all []membership.Operation) {
	c.t.Helper()
	if err := json.Unmarshal([]byte(c.suffrage("operations", "list", "-o", "json")), &all); err != nil {
		c.t.Fatal(err)
	}
	return all
}

// awaitOperation waits until one more operation than the known ones has ended. It has to be completed.
func (c cluster) awaitOperation(known int) (op membership.Operation) {
	c.t.Helper()
	c.await("an operation ends", func() error {
		all := c.operations()
		if len(all) == known || all[len(all)-known-1].Open() {
			return errors.New(c.suffrage("plan"))
		}
		op = all[len(all)-known-1]
		return nil
	})
	if op.Outcome != membership.Completed {
		c.t.Fatal(c.suffrage("operations", "show", op.ID))
	}
	c.t.Logf("%s took %s", op.Title(), op.Ended.Sub(op.Begun).Round(time.Second))
	return op
}

// k3sEtcd is a client of the host's etcd.
func (m *machine) k3sEtcd() *clientv3.Client {
	m.t.Helper()
	dir := filepath.Join(m.dir, "root/var/lib/rancher/k3s/server/tls/etcd")
	cfg := etcd.DefaultConfig()
	cfg.Endpoints, cfg.CA, cfg.Cert, cfg.Key = []string{"https://" + m.address + ":2379"}, dir+"/server-ca.crt", dir+"/client.crt", dir+"/client.key"
	client, err := cfg.Client()
	m.must(err)
	m.t.Cleanup(func() { client.Close() })
	return client
}
