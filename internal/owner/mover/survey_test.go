package mover

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"suffrage/internal/datastore/move"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// serverWithMovedLog is a systemd whose K3s has etcd's log on another disk.
type serverWithMovedLog struct{ machinetest.Services }

func (serverWithMovedLog) File(context.Context, host.Systemd) (host.UnitFile, error) {
	return host.UnitFile{Loaded: "loaded", Program: strings.Fields("k3s server --etcd-arg wal-dir=/nvme/wal")}, nil
}

func TestMoveRefusesAMovedLog(t *testing.T) {
	for _, tt := range []struct {
		direction         move.Direction
		runsEtcd, refused bool
	}{
		{move.Adopt, true, true},
		{move.Release, false, true},
		{move.Adopt, false, false}, // SQLite has no such log
	} {
		m := &mover{finder: localk3s.Finder{Systemd: serverWithMovedLog{}, Root: t.TempDir()}, run: &move.Run{Direction: tt.direction}}
		err := m.surveyServer(t.Context(), &survey{K3s: distro.K3s.Paths, k3s: &localk3s.Installation{Unit: "k3s.service", RunsEtcd: tt.runsEtcd}})
		if (err != nil) != tt.refused || tt.refused && !strings.Contains(fmt.Sprint(err), "wal-dir=/nvme/wal") {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
