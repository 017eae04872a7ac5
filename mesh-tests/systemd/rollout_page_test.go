package systemd

import (
	"strings"
	"testing"
	"time"

	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/part"
)

// TestPackageRollouts has three hosts with the archive installed, and does what the manual shows for
// upgrades and reboots. The package takes the place of the archive. K3s's release is a stand-in.
func TestPackageRollouts(t *testing.T) {
	part.In(part.Package)
	deb, archive := pack(t, "deb"), pack(t, "tar.gz")
	if strings.Contains(lab.root, "bookworm") {
		t.Skip("SKIPPED: on Debian 13 only, since it takes some minutes")
	}
	f := bootFleet(t, []string{"h1", "h2", "h3"}, nil)
	f.each(f.names, func(m *machine) error {
		m.receive(deb, "suffrage.deb")
		m.receive(archive, "suffrage.tar.gz")
		m.put("/var/lib/release", "a new K3s\n")
		m.put("/var/lib/sums", m.run("sha256sum", "/var/lib/release"))
		m.put("/usr/local/bin/curl", releasePage)
		m.run("chmod", "755", "/usr/local/bin/curl")
		_, err := m.try("sh", "-c", "cd /root && tar -xzf suffrage.tar.gz && cd suffrage_* && ./install.sh suffrage")
		return err
	})
	h1 := f.hosts["h1"]
	first := says[struct{ Next []string }](h1, "suffrage", "init", "--voters", "3")
	for i, name := range f.names[1:] {
		f.hosts[name].run(strings.Fields(strings.TrimPrefix(first.Next[i], "sudo "))...)
	}
	for _, b := range pages.Blocks(pages.Read(t, "docs/4-operate/upgrade.md")) {
		if b.Language != "bash" {
			continue
		}
		path := strings.TrimPrefix(strings.Split(b.Text, "\n")[1], "# ")
		f.each(f.names, func(m *machine) error {
			m.put(path, b.Text)
			_, err := m.try("chmod", "755", "/etc/suffrage-run", path)
			return err
		})
	}
	started := func(m *machine) string { return m.show(memberUnit, "ActiveEnterTimestampMonotonic") }
	etcd := started(h1)
	var commands []pages.Command
	for _, page := range []string{"docs/4-operate/upgrade.md", "docs/6-other/own-etcd.md", "docs/4-operate/reboot.md"} {
		commands = append(commands, pages.Of(t, pages.Rollouts, page)...)
	}
	for _, c := range commands {
		c.Text, _, _ = strings.Cut(c.Text, " --to ") // no K3s runs here
		if strings.HasPrefix(c.Text, "sudo suffrage rollout r") {
			c.Text += " --soak 1s --yes"
		}
		// The first controller has to lead, and to know the hosts.
		var said string
		var err error
		for deadline := time.Now().Add(5 * time.Minute); time.Now().Before(deadline); time.Sleep(time.Second) {
			if said, err = h1.typing("/root", c.Text); err == nil {
				break
			}
		}
		t.Logf("%v: %s", err, said)
		if err != nil {
			t.Fatal(c.Text)
		}
	}
	if exe := h1.run("readlink", "/proc/"+h1.show(agentUnit, "MainPID")+"/exe"); exe != "/usr/bin/suffrage\n" {
		t.Errorf("the agent of h1 is %s, not the package's program", exe)
	}
	for _, name := range f.names {
		if got := f.hosts[name].run("cat", "/usr/local/bin/k3s"); got != "a new K3s\n" {
			t.Errorf("%s has K3s %q", name, got)
		}
	}
	if started(h1) == etcd {
		t.Error("etcd on h1 was not restarted")
	}
}
