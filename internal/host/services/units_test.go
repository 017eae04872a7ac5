package services

import (
	"cmp"
	"context"
	"slices"
	"testing"

	"suffrage/internal/host/stop"
	"suffrage/membership/host"
)

// linkedUnits are units whose files are links. systemd removes such a link when it disables the unit.
type linkedUnits struct {
	Manager
	loaded map[string]string
	jobs   []string
}

func (l *linkedUnits) File(_ context.Context, u host.Systemd) (host.UnitFile, error) {
	return host.UnitFile{Loaded: cmp.Or(l.loaded[u.Name], "not-found")}, nil
}

func (l *linkedUnits) Enable(_ context.Context, unit string, _ bool) error {
	delete(l.loaded, unit)
	return nil
}

func (l *linkedUnits) Do(_ context.Context, j Job) error {
	job, unit := j.Parts()
	l.jobs = append(l.jobs, string(job)+" "+unit)
	return nil
}

func TestDisableAndStopTakesWhatWasInstalled(t *testing.T) {
	m := &linkedUnits{loaded: map[string]string{"k3s.service": "loaded", "masked.service": "masked"}}
	err := Installed(m).DisableAndStop(t.Context(), K3sAgent(""), Agent, K3sAgent("masked.service"), Server("k3s.service", stop.Confirmed()))
	if err != nil || !slices.Equal(m.jobs, []string{"stop k3s.service"}) {
		t.Errorf("jobs %q, error %v", m.jobs, err)
	}
}

func TestServerNeedsAPermit(t *testing.T) {
	m := &linkedUnits{}
	for _, job := range []host.Job{host.JobStop, host.JobRestart, host.JobTryRestart, host.JobQueueRestart, host.JobKill} {
		for _, permit := range []stop.Permit{{}, stop.Fenced(t.TempDir()), stop.Ordered()} {
			if err := (Units{Manager: m}).Run(t.Context(), job, Server("k3s.service", permit)); err == nil || len(m.jobs) > 0 {
				t.Fatalf("jobs %q, error %v", m.jobs, err)
			}
		}
	}
}
