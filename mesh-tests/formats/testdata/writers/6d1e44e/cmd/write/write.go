package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/lease"
	"suffrage/member"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// write stores format 1.
func write() {
	runInto("etc/suffrage.yaml", "", "config", "example")
	runInto("etc/roster.yaml", "hosts:\n", "identity", "init", "--dir", "etc", "--host", "h1", "--address", "192.0.2.1")
	runInto(os.DevNull, "", "identity", "ca", "init", "--dir", "etc")
	runInto("../request", "", "identity", "request", "--dir", "etc")
	runInto("etc/host.crt", "", "identity", "sign", "--dir", "etc", "../request")
	writeDatastore()
	writeFences()

	in := must(membership.ReadInputs(must(os.ReadFile(released + "/tree/membership/testdata/inputs/slow-voter.inputs.json"))))
	check((&control.Recorder{Dir: "data/decisions", MaxFiles: 10, MaxBytes: 1 << 20}).Keep(in, membership.Decide(in)))
	check((&control.Timeline{Dir: "data/decisions", MaxBytes: 1 << 20}).Note(in, membership.Decide(in)))
}

// runInto saves the output of the released program below a heading.
func runInto(file, heading string, args ...string) {
	out := must(exec.Command(released+"/suffrage", args...).Output())
	check(os.WriteFile(file, append([]byte(heading), out...), 0o644))
}

func writeDatastore() {
	peers := map[string]string{"h1": "https://127.0.0.1:2380"}
	id := must(member.IdentityIn(peers, "h1", "first"))
	f := must(host.Found(ctx, "data", "data/etcd"))
	defer f.Close()
	c := host.Cluster{ID: id.Cluster, Member: id.Member, Token: "first", Members: peers, By: "create", At: noon}
	check(f.Make(c, func(dir string) error { return member.Create(dir, "h1", peers, "first") }))
	inEtcd("data/etcd", putKeys)
	must(snapshots.Copy(ctx, "data/etcd", "h1", "data/snapshots"))
}

func putKeys(kv *clientv3.Client) {
	say := func(reason string) *membership.Say {
		return &membership.Say{Value: true, By: "anna", At: noon, Reason: reason}
	}
	must(kv.Put(ctx, "/registry/greeting", "hello"))
	must(etcd.UpdatePolicy(ctx, kv, func(p etcd.Policy) (etcd.Policy, error) {
		p.Mode, p.Paused = &etcd.Said[string]{Value: "active", By: "anna", At: noon}, say("upgrade")
		p.Stop = &membership.Stop{Operation: "op-1", By: "anna", At: noon, Reason: "too slow"}
		return p, nil
	}))
	check(etcd.SetTarget(ctx, kv, etcd.Said[int]{Value: 5, By: "anna", At: noon, Reason: "two racks"}, true))
	must(etcd.UpdateMark(ctx, kv, "h1", func(membership.Mark) (membership.Mark, error) {
		return membership.Mark{Eligible: say("wired"), Pinned: say("in the rack"), Cleared: say("new disk")}, nil
	}))
	check(etcd.Accept(ctx, kv, "c1", []string{"a1", "a2", "a3"}, noon))
	op := membership.Operation{ID: "op-1", Out: "h3", In: "h4", OutMember: "a3", InMember: "a4", InPeer: "https://192.0.2.4:2380",
		By: "anna", Why: "slow disk", ClusterID: "c1", MembersBefore: []string{"a1", "a2", "a3"}, Begun: noon, Term: 7,
		Steps:    []membership.StepRecord{{Name: "snapshot", Begun: noon, Ended: later}},
		Snapshot: &membership.SnapshotRef{Host: "h1", File: "one.db", Revision: 9, Size: 4096}}
	held := lease.Record{Holder: lease.Holder{Host: "h1", Instance: "1"}, Term: 7, Duration: fitness.Duration(time.Minute),
		Renewals: 3, Since: noon, Purpose: "swap", Journal: must(json.Marshal(op))}
	must(etcd.OwnLease(kv).Put(ctx, held, ""))
	op.Outcome, op.Ended = membership.Completed, later
	check(etcd.NewHistory(kv, etcd.OwnLease(kv).Right(7)).Record(ctx, 7, op))
}

// writeFences writes the data directories of a new standby and of a removed voter.
func writeFences() {
	check(os.Mkdir("prepared", 0o700))
	p := must(host.Prepare(ctx, "prepared", os.Getuid(), os.Getgid()))
	defer p.Close()
	check(p.PutFence(noon))
	check(os.Mkdir("removed", 0o700))
	check(host.Removed(ctx, "removed", "removed/etcd", "a3"))
}
