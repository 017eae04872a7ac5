package observe

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"suffrage/internal/host/container"
	"suffrage/internal/host/restarts"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/distro"
	"suffrage/internal/rules/incident"
	"suffrage/membership/host"
)

// unitTimeout keeps a starved systemd from delaying the answer.
const unitTimeout = 2 * time.Second

// k3sUnit is K3s's server, under systemd or in a container.
type k3sUnit interface {
	State(context.Context) (host.UnitState, error)
	Restarts(context.Context) (count int, active bool, err error)
	K3sUnit(context.Context) (k3sconfig.Unit, error)
	// Starting returns for how long its process has run without becoming ready, or 0.
	Starting(context.Context) (time.Duration, error)
}

type systemdUnit struct{ host.Systemd }

func (u systemdUnit) Starting(ctx context.Context) (time.Duration, error) {
	return restarts.ReadStart(ctx, u.Name)
}

type containerUnit struct{ container.Unit }

// Starting fails, because K3s tells only systemd that it is ready.
func (containerUnit) Starting(context.Context) (time.Duration, error) {
	return 0, errors.ErrUnsupported
}

func (o Options) findK3sUnit() k3sUnit {
	if o.k3sUnit != nil {
		return o.k3sUnit
	}

	unit := host.Systemd{Name: distro.K3s.ServerUnit}
	if container.Inside() {
		return containerUnit{container.Here.Unit(unit)}
	}
	return systemdUnit{unit}
}

// watchUnit begins to count a unit's restarts. The result reads its state, and gives nil if nothing knows the unit.
func watchUnit(ctx context.Context, unit k3sUnit) func(context.Context) *cause.Unit {
	var counter restarts.Counter
	first, cancel := context.WithTimeout(ctx, unitTimeout)
	defer cancel()
	counter.Read(first, unit.Restarts) //nolint:errcheck // the next reading then has no new restarts

	return func(ctx context.Context) *cause.Unit {
		ctx, cancel := context.WithTimeout(ctx, unitTimeout)
		defer cancel()
		state, err := unit.State(ctx)
		if err != nil {
			return nil
		}

		reading, err := counter.Read(ctx, unit.Restarts)
		if err != nil && !state.Running { // it may be stopped, or wait for its restart
			return nil
		}
		return &cause.Unit{IsRunning: state.Running, IsActive: reading.IsActive, Restarts: reading.New, AllRestarts: reading.Total}
	}
}

// hideSecrets returns a function that removes the secrets of this host's K3s from a text.
func hideSecrets(settings k3sconfig.Settings, token string) func(string) string {
	if settings == nil {
		return func(string) string { return "[not shown, because K3s's settings cannot be read]" }
	}

	// K3s makes a token if its settings have none.
	settings = maps.Clone(settings)
	settings["token"] = append(slices.Clip(settings["token"]), k3sconfig.Setting{Value: token})
	return settings.RedactSecrets
}

// runsAPIServer reports false for an etcd-only server, and if the settings do not tell.
func runsAPIServer(settings k3sconfig.Settings) bool {
	isOff, err := settings.On("disable-apiserver")
	return settings != nil && err == nil && !isOff
}

// readContainerLog reads K3s's recent errors in Suffrage's container, which has no journal.
func readContainerLog(ctx context.Context, hide func(string) string) incident.Past {
	if !container.Inside() {
		return incident.Past{}
	}

	ctx, cancel := context.WithTimeout(ctx, unitTimeout)
	defer cancel()
	now := time.Now()
	log, err := container.Here.Unit(host.Systemd{Name: distro.K3s.ServerUnit}).Log(ctx, now.Add(-incident.Recent))
	if err != nil {
		return incident.Past{}
	}

	// The container keeps no times.
	return incident.ReadText(incident.Options{Unit: distro.K3s.ServerUnit, Now: now, Hide: hide}, log)
}
