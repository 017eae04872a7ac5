package systemd

import (
	"strings"
	"testing"

	"suffrage/mesh-tests/part"
)

// TestAnnouncedFleet: from its sandbox the authority announces the fleet once the settings say so, and a new host on the
// same local network lists it. A cable connects the two hosts, and nothing else.
func TestAnnouncedFleet(t *testing.T) {
	part.In(part.HostsInstall)
	if ranBeside(t) {
		return
	}
	h1, h2 := boot(t, "h1", ""), boot(t, "h2", "")
	h1.outside("ip", "-n", name("h1"), "link", "add", "lan", "type", "veth", "peer", "name", "lan", "netns", name("h2"))
	for _, m := range []*machine{h1, h2} {
		m.outside("ip", "-n", name(m.name), "address", "add", "192.168.77."+m.name[1:]+"/24", "dev", "lan")
		m.outside("ip", "-n", name(m.name), "link", "set", "lan", "up")
		m.installByHand()
	}
	h1.run("suffrage", "init")
	if out, err := h2.try("suffrage", "join"); err == nil || !strings.Contains(err.Error(), "no fleet announces itself") {
		t.Errorf("nobody asked for an announcement: %s%v", out, err)
	}
	// As install.md has it, only the user suffrage may read the settings.
	const settings = "/etc/suffrage/suffrage.yaml"
	h1.run("sh", "-c", "echo 'authority: {announce: true}' >>"+settings+" && chown suffrage:suffrage "+settings+" && chmod 0640 "+settings)
	h1.run("systemctl", "restart", authorityUnit)
	answers := func() bool { _, err := h1.try("suffrage", "host", "pending"); return err == nil }
	eventually(t, "the authority answers", answers)
	type fleet struct{ Host, Address, Fingerprint, Next string }
	key := says[struct{ Fingerprint string }](h1, "suffrage", "host", "pending").Fingerprint
	want := fleet{"h1", "192.168.77.1", key, "sudo suffrage join 192.168.77.1"}
	if got := says[[]fleet](h2, "suffrage", "join"); len(got) != 1 || got[0] != want {
		t.Errorf("h2 finds %+v, want %+v", got, want)
	}
	// Without settings the authority works as before.
	h1.run("mv", settings, settings+".away")
	h1.run("systemctl", "restart", authorityUnit)
	h1.run("mv", settings+".away", settings)
	eventually(t, "the authority answers", answers)
	if said := h1.run("journalctl", "-q", "--no-pager", "-u", authorityUnit); strings.Contains(said, "level=WARN") || strings.Contains(said, "ignoring") {
		t.Errorf("the authority and its unit complain:\n%s", said)
	}
}
