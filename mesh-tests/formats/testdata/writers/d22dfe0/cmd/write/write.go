package main

import (
	"net/netip"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/admission"
	"suffrage/internal/identity"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// write stores format 2.
func write() {
	ca, key := must(identity.NewAuthority("etc")), must(identity.GenerateKey())
	check(key.Save("etc/host.key"))
	h1 := identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("192.0.2.1"), Port: 7400, Fingerprint: key.Fingerprint()}
	removed := must(identity.GenerateKey())
	check(removed.Save("removed.key"))
	check(admission.ListIn("etc").Write(must(ca.SignList(identity.List{Number: 4, Hosts: []identity.RosterHost{h1},
		Authority: netip.MustParseAddrPort("192.0.2.1:7404"), Voters: 3, First: []string{"h1"},
		Removed: []identity.Fingerprint{removed.Fingerprint()}, CA: string(must(os.ReadFile("etc/ca.crt")))}))))
	check(admission.WriteInvitation("etc", admission.Code{Secret: [16]byte{1, 2, 3}}, noon))
	inEtcd("../etcd", putKeys)
}

func putKeys(kv *clientv3.Client) {
	must(etcd.BeginRollout(ctx, kv, nil, membership.Rollout{ID: "r-1", Work: membership.RunProgram, Program: "upgrade-k3s",
		To: &membership.Upgrade{What: "k3s", Version: "v1.36.4+k3s1"}, NoDrain: true, DeleteEmptyDirData: true,
		By: "anna", Reason: "patch",
		For: fitness.Duration(time.Hour), Soak: fitness.Duration(time.Minute), Begun: noon, Moved: later,
		State: membership.RolloutRuns, Snapshot: "one.db", Hosts: []membership.RolloutHost{
			{Host: "h1", State: membership.HostDone, Before: "run-1", Begun: noon, Given: true, Back: later},
			{Host: "h2", State: membership.HostWaits},
		}}))
	check(etcd.TakeDown(ctx, kv, nil,
		membership.Downtime{Host: "h2", Member: "a2", By: "anna", Reason: "new fan", Since: noon, Until: later}))
	must(etcd.UpdatePolicy(ctx, kv, func(p etcd.Policy) (etcd.Policy, error) {
		p.Mode = &etcd.Said[string]{Value: "lead", By: "anna", At: later}
		return p, nil
	}))
}
