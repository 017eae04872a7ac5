package machinetest

import (
	"context"
	"testing"

	"suffrage/internal/host/services"
	"suffrage/membership/host"
)

// UseManager makes m this host's service manager until the test ends. The test must not run in parallel.
func UseManager(t *testing.T, m services.Manager) {
	before := services.LocalManager
	services.LocalManager = func() services.Manager { return m }
	t.Cleanup(func() { services.LocalManager = before })
}

// Recorder is a service manager that only notes changes. Every unit is installed, enabled and running.
type Recorder struct {
	Services
	// Calls has the changes as arguments of systemctl, such as "restart k3s.service".
	Calls []string
}

// File describes a unit that runs.
func (r *Recorder) File(context.Context, host.Systemd) (host.UnitFile, error) {
	return host.UnitFile{Loaded: "loaded", Enabled: "enabled", Running: true}, nil
}

// Reload notes the call.
func (r *Recorder) Reload(context.Context) error { return r.note("daemon-reload") }

// Enable notes the call.
func (r *Recorder) Enable(_ context.Context, unit string, on bool) error {
	if on {
		return r.note("enable " + unit)
	}
	return r.note("disable " + unit)
}

// Do notes the call.
func (r *Recorder) Do(_ context.Context, j services.Job) error {
	job, unit := j.Parts()
	return r.note(string(job) + " " + unit)
}

func (r *Recorder) note(call string) error {
	r.Calls = append(r.Calls, call)
	return nil
}
