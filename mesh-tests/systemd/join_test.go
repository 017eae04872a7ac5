package systemd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/agent"
	"suffrage/mesh-tests/part"
)

// unset boots hosts on which only the program and its user are.
func unset(t *testing.T, names ...string) *fleet {
	t.Helper()
	return bootFleetWith(t, bootInstalled, names, nil)
}

// says runs a command that prints JSON.
func says[T any](m *machine, args ...string) (v T) {
	m.t.Helper()
	out := m.run(append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(out), &v); err != nil {
		m.t.Fatalf("%s: %v: %s", m.name, err, out)
	}
	return v
}

// askToJoin begins a join without a code, and waits until the CA has the request. It returns the host's key.
func askToJoin(m, ca *machine) (key string, ended <-chan error) {
	m.t.Helper()
	pending := func() admission.Open { return says[admission.Open](ca, "suffrage", "host", "pending") }
	fleetKey, result := pending().Fingerprint.String(), make(chan error, 1)
	go func() {
		_, err := m.try("suffrage", "join", ca.address, "--fingerprint", fleetKey)
		result <- err
	}()
	eventually(m.t, m.name+" asks", func() bool { return len(pending().Asking) == 1 })
	return pending().Asking[0].Host.Fingerprint.String(), result
}

// TestOneLineAHost makes a fleet of three voters with one command on each host and no copied file. A fourth
// host joins, and is taken out again.
func TestOneLineAHost(t *testing.T) {
	part.In(part.HostsInstall)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3", "h4")
	h1, h4 := f.hosts["h1"], f.hosts["h4"]
	type begun struct{ Next []string }
	join := func(m *machine, line string) (string, error) {
		t.Helper()
		return m.try(strings.Fields(strings.TrimPrefix(line, "sudo "))...)
	}
	began := time.Now()
	first := says[begun](h1, "suffrage", "init", "--voters", "3")
	if len(first.Next) != 2 {
		t.Fatalf("lines for the next hosts: %q", first.Next)
	}
	for i, name := range []string{"h2", "h3"} {
		said, err := join(f.hosts[name], first.Next[i])
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%s after %v: %s", name, time.Since(began).Round(time.Second), said)
	}
	type status struct {
		Mode  string
		Hosts []struct{ Host, Role string }
	}
	votes := func() (n int) {
		s := says[status](h1, "suffrage", "status")
		for _, h := range s.Hosts {
			if h.Role == "voter" || h.Role == "leader" {
				n++
			}
		}
		if s.Mode != "dry-run" {
			t.Errorf("the mode is %s", s.Mode)
		}
		return n
	}
	eventually(t, "three hosts vote", func() bool { return votes() == 3 })
	for _, name := range []string{"h1", "h2", "h3"} { // armed, though nobody edited a file
		if out, _ := f.hosts[name].try("suffrage", "standby", "check"); strings.Contains(out, "agent.unit is not set") {
			t.Errorf("%s takes no orders: %s", name, out)
		}
	}

	again := says[begun](h1, "suffrage", "init")
	if _, err := join(h4, first.Next[0]); err == nil || !strings.Contains(err.Error(), "another host has used this code") {
		t.Errorf("a used code: %v", err)
	}
	said, err := join(h4, again.Next[0])
	if err != nil || !strings.Contains(said, "It has no vote") {
		t.Fatalf("%s %v", said, err)
	}
	eventually(t, "all hosts know h4", func() bool {
		for _, name := range []string{"h1", "h2", "h3"} {
			if out, err := f.hosts[name].try("suffrage", "host", "list"); err != nil || !strings.Contains(out, "h4") {
				return false
			}
		}
		return true
	})
	if _, err := h1.try("suffrage", "host", "remove", "h2"); err == nil || !strings.Contains(err.Error(), "move its vote away first") {
		t.Errorf("a voter is taken out: %v", err)
	}
	old := f.as(h4) // which a thief may have copied
	ask := h4.asksWithStolenKey()
	h1.must(ask(h1))
	before := h1.run("cat", "/etc/suffrage/ca.crt") + f.members()
	hint(t, f.hosts["h2"].run("suffrage", "host", "remove", "h4"), "The old h4 is shut out. .* is revoked")
	if now := h1.run("cat", "/etc/suffrage/ca.crt") + f.members(); now != before {
		t.Errorf("the CA was replaced, or etcd has restarted: before\n%s\nnow\n%s", before, now)
	}
	if status := h1.statusText(); strings.Contains(status, "authority replace") {
		t.Errorf("status asks for a new CA: %s", status)
	}
	for _, name := range []string{"h1", "h2", "h3"} {
		if ask(f.hosts[name]) == nil {
			t.Errorf("the etcd of %s accepts the certificate of h4", name)
		}
		eventually(t, name+" refuses h4", func() bool {
			_, err := old.Pull(t.Context(), name, 0)
			return err != nil && strings.Contains(err.Error(), "none of the 3 listed hosts has")
		})
	}
	for _, unit := range []string{agentUnit, controllerUnit} {
		eventually(t, unit+" of h4 stands down", func() bool {
			out, _ := h4.try("journalctl", "-q", "-u", unit, "-g", "this host does nothing until it is in a fleet again")
			return out != ""
		})
	}
	if _, err := h4.try("suffrage", "status"); err == nil || !strings.Contains(err.Error(), "taken out of the fleet") {
		t.Errorf("status on h4: %v", err)
	}
	h4.run("suffrage", "standby", "remove")
	h4.run("test", "!", "-e", "/var/lib/suffrage/fleet/hosts.signed")

	// Without a code its owner compares a key on each side.
	pending := says[admission.Open](h1, "suffrage", "host", "pending")
	if _, err := h4.try("suffrage", "join", h1.address); err == nil || !strings.Contains(err.Error(), "add --fingerprint "+pending.Fingerprint.String()) {
		t.Errorf("nobody compares the keys: %v", err)
	}
	key, entered := askToJoin(h4, h1)
	h1.run("suffrage", "host", "admit", "h4", "--fingerprint", key)
	if err := <-entered; err != nil {
		t.Error(err)
	}
	if votes() != 3 {
		t.Error("three hosts vote still")
	}

	// By itself a host leaves only if it has no vote.
	if _, err := f.hosts["h2"].try("suffrage", "leave"); err == nil || !strings.Contains(err.Error(), "move its vote away first") {
		t.Errorf("a voter left: %v", err)
	}
	t.Log(h4.run("suffrage", "leave"))
	if left := h4.run("sh", "-c", "ls /etc/suffrage /etc/systemd/system/*/suffrage* /usr/local/lib/systemd 2>/dev/null || true"); strings.Contains(left, "host.key") || strings.Contains(left, "suffrage-agent") {
		t.Errorf("h4 left, and has still: %s", left)
	}
	if out := h1.run("suffrage", "host", "list"); strings.Contains(out, "h4") {
		t.Errorf("h4 left, and the fleet has: %s", out)
	}

	// A new CA would lock clients out, so a removal leaves that to the owner. This h4 has had a copy of the CA.
	h1.run("suffrage", "config", "set", "--local", "endpoint.client_port", "2479")
	eventually(t, "h1 serves a client", func() bool {
		_, err := h1.try("suffrage", "client", "add", "patroni", "--prefix", "/service/", "--dir", "/root/patroni")
		return err == nil
	})
	h4.enter(says[begun](h1, "suffrage", "init").Next[0])
	h1.run("suffrage", "authority", "copies", "h2", "h4")
	hint(t, h1.run("suffrage", "host", "remove", "h4"), `(?s)ca.crt\s+at\s+once:\s+patroni.*authority replace`)
	if !strings.HasPrefix(h1.run("cat", "/root/patroni/ca.crt"), h1.run("cat", "/etc/suffrage/ca.crt")) { // the endpoints' certificates follow
		t.Error("the client's ca.crt does not have the fleet's CA")
	}

	h1.run("test", "!", "-e", "/etc/suffrage/roster.yaml")
	if _, err := h1.as("identity", "show"); err != nil {
		t.Error(err)
	}
	if out, err := h1.try("runuser", "-u", "suffrage", "--", "ls", "/var/lib/suffrage-authority/"); err == nil {
		t.Errorf("the agent's user reads the authority's folder: %s", out)
	}
}

// as speaks to the agents with the key of a host, and knows the hosts that it knows now.
func (f *fleet) as(m *machine) *agent.Client {
	f.t.Helper()
	dir := f.t.TempDir()
	for _, file := range []string{"/etc/suffrage/host.key", "/etc/suffrage/ca.crt", "/var/lib/suffrage/fleet/hosts.signed"} {
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(file)), []byte(m.run("cat", file)), 0o600); err != nil {
			f.t.Fatal(err)
		}
	}
	key, err := identity.LoadKey(filepath.Join(dir, "host.key"))
	if err != nil {
		f.t.Fatal(err)
	}
	roster, err := identity.Source{List: filepath.Join(dir, "hosts.signed"), Authority: filepath.Join(dir, "ca.crt")}.Load()
	if err != nil {
		f.t.Fatal(err)
	}
	c := agent.NewClient(key, func() *identity.Roster { return roster })
	f.t.Cleanup(c.Close)
	return c
}

// TestInitGoesOn interrupts suffrage init at several moments. Given again it goes on, and in the end there is one
// cluster of one voter.
func TestInitGoesOn(t *testing.T) {
	part.In(part.HostsInstall)
	if ranBeside(t) {
		return
	}
	h1 := unset(t, "h1").hosts["h1"]
	h1.run("suffrage", "init", "--dry-run")
	h1.run("test", "!", "-e", "/etc/suffrage/host.key")
	for _, after := range []string{"0.02", "0.05", "0.1", "0.2", "0.4", "0.8"} {
		_, err := h1.try("timeout", "-s", "KILL", after, "suffrage", "init")
		t.Logf("killed after %s s: %v", after, err != nil)
	}
	h1.run("suffrage", "init")
	key := h1.run("suffrage", "identity", "show")
	again := h1.run("suffrage", "init")
	if !strings.Contains(again, "sudo suffrage join "+h1.address+" ") || h1.run("suffrage", "identity", "show") != key {
		t.Errorf("again: %s", again)
	}
	if s := says[struct{ Voters int }](h1, "suffrage", "status"); s.Voters != 1 {
		t.Errorf("%d voters", s.Voters)
	}
}

// TestInitAdopts: a fleet that was set up by hand gets a signed list, and a new host joins with one line. Its etcd
// goes on.
func TestInitAdopts(t *testing.T) {
	part.In(part.HostsInstall)
	if ranBeside(t) {
		return
	}
	f := newFleet(t, []string{"h1"}, []string{"h2"}, "")
	h1, h2 := f.hosts["h1"], f.hosts["h2"]
	h5 := boot(t, "h5", mesh+"15")
	h5.installByHand()
	pid := h1.show(memberUnit, "MainPID")
	first := says[struct{ Next []string }](h1, "suffrage", "init")
	eventually(t, "h2 has the list", func() bool { _, err := h2.try("test", "-e", "/var/lib/suffrage/fleet/hosts.signed"); return err == nil })
	if _, err := h5.try(strings.Fields(strings.TrimPrefix(first.Next[0], "sudo "))...); err != nil {
		t.Fatal(err)
	}
	eventually(t, "h2 knows h5", func() bool {
		out, err := h2.try("suffrage", "host", "list")
		return err == nil && strings.Contains(out, "h5")
	})
	h2.run("suffrage", "standby", "prepare")
	for _, m := range []*machine{h1, h2, h5} {
		m.run("test", "-L", ownCert) // so the agent renews it
	}
	if _, err := h1.as("status"); err != nil {
		t.Error(err)
	}
	hint(t, h1.enter(h1.statusHint("sudo suffrage authority copies")), "CA on h1, with a copy on h2, h5")
	h2.enter("sudo suffrage authority take")
	h1.enter("sudo suffrage host invite")
	if now := h1.show(memberUnit, "MainPID"); now != pid {
		t.Errorf("etcd was restarted: process %s, before %s", now, pid)
	}
}

// A Node's name may have a domain, so a host's may too.
func TestNamesWithDomain(t *testing.T) {
	part.In(part.HostsInstall)
	if ranBeside(t) {
		return
	}
	const domain = ".home.example"
	f := unset(t, "h1", "h2", "h3")
	h1 := f.hosts["h1"]
	lines := says[struct{ Next []string }](h1, "suffrage", "init", "--voters", "3", "--name", "h1"+domain).Next
	for i, name := range []string{"h2", "h3"} {
		f.hosts[name].run(append(strings.Fields(strings.TrimPrefix(lines[i], "sudo ")), "--name", name+domain)...)
	}
	eventually(t, "all vote", func() bool {
		out, err := h1.try("suffrage", "status")
		return err == nil && strings.HasPrefix(out, "healthy: 3 of 3 voters answer")
	})
	for _, c := range []struct{ command, want string }{
		{"explain h2" + domain, "h2" + domain},
		{"snapshot save", "_h1" + domain + "_"},
		{"snapshot list", "_h1" + domain + "_"},
		{"host down h2" + domain + " --wait 2m", "you may switch h2" + domain + " off"},
		{"host up h2" + domain, "h2" + domain + " is healthy"},
	} {
		if out := h1.run(strings.Fields("suffrage " + c.command)...); !strings.Contains(out, c.want) {
			t.Errorf("%s does not say %q: %s", c.command, c.want, out)
		}
	}
}
