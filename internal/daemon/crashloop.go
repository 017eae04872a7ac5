package daemon

import (
	"context"
	"time"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/host/journal"
	"suffrage/internal/host/restarts"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/crashloop"
	"suffrage/internal/service/incidentlog"
	"suffrage/membership/host"
)

// newCrashChecks returns a check for each of K3s's units.
func newCrashChecks(s settings.Settings) (checks []agent.K3sCheck) {
	for _, w := range newCrashWatchers(s) {
		checks = append(checks, w.Problems)
	}
	return checks
}

// listIncidentUnits returns the units whose exits the agent records. It is empty if the agent knows of no unit that counts them.
func listIncidentUnits(s settings.Settings) (units []incidentlog.Unit) {
	if !host.SystemdUnit.MatchString(s.Agent.Unit) {
		return nil
	}
	if !s.Distro().Embedded { // that agent may not read the journal
		return []incidentlog.Unit{{Program: "etcd", RunsEtcd: true, Restarts: host.Systemd{Name: s.Agent.Unit}.Restarts}}
	}

	for _, w := range newCrashWatchers(s) {
		u := incidentlog.Unit{Program: "K3s", RunsEtcd: w.Name == s.Agent.Unit, Restarts: w.Unit.Restarts, Explain: w.ExplainExit}
		if w.Journal != nil {
			u.ReadLog = w.ReadJournal
			u.Starting = func(ctx context.Context) (time.Duration, error) { return restarts.ReadStart(ctx, w.Name) }
		}
		units = append(units, u)
	}
	return units
}

func newCrashWatchers(s settings.Settings) (watchers []*crashloop.Watcher) {
	for _, name := range []string{s.Agent.Unit, s.K3s.AgentUnit} {
		if !host.SystemdUnit.MatchString(name) {
			continue
		}

		unit := host.Systemd{Name: name}
		w := &crashloop.Watcher{Unit: waitingUnit{journal.Unit{Systemd: unit}, machine.NewStandby(s, nil)},
			Journal: journal.Read, Host: s.Host, Name: name,
			ConfigDir: s.K3s.ConfigDir}
		if container.Inside() {
			w.Unit, w.Journal = container.Here.Unit(unit), nil
		}
		watchers = append(watchers, w)
	}
	return watchers
}

// waitingUnit is a unit of K3s whose retries do not count while it only waits for K3s's data.
type waitingUnit struct {
	journal.Unit
	here standby.Host
}

// Restarts reports a waiting unit as stopped.
func (u waitingUnit) Restarts(ctx context.Context) (count int, active bool, err error) {
	count, active, err = u.Unit.Restarts(ctx)
	return count, active && !u.here.WaitsForMarker(u.Name), err
}
