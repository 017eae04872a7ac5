package systemd

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/lease"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/part"
)

// TestTurns starts the unit of deploy/examples/one-by-one on two voters at the same moment, whose work
// stops etcd for some seconds. Clients write meanwhile. Then the third voter updates itself, as a
// FleetLock client does.
func TestTurns(t *testing.T) {
	part.In(part.HostsOperate)
	if ranBeside(t) {
		return
	}
	f := newFleet(t, []string{"h1", "h2", "h3"}, nil, "agent:\n  fleetlock: 127.0.0.1:7406\n")
	if err := lease.Create(t.Context(), etcd.OwnLease(f.etcd), fitness.Duration(time.Minute)); err != nil { // or the first holder waits
		t.Fatal(err)
	}
	unit, err := os.ReadFile("../../deploy/examples/one-by-one/suffrage-work.service")
	if err != nil {
		t.Fatal(err)
	}
	judge := f.written()

	f.each([]string{"h2", "h3"}, func(m *machine) error {
		m.put("/etc/systemd/system/suffrage-work.service", string(unit))
		m.put("/usr/local/sbin/work", "#!/bin/sh\nset -e\nsystemctl stop suffrage-member\nsleep 5\nsystemctl start suffrage-member\n")
		if _, err := m.try("sh", "-c", "chmod +x /usr/local/sbin/work && systemctl daemon-reload && systemctl start suffrage-work.service"); err != nil {
			said, _ := m.try("journalctl", "-u", "suffrage-work", "--no-pager", "-o", "cat")
			return fmt.Errorf("%w:\n%s", err, said)
		}
		return nil
	})

	m := f.hosts["h1"]
	for _, args := range []string{"host reboot h2", "rollout reboot --yes", "rollout restart --yes"} {
		said, err := m.as(strings.Fields(args)...)
		if err == nil || !strings.Contains(said+err.Error(), "in the settings of h2") || f.downtime("h1") != "" {
			t.Errorf("%s, which no host's settings allow: %v\n%s", args, err, said)
		}
	}
	eventually(t, "h1 may reboot", func() bool { return m.fleetlock("pre-reboot") })
	if s := f.downtime("h2"); !strings.Contains(s, "h1") || !strings.Contains(s, "fleetlock") {
		t.Errorf("while h1 updates itself, the fleet's place is %s", s)
	}
	// While somebody is logged in, the client asks again. If h1 may not reboot any more, others may go down.
	f.hosts["h2"].run("systemctl", "stop", "suffrage-member")
	eventually(t, "h1 may not reboot", func() bool { return !m.fleetlock("pre-reboot") })
	if s := f.downtime("h3"); s != "" {
		t.Errorf("h1 may not reboot, and the fleet's place is %s", s)
	}
	f.hosts["h2"].run("systemctl", "start", "suffrage-member")
	eventually(t, "h1 may reboot after all", func() bool { return m.fleetlock("pre-reboot") })
	m.reboot()
	eventually(t, "h1 is back", func() bool { return m.fleetlock("steady-state") })
	if s := f.downtime("h2"); s != "" {
		t.Errorf("h1 is back, and the fleet's place is %s", s)
	}
	judge()
}

// fleetlock asks the agent as a program on the host does, and reports whether the answer is yes.
func (m *machine) fleetlock(what string) bool {
	m.t.Helper()
	const body = `{"client_params":{"id":"c988d2509fdf5cdcbed39037c56406fb","group":"default"}}`
	request := fmt.Sprintf("POST /v1/%s HTTP/1.1\r\nHost: 127.0.0.1:7406\r\nfleet-lock-protocol: true\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", what, len(body), body)
	said, err := m.feed(request, "bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/7406; cat >&3; cat <&3")
	m.t.Logf("%s: %s %v", what, said, err)
	return strings.HasPrefix(said, "HTTP/1.1 200 ")
}

// downtime is what a host says of the one that is in maintenance, nothing if none is.
func (f *fleet) downtime(from string) string {
	f.t.Helper()
	said, err := f.hosts[from].as("status", "-o", "json")
	var s struct{ Downtime json.RawMessage }
	if err == nil {
		err = json.Unmarshal([]byte(said), &s)
	}
	if err != nil {
		f.t.Fatal(err)
	}
	return string(s.Downtime)
}
