package systemd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"suffrage/membership/etcd"
	"suffrage/mesh-tests/history"
	"suffrage/mesh-tests/part"
)

// TestSettingsAreKeptOnce changes shared settings while clients write, and then types only what Suffrage prints.
func TestSettingsAreKeptOnce(t *testing.T) {
	part.In(part.HostsInstall)
	if ranBeside(t) {
		return
	}
	const rebootRule, file = "/etc/polkit-1/rules.d/51-suffrage-reboot.rules", "/etc/suffrage/suffrage.yaml"
	f := unset(t, "h1", "h2", "h3", "h4")
	h1, h2, h3, h4 := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"], f.hosts["h4"]
	typed := func(m *machine, line string) string {
		t.Helper()
		out, err := m.typing("/", line)
		if err != nil {
			t.Fatal(out, err)
		}
		t.Log(out)
		return out
	}
	shows := func(m *machine, command string, all ...string) (out string) {
		t.Helper()
		defer func() { t.Log(out) }()
		for _, want := range all {
			eventually(t, command+" shows "+want, func() bool {
				out, _ = m.try(strings.Fields(command)...)
				return strings.Contains(out, want)
			})
		}
		return out
	}
	type begun struct{ Next []string }
	for i, line := range says[begun](h1, "suffrage", "init", "--voters", "3").Next {
		typed(f.hosts[f.names[i+1]], line)
	}
	f.voters = f.names[:3]
	f.connectAs(h1)
	ctx, stop := context.WithCancel(t.Context())
	var written history.History
	var seen history.Writes
	var clients sync.WaitGroup
	clients.Go(func() { written, seen = (&history.Clients{Client: f.etcd, Prefix: "/history/"}).Run(ctx) })
	t.Cleanup(func() { stop(); clients.Wait() })

	typed(h1, `suffrage config set member.quota 1GiB --reason "small hosts"`)
	shows(h3, "suffrage history", "config set member.quota 1GiB")
	typed(h2, "sudo suffrage config set --local member.quota 768MiB")
	typed(h1, hint(t, h1.refused("suffrage config set agent.reboot true"), `sudo suffrage config .*`))
	virtualIP := mesh + "99"
	typed(h1, "sudo suffrage config set --local address.ip "+virtualIP+"/24")

	// A host that joins later starts with the shared settings, and takes no power.
	joined := typed(h4, says[begun](h1, "suffrage", "init").Next[0])
	if own := h4.run("cat", file); strings.Contains(own, "reboot") || strings.Contains(own, "address") || !strings.Contains(joined, "--local agent.reboot true") {
		t.Errorf("h4 has the file %q after: %s", own, joined)
	}
	h4.run("test", "!", "-e", rebootRule)
	shows(h1, "suffrage status", "h4", "member.quota is 1GiB on h1, h3, h4; 768MiB on h2", "restart pending on h1, h2, h3 for member.quota\n", "h2, h3 cannot hold the virtual IP of h1")

	// A controller that restarts for the new host may get the new settings before the rollout.
	before := map[string]string{}
	for name, m := range f.hosts {
		before[name] = m.show(controllerUnit, "MainPID")
	}
	typed(h1, "suffrage config set controller.limits.wal_fsync 50ms member.heartbeat 70ms")
	pending := shows(h1, "suffrage status", "restart pending on h4 for member.heartbeat;")
	typed(h1, hint(t, pending, `suffrage rollout restart`)+" --soak 1s --for 2m --yes")
	for name, m := range f.hosts {
		eventually(t, "the controller of "+name+" has restarted", func() bool { return m.show(controllerUnit, "MainPID") != before[name] })
	}
	if out := shows(h1, "suffrage config show", "768MiB on h2"); strings.Contains(out, "restart pending") {
		t.Error("a restart is pending after the rollout")
	}
	f.hasQuota(h1, 1<<30)
	f.hasQuota(h2, 768<<20)

	// The hint for reboots works, also if its command is killed.
	allow := hint(t, h1.refused("suffrage host reboot h4"), `sudo suffrage config set --local agent.reboot true`)
	h4.put(file, "# the laptop\n"+h4.run("cat", file))
	for _, after := range []string{"0.03", "0.06", "0.1", "0.2"} {
		_, err := h4.try(append([]string{"timeout", "-s", "KILL", after}, strings.Fields(allow)[1:]...)...)
		t.Logf("killed after %s s: %v", after, err != nil)
	}
	typed(h4, allow)
	f.rebootsFrom("h4", "h1")
	typed(h4, "sudo suffrage config unset --local agent.reboot")
	h4.run("test", "!", "-e", rebootRule)
	h4.run("grep", "-q", "# the laptop", file)

	// So does the offer of the virtual IP.
	typed(h4, hint(t, joined, `sudo suffrage config set --local address.*`))
	typed(h1, "sudo suffrage config unset --local address")
	shows(h4, "suffrage status", virtualIP+": on h4")

	stop()
	clients.Wait()
	history.Judge(t, written, seen, "")

	// Another host writes values that would stop etcd. Then h3 boots while no etcd runs.
	_, err := f.etcd.Put(t.Context(), "/suffrage/settings", `{"values":{"member.quota":"1","member.heartbeat":"9s","agent.reboot":"true"}}`)
	h3.must(err)
	h3.run("systemctl", "restart", agentUnit)
	shows(h3, "suffrage status", "a shared setting is not used: member.quota")
	f.each(f.voters, func(m *machine) error { _, err := m.try("systemctl", "stop", memberUnit); return err })
	h3.reboot()
	shows(h3, "suffrage config show", "1GiB", "values are unknown")
	h1.run("systemctl", "start", memberUnit)
	f.hasQuota(h3, 1<<30)
	h3.run("test", "!", "-e", rebootRule)
}

// connectAs makes us a client of etcd, with the certificate of a host.
func (f *fleet) connectAs(m *machine) {
	f.t.Helper()
	c, dir := etcd.DefaultConfig(), f.t.TempDir()
	for name, path := range map[string]*string{"ca.crt": &c.CA, "host.crt": &c.Cert, "host.key": &c.Key} {
		*path = filepath.Join(dir, name)
		m.must(os.WriteFile(*path, []byte(m.run("cat", "/etc/suffrage/"+name)), 0o600))
	}
	for _, v := range f.voters {
		c.Endpoints = append(c.Endpoints, fmt.Sprintf("https://%s:2379", f.hosts[v].address))
	}
	var err error
	f.etcd, err = c.Client()
	m.must(err)
	f.t.Cleanup(func() { f.etcd.Close() })
}

// hasQuota asks a host's etcd itself.
func (f *fleet) hasQuota(m *machine, want int64) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), lasting)
	defer cancel()
	if s, err := f.etcd.Status(ctx, "https://"+m.address+":2379"); err != nil || s.DbSizeQuota != want {
		f.t.Errorf("the etcd of %s: %v, %v; want the quota %d", m.name, s, err, want)
	}
}
