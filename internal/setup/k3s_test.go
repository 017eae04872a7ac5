package setup

import (
	"context"
	"strings"
	"testing"
	"time"

	"suffrage/internal/distro"
	"suffrage/internal/standby"
	"suffrage/membership/host"
)

// services is a systemd whose units run these command lines.
type services struct {
	standby.Systemd
	commands map[string]string
}

func (s services) File(_ context.Context, u host.Systemd) (host.UnitFile, error) {
	command, running := s.commands[u.Name]
	return host.UnitFile{Running: running, Program: strings.Fields(command)}, nil
}

func TestElectionWarnings(t *testing.T) {
	for flags, want := range map[string]int{"": 0, "--etcd-arg election-timeout=1000": 0, "--etcd-arg election-timeout=8000": 1} {
		h := standby.Host{Root: t.TempDir(), K3s: &standby.K3s{ConfigDir: distro.K3s.Paths.ConfigDir},
			Systemd: services{commands: map[string]string{"k3s.service": "k3s server " + flags}}}
		if got := electionWarnings(t.Context(), h, 5*time.Second); len(got) != want {
			t.Errorf("%q: %q", flags, got)
		}
	}
}
