package standby

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/host/services"
	"suffrage/membership/host"
)

// readOnlyUnits is a systemd that can start a unit, but cannot enable it.
type readOnlyUnits struct {
	services.Manager
	jobs int
}

func (*readOnlyUnits) File(context.Context, host.Systemd) (host.UnitFile, error) {
	return host.UnitFile{Loaded: "loaded"}, nil
}

func (*readOnlyUnits) Enable(context.Context, string, bool) error { return fs.ErrPermission }

func (u *readOnlyUnits) Do(context.Context, services.Job) error {
	u.jobs++
	return nil
}

func TestResumeStartsNoUnitThatItCannotEnable(t *testing.T) {
	units := &readOnlyUnits{}
	h := Host{Root: t.TempDir(), Systemd: units}
	file := h.underRoot(StoppedServicesFile)
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(agentUnit), 0o600)); err != nil {
		t.Fatal(err)
	}
	actions, err := h.planResume()
	if err != nil {
		t.Fatal(err)
	}
	if err := actions[0].Apply(t.Context()); !errors.Is(err, fs.ErrPermission) || units.jobs > 0 {
		t.Errorf("%d jobs: %v", units.jobs, err)
	}
}
