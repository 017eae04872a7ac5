package daemon

import (
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/crashloop"
	"suffrage/membership/host"
)

// newCrashChecks returns a check for each of K3s's units.
func newCrashChecks(s settings.Settings) (checks []agent.K3sCheck) {
	for _, name := range []string{s.Agent.Unit, s.K3s.AgentUnit} {
		if !host.SystemdUnit.MatchString(name) {
			continue
		}
		unit := host.Systemd{Name: name}
		w := &crashloop.Watcher{Unit: unit, Host: s.Host, Name: name, ConfigDir: s.K3s.ConfigDir}
		if container.Inside() {
			w.Unit = container.Here.Unit(unit)
		}
		checks = append(checks, w.Problems)
	}
	return checks
}
