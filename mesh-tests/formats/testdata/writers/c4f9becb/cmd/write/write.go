package main

import (
	"os"
	"path/filepath"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/datafence"
	"suffrage/internal/rules/additions"
	"suffrage/internal/rules/event"
	"suffrage/internal/service/backup"
	"suffrage/internal/service/notify"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// write stores format 8.
func write() {
	writeAdditions()
	check(datafence.Set("k3s/server/db/etcd"))
	writeRecordings()
	check(backup.WriteState("data/snapshots", snapshots.Saved{Path: "data/snapshots/newest.db", Time: noon, Host: "h1"}, "digest", "h2"))
	notify.WriteLedger("data/notify.json", "url-1", noon,
		notify.Entry{Kind: event.TwoClusters, Key: "stray", Title: "a stray etcd runs beside the cluster", Began: noon})
	inEtcd("../etcd", putKeys)
}

// writeAdditions gives a vote to a K3s agent whose settings name a former voter. The folder root stands for its /.
func writeAdditions() {
	const dropIns = "/etc/rancher/k3s/config.yaml.d"
	check(os.MkdirAll("root"+dropIns, 0o755))
	check(os.WriteFile("root/etc/rancher/k3s/config.yaml", []byte("server: https://192.0.2.1:6443\ncluster-domain: agent.example\n"), 0o600))

	unit := host.K3sUnit{Name: "k3s.service", Root: must(filepath.Abs("root")), UnitFile: host.UnitFile{
		Program: []string{"k3s", "server"}, EnvironmentFiles: []string{dropIns + "/" + additions.EnvironmentFile}}}
	carried := additions.List{
		{Flag: "cluster-cidr", Values: []string{"10.52.0.0/16"}, Place: additions.Carried},
		{Flag: "cluster-domain", Values: []string{"servers.example"}, Place: additions.Carried},
		{Flag: "token-file", Values: []string{dropIns + "/suffrage-carried/token"}, Place: additions.Carried},
	}
	must(unit.UpdateAdditions(ctx, dropIns, func(in *additions.Inputs) error {
		in.Role, in.Request = additions.Joining, additions.Request{NewRole: true, Server: "https://192.0.2.2:6443", Carried: carried}
		return nil
	}))

	for _, voters := range [][]string{{"192.0.2.1", "192.0.2.2"}, {"192.0.2.2", "192.0.2.3"}} {
		must(unit.UpdateAdditions(ctx, dropIns, func(in *additions.Inputs) error {
			in.Role, in.Fleet = additions.Voter, additions.Fleet{Port: "6443", Voters: voters}
			return nil
		}))
	}
}

func readInputs() membership.Inputs {
	return must(membership.ReadInputs(must(os.ReadFile(released + "/tree/membership/testdata/inputs/slow-voter.inputs.json"))))
}

// writeRecordings stores inputs that have each new key, and an outlook that names a slow server.
func writeRecordings() {
	in := readInputs()
	d := membership.Decide(in)

	in.View.Neighbours = []string{"a load balancer names h3"}
	in.View.Members[0].Connection = membership.ConnectionRefused
	h := &in.View.Hosts[0]
	h.Node = &membership.Node{Cordoned: true, K3sCommand: "server"}
	h.Facts.K3sProblems = []fitness.K3sProblem{{Code: "token-wrong", FailsStart: true, Text: "its token is wrong", Next: "set the token"}}
	h.Facts.K3sCarry = &fitness.K3sCarry{Digests: map[string]string{"disable": "k:a"}, Carried: []string{"disable"}}
	h.Facts.Symptoms = &fitness.Symptoms{Span: fitness.Duration(time.Minute), Restarts: 2, Load: fitness.Load{IO: 0.5},
		Stalls: []fitness.DiskStall{{Signal: fitness.WALFsync, Count: 3, Over: fitness.Duration(time.Second)}},
		Losses: []fitness.PacketLoss{{Peer: "h2", Sent: 100, Lost: 4}}}
	h.Facts.Etcd, h.Facts.SnapshotRoom = "3.7.3", new(int64(1<<30))
	h.Facts.Backup = &fitness.BackupFacts{ShortOfSpace: []string{"h2"}}
	h.Facts.Server = &fitness.ServerFacts{Role: "voter", LeavesGently: true}
	check((&control.Recorder{Dir: "data/decisions", MaxFiles: 10, MaxBytes: 1 << 20}).Keep(in, d))

	d.Destination.Before.Slowest = membership.SlowServer{Host: "h3", Write: 0.25}
	check((&control.Timeline{Dir: "data/decisions", MaxBytes: 1 << 20}).Note(in, d))
}

func putKeys(kv *clientv3.Client) {
	in := readInputs()
	history := etcd.NewHistory(kv, nil)

	swap := membership.Begin(in, *membership.Decide(in).Plan, 1, "anna", "https://192.0.2.4:2380")
	measured, _ := membership.Measured(in, membership.End(in, swap, membership.Completed))
	check(history.Record(ctx, 1, measured))

	in.Now = in.Now.Add(time.Second)
	undone := membership.Begin(in, *membership.Decide(in).Plan, 2, "anna", "https://192.0.2.4:2380")
	check(history.Record(ctx, 2, membership.End(in, membership.FenceAndUndo(in, undone), membership.Undone)))

	// K3s's reset leaves one of three voters.
	asController(kv, func(l etcd.Leadership) {
		check(etcd.SaveRecord(ctx, kv, l, etcd.Record{ClusterID: "c1", Members: []string{"a1", "a2", "a3"}, Since: noon}))
		check(etcd.SaveRecord(ctx, kv, l, etcd.Record{ClusterID: "c1", Members: []string{"a1"}, Since: later, Changed: later}))
	})
}
