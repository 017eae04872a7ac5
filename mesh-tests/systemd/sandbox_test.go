package systemd

import (
	"slices"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/membership/host"
	"suffrage/mesh-tests/part"
)

const (
	controllerUnit = "suffrage-controller.service"
	addressUnit    = "suffrage-address.service"
)

// shared is the address that TestSandbox gives the fleet.
const shared = mesh + "100"

// TestSandbox enters the sandboxes of the four processes as they run, as their user,
// and finds there what each needs, and nothing of the others.
func TestSandbox(t *testing.T) {
	part.In(part.GateHosts)
	f := newFleet(t, []string{"h1"}, nil, "agent:\n  unit: "+memberUnit+"\n  period: 200ms\n  ping_timeout: 2s\naddress:\n  ip: ["+shared+"/24]\n  serves: [8080]\n")
	m := f.hosts["h1"]
	f.becomes("h1", "it votes", func(s fitness.ServerFacts) bool { return s.Role == host.Voter && s.Running })
	m.run("systemctl", "enable", "-q", "--now", controllerUnit)
	if said, err := m.as("snapshot", "save"); err != nil {
		t.Fatalf("%s %v", said, err)
	}
	const data = "/var/lib/suffrage/"
	// What is barred is there: otherwise nothing would be shown.
	eventually(t, "each has written what is its own", func() bool {
		_, err := m.try("sh", "-c", "ls "+data+"etcd/member/wal/* "+data+"snapshots/* "+data+"decisions/* && test -d "+data+"agent")
		return err == nil
	})
	m.takeAddress()
	pid := map[string]string{}
	for _, unit := range []string{agentUnit, controllerUnit, memberUnit, addressUnit} {
		pid[unit] = strings.TrimSpace(m.run("systemctl", "show", "-P", "MainPID", unit))
		m.run("ls", "/proc/"+pid[unit]+"/root"+data) // so that it is there for those who may
		want := "0000000000000000"
		if unit == addressUnit {
			want = "0000000000003000" // CAP_NET_ADMIN and CAP_NET_RAW
		}
		if got := m.run("grep", "CapEff", "/proc/"+pid[unit]+"/status"); !strings.Contains(got, want) {
			t.Errorf("%s has other capabilities than %s: %s", unit, want, got)
		}
	}
	id := func(what string) string { return strings.TrimSpace(m.run("id", what, "suffrage")) }
	uid, gid := id("-u"), id("-g")
	inside := func(unit, command string) error {
		args := []string{"nsenter", "--target", pid[unit], "--mount", "--setuid", uid, "--setgid", gid}
		if unit != agentUnit && unit != addressUnit { // whose users are the host's
			args = append(args, "--user")
		}
		_, err := m.try(append(args, "--", "sh", "-c", command)...)
		return err
	}
	write := func(path string) string { return "f=" + path + "tried; echo x >$f && rm $f" }
	for _, tt := range []struct {
		unit, command string
		may           bool
	}{
		{controllerUnit, "cat /etc/suffrage/host.key", true},
		{controllerUnit, write(data + "decisions/"), true},
		{controllerUnit, write(data), false}, // the fence is a file there
		{controllerUnit, "ls " + data + "fleet", true},
		{controllerUnit, write(data + "fleet/"), false}, // the agent keeps the list of hosts
		{controllerUnit, "ls " + data + "etcd", false},
		{controllerUnit, "ls " + data + "snapshots", false},
		{controllerUnit, "ls /proc/" + pid[memberUnit] + "/root" + data, false},
		{controllerUnit, "ls /proc/" + pid[agentUnit] + "/root" + data, false},
		{controllerUnit, write("/etc/suffrage/"), false},

		{memberUnit, "cat /etc/suffrage/host.key", true},
		{memberUnit, write(data + "fleet/"), false}, // nor does it say whom this host trusts
		{memberUnit, write(data + "etcd/"), true},
		{memberUnit, write(data), true}, // its fence, once it was removed
		{memberUnit, "ls " + data + "snapshots", false},
		{memberUnit, "ls " + data + "decisions", false},
		{memberUnit, "ls " + data + "agent", false},
		{memberUnit, "ls /proc/" + pid[agentUnit] + "/root" + data, false},
		{memberUnit, write("/etc/suffrage/"), false},

		{addressUnit, "cat /etc/suffrage/host.key", true},
		{addressUnit, write(data), false},
		{addressUnit, "ls " + data + "etcd", false},
		{addressUnit, "ls " + data + "snapshots", false},
		{addressUnit, "ls " + data + "decisions", false},
		{addressUnit, "ls /proc/" + pid[memberUnit] + "/root" + data, false},
		{addressUnit, write("/etc/suffrage/"), false},

		{agentUnit, "cat /etc/suffrage/host.key", true},
		{agentUnit, write(data), true},
		{agentUnit, write(data + "etcd/"), true}, // it moves it aside
		{agentUnit, write(data + "snapshots/"), true},
		{agentUnit, "ls " + data + "decisions", true}, // it serves the timeline
		{agentUnit, write(data + "decisions/"), false},
		{agentUnit, "ls /proc/" + pid[controllerUnit] + "/root" + data, false},
		{agentUnit, write("/etc/suffrage/"), false},
	} {
		if err := inside(tt.unit, tt.command); (err == nil) != tt.may {
			t.Errorf("%s may (%v, wanted %v): %s: %v", tt.unit, err == nil, tt.may, tt.command, err)
		}
	}
	for _, unit := range []string{controllerUnit, memberUnit} {
		if got := m.run("systemctl", "show", "-P", "RestrictAddressFamilies", unit); strings.Contains(got, "AF_UNIX") {
			t.Errorf("%s may ask systemd: %s", unit, got)
		}
	}
	f.measures("h1")
	m.giveAway()
}

// nightly is a unit that belongs to the address. It notes whether the address is there when it starts, and which
// addresses there are when it stops.
const nightly = `[Unit]
After=suffrage-address.target
PartOf=suffrage-address.target
[Service]
ExecStartPre=-sh -c 'grep -cw ` + shared + ` /proc/net/fib_trie >>/run/starts'
ExecStart=sleep infinity
ExecStop=cp /proc/net/fib_trie /run/nightly
[Install]
WantedBy=suffrage-address.target
`

// server answers each request at port 8080.
const server = `use IO::Socket; $s = IO::Socket::INET->new(LocalPort => 8080, Listen => 5, ReuseAddr => 1) or die; while ($c = $s->accept) { sysread($c, $b, 4096); print $c "HTTP/1.0 200 OK\r\n\r\n"; close $c }`

// takeAddress has the host take the virtual IP.
func (m *machine) takeAddress() {
	m.t.Helper()
	m.put("/etc/systemd/system/nightly.service", nightly)
	m.run("systemctl", "enable", "-q", "nightly.service")
	m.put("/usr/local/bin/web", server)
	m.run("systemd-run", "-q", "--unit=web", "perl", "/usr/local/bin/web")
	m.run("systemctl", "enable", "-q", "--now", addressUnit)
	eventually(m.t, "the host has the address, and what belongs to it runs", func() bool {
		_, err := m.try("sh", "-c", "grep -qw "+shared+" /proc/net/fib_trie && systemctl is-active nightly.service suffrage-address.target")
		return err == nil
	})
}

// giveAway has it give the address away: its server ends, and the service starts again, crashes and ends. Each
// time what belongs to the address stops first, and starts only when the address is back.
func (m *machine) giveAway() {
	m.t.Helper()
	for _, do := range []string{"stop web", "restart " + addressUnit, "kill -s KILL " + addressUnit, "stop " + addressUnit} {
		m.run(append([]string{"systemctl"}, strings.Fields(do)...)...)
		eventually(m.t, "the address is gone after "+do, func() bool {
			_, err := m.try("sh", "-c", "! grep -qw "+shared+" /proc/net/fib_trie")
			return err == nil
		})
		if _, err := m.try("grep", "-w", shared, "/run/nightly"); err != nil {
			m.t.Errorf("%s: the address was gone before what belongs to it had stopped", do)
		}
		if do == "stop web" {
			m.run("systemd-run", "-q", "--unit=web", "perl", "/usr/local/bin/web")
		}
		if do != "stop "+addressUnit {
			m.run("rm", "/run/nightly")
			eventually(m.t, "the host has the address again", func() bool {
				_, err := m.try("systemctl", "is-active", "nightly.service")
				return err == nil
			})
		}
	}
	if found := strings.Fields(m.run("cat", "/run/starts")); len(found) != 4 || slices.Contains(found, "0") {
		m.t.Errorf("what belongs to the address started %d times, want 4; without the address where this has a 0: %v", len(found), found)
	}
}
