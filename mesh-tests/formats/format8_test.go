package formats

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/datafence"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/event"
	"suffrage/internal/service/notify"
	"suffrage/internal/show/report"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

const format8 = "c4f9becb"

// A promoted agent names a former voter and another cluster domain in its own settings.
func TestAdditionsToK3sSettings(t *testing.T) {
	enter(t, format8)
	const dropIns = "/etc/rancher/k3s/config.yaml.d"
	root, err := filepath.Abs("root")
	must(t, err)
	unit := k3sconfig.Unit{Name: "k3s.service", Root: root,
		Program: []string{"k3s", "server"}, EnvironmentFiles: []string{dropIns + "/suffrage-added/server.env"}}

	stored, err := unit.ReadAdditions(dropIns)
	wantRead(t, stored.Record.Voters, err, []string{"192.0.2.2", "192.0.2.3"})
	wantEqual(t, stored.Record.Former, []string{"192.0.2.1"})

	// The owner changes one value while no agent runs. Only the stored digests show that change.
	must(t, os.WriteFile("root/etc/rancher/k3s/config.yaml", []byte("server: https://192.0.2.1:6443\ncluster-domain: new.example\n"), 0o600))
	_, err = unit.UpdateAdditions(t.Context(), dropIns, func(in *additions.Inputs) error {
		in.Role = additions.Voter
		return nil
	})
	must(t, err)

	next, err := unit.Settings(dropIns)
	must(t, err)
	wantEqual(t, next.Last("server").Value, "https://192.0.2.2:6443")
	wantEqual(t, next.Last("token-file").Value, dropIns+"/suffrage-carried/token")
	wantEqual(t, next.Last("cluster-cidr").Value, "10.52.0.0/16")
	wantEqual(t, next.Last("cluster-domain").Value, "new.example")
}

func TestFenceInK3sDataDirectory(t *testing.T) {
	enter(t, format8)
	const dir = "k3s/server/db/etcd"
	wantEqual(t, datafence.IsSet(dir), true)

	must(t, datafence.Lift(dir))
	wantEqual(t, datafence.IsSet(dir), false)
}

func TestRecordedSymptomsAndProblems(t *testing.T) {
	enter(t, format8)
	in, err := membership.ReadInputs(readFile(t, "data/decisions/*.inputs.json"))
	wantRead(t, in.View.Neighbours, err, []string{"a load balancer names h3"})
	wantEqual(t, in.View.Members[0].Connection, membership.ConnectionRefused)

	h := in.View.Hosts[0]
	wantEqual(t, h.Node, &membership.Node{Cordoned: true, K3sCommand: "server"})
	wantEqual(t, h.Facts.K3sProblems,
		[]fitness.K3sProblem{{Code: "token-wrong", FailsStart: true, Text: "its token is wrong", Next: "set the token"}})
	wantEqual(t, h.Facts.K3sCarry.Carried, []string{"disable"})
	wantEqual(t, h.Facts.Symptoms, &fitness.Symptoms{Span: fitness.Duration(time.Minute), Restarts: 2, Load: fitness.Load{IO: 0.5},
		Stalls: []fitness.DiskStall{{Signal: fitness.WALFsync, Count: 3, Over: fitness.Duration(time.Second)}},
		Losses: []fitness.PacketLoss{{Peer: "h2", Sent: 100, Lost: 4}}})
	wantEqual(t, h.Facts.Etcd, "3.7.3")
	wantEqual(t, h.Facts.SnapshotRoom, new(int64(1<<30)))
	wantEqual(t, h.Facts.Backup.ShortOfSpace, []string{"h2"})
	wantEqual(t, h.Facts.Server.LeavesGently, true)
}

func TestSlowServerInAnOutlook(t *testing.T) {
	enter(t, format8)
	outlooks, err := report.ReadOutlooks("outlooks", bytes.NewReader(readFile(t, "data/decisions/*"+control.OutlookSuffix)))
	wantRead(t, len(outlooks), err, 1)
	for _, o := range outlooks {
		wantEqual(t, o.Destination.Before.Slowest, membership.SlowServer{Host: "h3", Write: 0.25})
	}
}

func TestFiguresOfDisksAndOfAnUndo(t *testing.T) {
	enter(t, format8)
	ops, err := etcd.Operations(t.Context(), loadKeys(t), 10)
	if err != nil || len(ops) != 2 {
		t.Fatalf("the history has %d operations, want 2: %v", len(ops), err)
	}
	undone, completed := ops[0], ops[1]

	before, after := completed.WorstFsync()
	wantEqual(t, []*fitness.Figure{before, after}, []*fitness.Figure{new(fitness.Figure(0.002)), new(fitness.Figure(0.002))})

	wantEqual(t, undone.UndoProgress(), []string{"lifting the fence of h3"})
	hadFailed := func(d membership.Datum) bool { return d.Name == "goal_failed_before_fence" && d.Peer == "h3" }
	wantEqual(t, slices.ContainsFunc(undone.Figures, hadFailed), true)
}

func TestSpellOfARecovery(t *testing.T) {
	enter(t, format8)
	spells, err := etcd.LoadSpells(t.Context(), loadKeys(t))
	wantRead(t, spells, err, []control.Spell{{Kind: "recovery", From: later, To: later}})
}

func TestNotificationOfAStrayEtcd(t *testing.T) {
	enter(t, format8)
	status := notify.New(notify.Options{File: "data/notify.json", Log: slog.Default()}).Status()
	wantEqual(t, status["url-1"].Ledger, notify.Ledger{
		{Kind: event.TwoClusters, Key: "stray", Title: "a stray etcd runs beside the cluster", Began: noon, Changed: noon, Seen: noon}})
}
