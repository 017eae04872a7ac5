package systemd

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/membership/rollout"
	"suffrage/mesh-tests/part"
)

// upgrade stands for the owner's program. It restarts Suffrage, as an upgrade does, and must outlive that.
const upgrade = `#!/bin/sh
set -e
systemctl restart suffrage-agent suffrage-controller
echo done >> /var/lib/upgraded
`

// TestRollouts runs a program on every host and then reboots every host, while clients write. The
// controllers restart and reboot with their hosts.
func TestRollouts(t *testing.T) {
	part.In(part.HostsOperate)
	if ranBeside(t) {
		return
	}
	f := newFleet(t, []string{"h1", "h2", "h3"}, nil, "agent:\n  reboot: true\n  unit: suffrage-member.service\n")
	if err := lease.Create(t.Context(), etcd.OwnLease(f.etcd), fitness.Duration(time.Minute)); err != nil { // or the first holder waits
		t.Fatal(err)
	}
	f.each(f.names, func(m *machine) error {
		_, err := m.try("systemctl", "enable", "-q", "--now", "suffrage-controller")
		return err
	})
	h1 := f.hosts["h1"]

	judge := f.written()

	if said, err := h1.as("rollout", "run", "upgrade", "--yes"); err == nil || !strings.Contains(said+err.Error(), "there is no /etc/suffrage-run/upgrade") {
		t.Errorf("a program that is nowhere: %v: %s", err, said)
	}
	f.each(f.names, func(m *machine) error {
		m.put("/etc/suffrage-run/upgrade", upgrade)
		_, err := m.try("chmod", "755", "/etc/suffrage-run", "/etc/suffrage-run/upgrade")
		return err
	})
	h1.run("chown", "suffrage", "/etc/suffrage-run/upgrade")
	if said, err := h1.as("rollout", "run", "upgrade", "--yes"); err == nil || !strings.Contains(said+err.Error(), "others than root may write") {
		t.Errorf("a program that others may change: %v: %s", err, said)
	}
	h1.run("chown", "root:root", "/etc/suffrage-run/upgrade")
	// Nobody's key alone runs a program: etcd has to say that the host is down for it.
	if err := f.client.Order(t.Context(), "h2", host.Order{Verb: membership.Run, Term: 1, Operation: "down-20260301t120000"}); err == nil || !strings.Contains(err.Error(), "etcd does not say that h2 is in maintenance") {
		t.Errorf("a program without a downtime: %v", err)
	}

	f.rollOut(h1, "run", "upgrade")
	for name, m := range f.hosts {
		if ran := m.run("cat", "/var/lib/upgraded"); ran != "done\n" {
			t.Errorf("on %s the program ran so: %q", name, ran)
		}
	}
	boots := map[string]string{}
	for name, m := range f.hosts {
		boots[name] = m.run("systemctl", "show", "-P", "UserspaceTimestampMonotonic")
		go m.keepsOn(t.Context())
	}
	f.rollOut(h1, "reboot")
	for name, m := range f.hosts {
		if m.run("systemctl", "show", "-P", "UserspaceTimestampMonotonic") == boots[name] {
			t.Errorf("%s has not rebooted", name)
		}
	}
	judge()
}

// rollOut begins a rollout. After some seconds its terminal closes, and the rollout goes on.
func (f *fleet) rollOut(m *machine, args ...string) {
	f.t.Helper()
	said, err := m.try(append(append([]string{"runuser", "-u", "suffrage", "--", "timeout", "-s", "INT", "5", "suffrage", "rollout"}, args...), "--soak", "1s", "--yes")...)
	if err == nil || !strings.Contains(err.Error(), "the controller continues: suffrage rollout status") {
		f.t.Errorf("%v: %v\n%s", args, err, said)
	}
	for deadline := time.Now().Add(10 * time.Minute); ; time.Sleep(time.Second) {
		r, err := etcd.LoadRollout(f.t.Context(), f.etcd)
		if err == nil && r != nil && r.State == rollout.Done {
			text, _ := json.Marshal(r)
			f.t.Logf("%s", text)
			return
		}
		if err == nil && (r == nil || r.State == rollout.Stopped) || time.Now().After(deadline) {
			f.t.Fatalf("%v: %+v", args, r)
		}
	}
}

// keepsOn switches the host on again whenever it asks for a reboot.
func (m *machine) keepsOn(ctx context.Context) {
	for ctx.Err() == nil {
		if m.down() && m.nspawn.ProcessState.ExitCode() == rebootCode {
			m.power()
		}
		pause()
	}
}
