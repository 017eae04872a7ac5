package systemd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/internal/rules/incident"
	meshlab "suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// TestK3sCrashes lets real K3s servers fail in three ways. observe has to name each cause while it lasts, and afterwards from the
// journal. explain has to know all three after a reboot.
func TestK3sCrashes(t *testing.T) {
	part.In(part.RealK3sCrashes)
	c := bootCrashingCluster(t)
	h1 := c.hosts["h1"]

	c.checkHealthyLife()
	c.installOnServers()

	c.stallDisk(h1)
	survivor := c.switchOffQuorum()
	c.fillDisk(h1)

	for _, m := range slices.Compact([]*machine{h1, survivor}) {
		m.reboot()
		c.awaitServer(m)
	}
	c.wantRemembered(h1, "disk-stalls", "disk-full")
	c.wantRemembered(survivor, "no-quorum")

	seen := c.observe(h1, "after a reboot")
	c.wantExit(seen, "disk-stalls")
	c.wantExit(seen, "disk-full")
}

// crashingCluster has three servers without pods. h1's datastore is on a disk that can stall or fill up.
type crashingCluster struct {
	cluster
	disk *meshlab.Disk
	// backing is where that disk keeps its files.
	backing string
}

func bootCrashingCluster(t *testing.T) *crashingCluster {
	const (
		token    = "K3S_TOKEN='secret'\n"
		settings = "disable: [coredns, servicelb, traefik, local-storage, metrics-server]\ndisable-network-policy: true\n"
	)
	program, image := findK3sForKubelets(t), makePodImage(t)
	c := &crashingCluster{cluster: newCluster(t)}
	c.names = c.voters

	for i, name := range c.names {
		m := assemble(t, name, fmt.Sprintf("%s%d", podsMesh, i+11))
		c.hosts[name] = m
		m.prepareNode(image)
		m.outside("install", program, filepath.Join(m.dir, "root/usr/local/bin/k3s"))

		role := "server: https://" + c.hosts["h1"].address + ":6443\n"
		if name == "h1" {
			role = "cluster-init: true\n"
			c.mountDisk(m)
		}
		m.put(k3sConfig, settings+role+"node-ip: "+m.address+"\n")

		m.power()
		t.Cleanup(m.keepJournal)
		m.must(m.installK3s("server", token))
	}

	c.hosts["h1"].run("cp", "/etc/rancher/k3s/k3s.yaml", adminConfig)
	return c
}

func (c *crashingCluster) mountDisk(m *machine) {
	at := filepath.Join(m.dir, "root/var/lib/rancher/k3s/server/db")
	c.backing = filepath.Join(m.dir, "disk")
	m.must(errors.Join(os.MkdirAll(at, 0o700), os.Mkdir(c.backing, 0o700)))

	m.outside("mount", "-t", "tmpfs", "-o", "size=2G", labMount, c.backing)
	c.t.Cleanup(func() { m.outside("umount", "--lazy", c.backing) })

	// The host's end unmounts it.
	disk, err := meshlab.MountDisk(c.backing, at)
	m.must(err)
	c.disk = disk
}

// keepJournal saves the host's journal. It outlasts the test with go test -artifacts.
func (m *machine) keepJournal() {
	log, err := m.try("journalctl", "--quiet", "--output=short-precise")
	if err == nil {
		m.must(os.WriteFile(filepath.Join(m.t.ArtifactDir(), m.name+".log"), []byte(log), 0o644))
	}
}

// checkHealthyLife leaves h1 running, so that it keeps the Leases. Only their holder exits when its datastore is slow.
func (c *crashingCluster) checkHealthyLife() {
	h3 := c.hosts["h3"]
	h3.run("systemctl", "restart", "k3s")
	h3.reboot()
	c.awaitServer(h3)

	for _, name := range c.names {
		seen := c.observe(c.hosts[name], "when all is healthy")

		// A server that has just started can be slow for real on a busy machine. The past gets no second try, because it stays.
		for tries := 1; len(seen.Findings) > 0 && tries < 3; tries++ {
			c.t.Logf("DISTURBED: %s, the findings are %v", seen.when, seen.Findings)
			seen = c.observe(c.hosts[name], "when all is healthy")
		}

		if len(seen.Findings)+len(seen.Past.Incidents)+len(seen.Counted) > 0 || seen.Past.Since.IsZero() {
			c.t.Errorf("%s is healthy: %+v", name, seen)
		}
	}
}

func (c *crashingCluster) installOnServers() {
	line := "suffrage init"
	for _, name := range c.names {
		if name != "h1" {
			line = regexp.MustCompile(`suffrage join .*`).FindString(c.suffrage("host", "invite"))
		}
		c.hosts[name].installByHand()
		c.hosts[name].run(strings.Fields(line)...)
	}
}

func (c *crashingCluster) stallDisk(m *machine) {
	c.awaitExit(m, func() { c.disk.Slow("", 6*time.Second) })
	c.disk.Slow("", 0)
	c.awaitServer(m)

	c.wantExit(c.observe(m, "after a stall"), "disk-stalls")
}

// switchOffQuorum switches off all servers but one that holds a Lease, and returns that one.
func (c *crashingCluster) switchOffQuorum() (survivor *machine) {
	c.await("a server holds the scheduler's Lease", func() error {
		holder, err := c.kubectl("get", "lease", "-n", "kube-system", "kube-scheduler", "-o", "jsonpath={.spec.holderIdentity}")
		name, _, _ := strings.Cut(holder, "_")
		survivor = c.hosts[name]
		if survivor == nil {
			return errors.Join(err, fmt.Errorf("its holder is %q", holder))
		}
		return nil
	})
	others := slices.DeleteFunc(slices.Clone(c.names), func(name string) bool { return name == survivor.name })

	c.awaitExit(survivor, func() {
		for _, name := range others {
			c.hosts[name].cutPower()
		}
	})
	seen := c.observe(survivor, "without a quorum")
	c.wantFinding(seen, "no-quorum")
	c.wantExit(seen, "no-quorum")

	for _, name := range others {
		c.hosts[name].power()
	}
	for _, m := range c.hosts {
		c.awaitServer(m)
	}
	c.wantExit(c.observe(survivor, "with its quorum back"), "no-quorum")
	return survivor
}

func (c *crashingCluster) fillDisk(m *machine) {
	filler := filepath.Join(c.backing, "filler")
	client := c.hosts["h2"].k3sEtcd()

	c.awaitExit(m, func() {
		m.outside("sh", "-c", `fallocate -l $(df -B1 --output=avail "$1" | tail -n 1) "$2"`, "-", c.backing, filler)

		// etcd notices that only when it has used up the room in its files. Its log has up to 128 MB.
		process := m.show("k3s", "MainPID")
		for i := 0; i < 200 && m.show("k3s", "MainPID") == process; i++ {
			ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
			_, err := client.Put(ctx, fmt.Sprint("/filler/", i), strings.Repeat("x", 1<<20))
			cancel()
			if err != nil {
				c.t.Logf("a write fails, as it may while h1 goes down: %v", err)
			}
		}
	})
	seen := c.observe(m, "with a full disk")
	c.wantFinding(seen, "disk-full")
	c.wantExit(seen, "disk-full")

	// The agent reads the free space only now and then.
	c.wantRemembered(m, "disk-full")
	m.must(os.Remove(filler))
	c.awaitServer(m)
}

// awaitExit causes a fault, and waits until systemd has restarted K3s for it.
func (c *crashingCluster) awaitExit(m *machine, fault func()) {
	before := m.show("k3s", "NRestarts")
	fault()
	eventually(c.t, "K3s exits on "+m.name, func() bool { return m.show("k3s", "NRestarts") != before })
}

func (c *crashingCluster) awaitServer(m *machine) {
	c.awaitK3s(m)
	c.await("the API server of "+m.name+" is ready", func() error {
		_, err := c.hosts["h1"].try(c.kubectlAt(m.name, "get", "--raw", "/readyz")...)
		return err
	})
}

// observation is what these tests read of observe's JSON.
type observation struct {
	when     string
	Findings []struct{ Host, Cause string }
	Past     incident.Past
	Counted  []string
}

// observe runs the command twice at once. It logs the text, and returns the JSON.
func (c *crashingCluster) observe(m *machine, when string) observation {
	command := []string{"/opt/suffrage/suffrage", "observe", "--k3s", "--for", "12s"}
	seen := observation{when: "on " + m.name + " " + when}

	var text sync.WaitGroup
	text.Go(func() {
		out, err := m.try(command...)
		c.t.Logf("%s: observe %s:\n%s%v", time.Now().Format(time.TimeOnly), seen.when, out, err)
	})
	out, err := m.try(slices.Concat(command, []string{"-o", "json"})...) // it exits with 1 if etcd does not answer
	text.Wait()

	if wrong := json.Unmarshal([]byte(out), &seen); wrong != nil {
		c.t.Errorf("observe %s: %v", seen.when, errors.Join(err, wrong))
	}
	return seen
}

func (c *crashingCluster) wantFinding(seen observation, cause string) {
	c.t.Helper()
	if len(seen.Findings) == 0 || seen.Findings[0].Cause != cause {
		c.t.Errorf("%s, the findings are %v, want %s first", seen.when, seen.Findings, cause)
	}
}

func (c *crashingCluster) wantExit(seen observation, cause incident.Cause) {
	c.t.Helper()
	if !slices.ContainsFunc(seen.Past.Incidents, func(i incident.Incident) bool { return i.Kind == incident.Exit && i.Cause == cause }) {
		c.t.Errorf("%s, no exit has the cause %s: %+v", seen.when, cause, seen.Past)
	}
}

// wantRemembered waits until explain lists incidents with these causes.
func (c *crashingCluster) wantRemembered(m *machine, causes ...string) {
	c.t.Helper()
	var missing []string
	for deadline := time.Now().Add(lasting); time.Now().Before(deadline); time.Sleep(3 * time.Second) {
		var explained struct {
			Incidents struct{ List []struct{ Cause string } }
		}
		out, err := m.try("suffrage", "explain", m.name, "-o", "json")
		if wrong := json.Unmarshal([]byte(out), &explained); wrong != nil {
			c.t.Log(errors.Join(err, wrong))
		}

		missing = slices.DeleteFunc(slices.Clone(causes), func(cause string) bool {
			return slices.Contains(explained.Incidents.List, struct{ Cause string }{cause})
		})
		if len(missing) == 0 {
			break
		}
	}

	out, err := m.try("suffrage", "explain", m.name)
	c.t.Logf("explain %s:\n%s%v", m.name, out, err)
	if len(missing) > 0 {
		c.t.Errorf("explain %s lists no incident with the causes %v", m.name, missing)
	}
}
