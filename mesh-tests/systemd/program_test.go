package systemd

import (
	"strings"
	"testing"

	"suffrage/deploy"
	"suffrage/membership/host"
	"suffrage/membership/rollout"
	"suffrage/mesh-tests/part"
)

// TestProgramResults ends a rollout's program in different ways under a real systemd.
func TestProgramResults(t *testing.T) {
	part.In(part.HostsUnits)
	if ranBeside(t) {
		return
	}
	m := boot(t, "h1", "")
	unit, err := deploy.Systemd.ReadFile("systemd/suffrage-run@.service")
	m.must(err)
	m.put("/etc/systemd/system/suffrage-run@.service", string(unit))
	m.run("systemctl", "daemon-reload")
	for _, tt := range []struct {
		name, script, failed string
		runs                 bool
	}{
		{"success", "exit 0", "", false},
		{"daemon", "sleep 600 &", "", false},
		{"status", "exit 3", "exit status 3", false},
		{"hup", "kill -HUP $$", "killed by signal 1 (hangup)", false},
		{"kill", "kill -KILL $$", "killed by signal 9 (killed)", false},
		{"term", "sleep 600 & kill -TERM $$", "killed by signal 15 (terminated)", true},
		{"stubborn-child", "trap '' TERM; sleep 600 & exit 3", "exit status 3", true},
	} {
		file := "/etc/suffrage-run/" + tt.name
		m.put(file, "#!/bin/sh\nuntil [ -e $0.go ]; do sleep 0.1; done\n"+tt.script+"\n")
		m.run("chmod", "755", "/etc/suffrage-run", file)
		p := host.Program{Name: tt.name, Root: m.inside("/"), Bus: "unix:path=" + m.inside("/run/dbus/system_bus_socket")}
		if ran, err := p.Ran(t.Context()); err != nil || ran != (rollout.Ran{}) {
			t.Errorf("%s before its first run: %+v, %v", tt.name, ran, err)
		}
		m.must(p.Run(t.Context()))
		m.put(file+".go", "")
		var ran rollout.Ran
		eventually(t, tt.name+" ends", func() bool {
			ran, err = p.Ran(t.Context())
			m.must(err)
			return !ran.Runs || ran.Failed != ""
		})
		if ran.Run == "" || ran.Failed != tt.failed || ran.Runs != tt.runs {
			t.Errorf("%+v: got %+v", tt, ran)
		}
		if !tt.runs {
			continue
		}
		if err := p.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "still runs") {
			t.Errorf("%s again, while its child runs: %v", tt.name, err)
		}
	}
	// The agent is not root, and may list the children too.
	m.run("runuser", "-u", "nobody", "--", "busctl", "call", "org.freedesktop.systemd1",
		"/org/freedesktop/systemd1/unit/suffrage_2drun_40term_2eservice", "org.freedesktop.systemd1.Service", "GetProcesses")
}
