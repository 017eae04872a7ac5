package systemd

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/membership/etcd"
	"suffrage/mesh-tests/kernel"
	"suffrage/mesh-tests/part"
)

// roomy has memory for all files that a test touches. A kernel that needs room writes what nobody has synced.
var roomy = kernel.Hardware{Memory: 2048}

// delayWrites makes the VM write a file's content only if a program syncs it. Otherwise a slow VM hides a missing sync, because
// the kernel writes everything after 30 s. With noauto_da_alloc a rename does not write the file. Names and owners are still
// written with the next fsync of any program.
func (v *vm) delayWrites() {
	v.t.Helper()
	v.enter(`mount -o remount,commit=3600,noauto_da_alloc /; rm -f /root/canary; sync; cd /proc/sys/vm
echo 0 >dirty_writeback_centisecs; echo 95 >dirty_ratio; echo 90 >dirty_background_ratio`)
}

// cutAndCompare cuts the power. The files at and below the paths have to be as they were, with their owners and modes.
func (v *vm) cutAndCompare(paths string) {
	v.t.Helper()
	list := func() []string {
		script := `find ` + paths + ` -printf '%p %y %m %u %l\n' -type f -exec md5sum {} + 2>&1 | sort`
		return strings.Split(v.run("sh", "-c", script), "\n")
	}

	// This shows that the cut loses what nobody has synced.
	v.enter("echo unsynced >/root/canary")
	before := list()
	v.cut()

	if canary, _ := v.try("cat", "/root/canary"); canary != "" {
		v.t.Error("the power cut has lost nothing, so it proves nothing")
	}
	if diff := cmp.Diff(before, list()); diff != "" {
		v.t.Errorf("the power cut has changed files (-before +after):\n%s", diff)
	}
}

// installed is where Suffrage keeps what does not change while it runs.
const installed = "/usr/local /etc/suffrage* /etc/systemd/system /etc/polkit-1 /etc/needrestart /etc/passwd /etc/group"

// TestKernelPowerCutAfterSetup cuts the power after each command that sets up a first host.
func TestKernelPowerCutAfterSetup(t *testing.T) {
	part.In(part.KernelPower)
	if ranWithKernel(t, realProbes) {
		return
	}
	v := assembleVM(t, "h1", mesh+"11", roomy)
	v.power()

	for _, c := range []struct{ name, command, paths string }{
		{"install", source + "/deploy/package/install.sh " + source + "/suffrage", installed},
		{"init", "sudo suffrage init --address " + v.address, installed + " /var/lib/suffrage-standby /var/lib/suffrage-authority/ca.*"},
		{"backup key", "sudo suffrage snapshot key --new >/root/backup.key", installed + " /root/backup.key"},
	} {
		v.step(c.name, nil, func(*testing.T) {
			v.delayWrites()
			v.enter(c.command)
			v.cutAndCompare(c.paths)
		})
	}
	hint(t, v.succeed("suffrage", "snapshot", "key"), "age1")
}

// TestKernelPowerCutAfterJoin cuts the power of a K3s agent that has just joined. It has to come back as a prepared standby.
func TestKernelPowerCutAfterJoin(t *testing.T) {
	part.In(part.KernelPower)
	if ranWithKernel(t, scriptedProbes) {
		return
	}
	f := bootK3s(t, "h1")
	h1, v := f.hosts["h1"], f.bootK3sVM("h4", roomy)
	v.succeed("test", "-e", "/var/lib/rancher/k3s/agent/server-ca.crt")
	h1.enter("sudo suffrage init")

	v.delayWrites()
	v.enter(hint(t, h1.enter("sudo suffrage host invite"), joinLine))
	v.cutAndCompare(installed + " /etc/rancher /var/lib/suffrage-standby /var/lib/suffrage/fence.json")

	v.succeed("systemctl", "is-active", "k3s-agent")
	v.succeed("systemctl", "is-active", agentUnit)
	v.succeed("suffrage", "standby", "check")
}

// patientSettings make windows of 100 seconds. With quickSettings the probes leave the VM too little time to start its etcd.
const patientSettings = `member: {heartbeat: 500ms, election_timeout: 5s}
etcd: {timeout: 8s}
agent: {unit: ` + memberUnit + `, period: 1s, ping_timeout: 5s}
controller:
  host_timeout: 10s
  soak: 3s
  separate_machines: true
  stall_time: 90s
  limits: {election_timeout: 5s}
`

// TestKernelPowerCutAfterSwaps cuts the power of a host that has just got a vote, and again when it has just lost it.
func TestKernelPowerCutAfterSwaps(t *testing.T) {
	part.In(part.KernelPower)
	if ranWithKernel(t, scriptedProbes) {
		return
	}
	f := bootFleetWith(t, bootInstalled, []string{"h1", "h2", "h3"}, nil)
	h2, v := f.hosts["h2"], bootVM(t, "h4", mesh+"14", roomy)
	for _, m := range []*machine{f.hosts["h1"], h2, f.hosts["h3"], v.machine} {
		m.put("/etc/suffrage/suffrage.yaml", "host: "+m.name+"\n"+patientSettings)
	}

	threeVoters(f)
	v.enter(hint(t, f.hosts["h1"].enter("sudo suffrage host invite"), joinLine))
	h2.run("suffrage", "host", "eligible", "h3", "h4")
	h2.run("suffrage", "mode", "active", "--yes")

	v.step("promotion", []*machine{h2}, func(t *testing.T) {
		v.delayWrites()
		h2.succeed("suffrage", "swap", "h3", "h4", "--yes")
		acknowledged, stopWrites := numberedWrites(t, h2.ownEtcd()) // only a few, because the VM cannot keep up with more
		stopWrites()
		v.cutAndCompare(installed + " /var/lib/suffrage/fence.json")

		v.succeed("suffrage", "status", "-o", "json")
		hasWrites(t, v.ownEtcd(), acknowledged.Load())
	})

	v.step("fence", []*machine{h2}, func(t *testing.T) {
		h2.succeed("suffrage", "clear-quarantine", "h3")
		v.delayWrites()
		h2.succeed("suffrage", "swap", "h4", "h3", "--yes")
		v.run("test", "-s", "/var/lib/suffrage/fence.json")
		v.cutAndCompare(installed + " /var/lib/suffrage/fence.json")

		if _, err := v.try("systemctl", "start", memberUnit); err == nil {
			t.Error("the fenced host starts its etcd")
		}
	})
}

// ownEtcd is a client of the etcd that Suffrage runs on the host.
func (m *machine) ownEtcd() *clientv3.Client {
	m.t.Helper()
	for _, file := range []string{"ca.crt", "host.crt", "host.key"} {
		m.must(m.write(file, m.run("cat", "/etc/suffrage/"+file)))
	}

	cfg := etcd.DefaultConfig()
	cfg.Endpoints = []string{"https://" + m.address + ":2379"}
	cfg.CA, cfg.Cert, cfg.Key = m.dir+"/ca.crt", m.dir+"/host.crt", m.dir+"/host.key"
	client, err := cfg.Client()
	m.must(err)
	m.t.Cleanup(func() { client.Close() })
	return client
}
