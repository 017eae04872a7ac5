package systemd

import (
	"strings"
	"testing"
)

// TestOldVotersReturn boots both lost voters after a reset on the third. Then they boot while the survivor
// cannot tell them, form the old cluster, and both fleets say so.
func TestOldVotersReturn(t *testing.T) {
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3")
	h1, h2, h3 := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"]
	threeVoters(f)
	h3.waitHealthy(3)
	h1.switchOff()
	h2.switchOff()
	h3.refuses("sudo suffrage status --exit-code", "UNKNOWN: cannot tell")
	lines := joinLines.FindAllString(h3.enter(h3.confirmed("sudo suffrage cluster reset")), -1)
	h3.run("systemctl", "is-enabled", controllerUnit)

	old := []*machine{h1, h2}
	for _, m := range old {
		m.power()
	}
	for _, m := range old {
		eventually(t, "the etcd of "+m.name+" refuses to start", func() bool { return m.show(memberUnit, "ExecMainStatus") == "3" })
		m.run("journalctl", "-q", "-u", memberUnit, "-g", "--aside")
		m.run("test", "-s", "/var/lib/suffrage/etcd/member/snap/db")
		m.statusHint(`^REPLACED: h3 replaced this cluster`)
	}

	h3.run("systemctl", "stop", agentUnit)
	h1.run("systemctl", "restart", memberUnit) // it has stored the proof
	eventually(t, "h1 still refuses", func() bool { return h1.show(memberUnit, "ExecMainStatus") == "3" })
	for _, m := range old {
		m.enter(m.statusHint(`sudo rm -f \S+`))
		m.run("systemctl", "start", memberUnit)
	}
	h1.statusHint(`AT RISK: 2 of 3 voters answer`)
	h3.run("systemctl", "start", agentUnit)
	h3.statusHint(`^OLD CLUSTER RUNS: etcd runs on h1, h2`)
	h1.run("systemctl", "restart", agentUnit) // it then asks all hosts at once
	h1.statusHint(`^REPLACED: h3 .* AT RISK: 2 of 3 voters answer`)

	for _, m := range old {
		m.run("systemctl", "disable", "--now", memberUnit)
	}
	for i, m := range old {
		m.waitRebootCounted()
		m.enter(m.confirmed(lines[i] + " --aside"))
		m.run("systemctl", "is-enabled", controllerUnit)
	}
	h3.waitRegrown(3)
	for _, m := range f.hosts {
		eventually(t, m.name+" knows only the new cluster", func() bool { return strings.HasPrefix(m.statusText(), "healthy: 3 of 3") })
	}
}
