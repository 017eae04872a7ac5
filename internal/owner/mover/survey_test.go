package mover

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/rules/distro"
	"suffrage/internal/show/view/dbview"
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

func TestPlanTellsOfAShorterElectionTimeout(t *testing.T) {
	for _, tt := range []struct {
		store                   move.Store
		etcdArg, settings, want string
	}{
		{store: move.Embedded, want: "5s to 1s"},
		{store: move.Embedded, settings: "member: {election_timeout: 5s}"},
		{store: move.Embedded, etcdArg: "election-timeout=8000", settings: "member: {election_timeout: 5s}", want: "8s to 5s"},
		{store: move.Embedded, etcdArg: "election-timeout=1000"},
		{store: move.SQLite},
	} {
		next, err := settings.Parse(filepath.Join(t.TempDir(), "suffrage.yaml"), []byte("host: h1\n"+tt.settings))
		if err != nil {
			t.Fatal(err)
		}
		v := survey{Store: tt.store, given: host.Settings{"etcd-arg": {{Value: tt.etcdArg}}}, next: next}
		facts := move.Facts{Host: "h1", Direction: move.Adopt, Store: tt.store, Members: []string{"h1"}, ElectionCut: v.findElectionCut()}
		plan, err := move.NewPlan(move.Adopt, "h1", []move.Facts{facts})
		if err != nil {
			t.Fatal(err)
		}

		text := dbview.MovePlan(plan)
		present, _, _ := strings.Cut(tt.want, " ")
		if strings.Contains(text, "falls from "+tt.want) != (tt.want != "") ||
			strings.Contains(text, "config set member.election_timeout "+present) != (tt.want != "") {
			t.Errorf("%+v:\n%s", tt, text)
		}
	}
}
