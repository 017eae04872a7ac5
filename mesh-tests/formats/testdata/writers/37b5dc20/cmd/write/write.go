package main

import (
	"net/netip"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet"
	"suffrage/internal/host/secret"
	"suffrage/internal/owner/readdress"
	"suffrage/internal/owner/recovery"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/inherit"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// write stores format 7.
func write() {
	check(inherit.WriteInherited(ctx, inherit.Files{Dir: "etc", Kept: "data/fleet"},
		inherit.Values{Heartbeat: "https://ping.example/voter"}))
	must(secret.Change("etc", map[string]string{secret.KeyHeartbeatURL: "https://ping.example/own",
		secret.KeyNotify: "ntfy://ntfy.example/own"}, os.Getgid()))
	interrupt(readdress.MoveProcedure(hostSettings()))
	interrupt(recovery.RestoreProcedure(hostSettings(), unfinished.Restore{From: founding.Own, Host: "h1", Revision: 42}))
	writeStart()
	inEtcd("../etcd", putKeys)
}

func writeStart() {
	s := hostSettings()
	check(member.Create(s.Member.DataDir, "h1", map[string]string{"h1": "https://192.0.2.1:2380"}, "first"))
	check(os.Chtimes(s.Member.DataDir+"/member/snap/db", noon, noon))
	key := must(identity.GenerateKey())
	h1 := identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("192.0.2.1"), Port: 7400, Fingerprint: key.Fingerprint()}
	fleet.RecordStart(s, must(identity.NewRoster([]identity.RosterHost{h1})), true)
	check(os.RemoveAll(s.Member.DataDir))
}

func putKeys(kv *clientv3.Client) {
	must(etcd.UpdatePolicy(ctx, kv, func(p etcd.Policy) (etcd.Policy, error) {
		p.Undo = &etcd.Said[string]{Value: "op-1", By: "anna", At: noon, Reason: "wrong host"}
		return p, nil
	}))
	must(etcd.BeginRollout(ctx, kv, nil, membership.Rollout{ID: "r-2", Work: membership.RebootHost, By: "anna", Only: []string{"h1"},
		WhenRequired: true, For: fitness.Duration(time.Hour), DuringPause: noon, Begun: later, Moved: later, State: membership.RolloutRuns,
		Hosts: []membership.RolloutHost{{Host: "h1", State: membership.HostWorks, BootID: "boot-1"}}}))

	in := must(membership.ReadInputs(must(os.ReadFile(released + "/tree/membership/testdata/inputs/slow-voter.inputs.json"))))
	in.Policy.Soak = fitness.Duration(30 * time.Second) // the release predicts two soaks
	op := membership.Begin(in, *membership.Decide(in).Plan, 1, "anna", "https://192.0.2.4:2380")
	check(etcd.NewHistory(kv, nil).Record(ctx, 1, membership.End(in, op, membership.Completed)))
}
