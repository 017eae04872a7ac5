package main

import (
	"net/netip"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/recovery"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/inherit"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// write stores the formats 4 to 6.
func write() {
	writeRevocation()
	interrupt(install.LeaveProcedure(hostSettings()))
	interrupt(recovery.RestoreProcedure(hostSettings(), unfinished.Restore{From: "/backup/one.db", Host: "h1", Address: "192.0.2.1",
		Voters: 5, Bump: 1000, K3sUnit: "k3s.service", Members: []string{"h1", "h2"}, Gone: []string{"h2"}, Maintained: []string{"h3"},
		Places:     []founding.Place{{Host: "h2", Peer: "https://192.0.2.2:2380", Client: "https://192.0.2.2:2379"}},
		Bundle:     &bundle.Content{Manifest: bundle.Manifest{Host: "h2"}, Files: map[string][]byte{"file": []byte("text")}},
		Recipients: bundle.Recipients{"a key"}, Shared: []byte("{}"),
		Former: &identity.FormerFleet{Replacement: identity.Replacement{Cluster: "c1"}}}))

	private, public, err := bundle.NewKey()
	check(err)
	check(os.WriteFile("backup.key", []byte(private), 0o600))
	check(inherit.WriteInherited(ctx, inherit.Files{Dir: "etc", Kept: "data/fleet"}, inherit.Values{
		Recipients: []string{public}, URLs: []string{"ntfy://ntfy.example/one", "ntfy://ntfy.example/two"},
		Bucket: inherit.Bucket{URL: "https://s3.example/backups", Region: "north", Lookup: "path", Timeout: fitness.Duration(time.Minute),
			Keep: 9, SkipVerify: true, AccessKey: "access", SecretKey: "secret", SessionToken: "session", Proxy: "http://proxy.example"}}))

	inEtcd("../etcd", func(kv *clientv3.Client) {
		caller := etcd.WithCaller(ctx, etcd.Caller{User: "anna", Proof: "sudo"})
		check(etcd.StartRegrow(caller, kv, etcd.Said[int]{Value: 5, By: "restore", At: noon}))
		check(etcd.SaveOldFleet(ctx, kv, etcd.OldFleet{Until: later, Hosts: []etcd.OldHost{{Name: "h2", Peer: "https://192.0.2.2:2380"}}}))
		check(etcd.SaveRepair(ctx, kv, membership.UnattendedRepair{At: noon, Host: "h1", Before: 900, Size: 100, Snapshot: "one.db"}))
	})
}

// writeRevocation signs the certificates of h1 and h2, and a host list that revokes h2.
func writeRevocation() {
	ca, key := must(identity.NewAuthority("etc")), must(identity.GenerateKey())
	check(key.Save("etc/host.key"))
	h1 := identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("192.0.2.1"), Port: 7400, Fingerprint: key.Fingerprint()}
	removed := must(identity.GenerateKey())
	h2 := identity.RosterHost{Name: "h2", Address: netip.MustParseAddr("192.0.2.2"), Port: 7400, Fingerprint: removed.Fingerprint()}
	roster := must(identity.NewRoster([]identity.RosterHost{h1, h2}))
	for h, key := range map[identity.RosterHost]*identity.Key{h1: key, h2: removed} {
		request := must(identity.Request(key, h.Name, h.Address))
		check(os.WriteFile(h.Name+".crt", must(ca.Sign(request, roster, identity.DefaultValidity)), 0o644))
	}
	revoked := identity.Revoked{Retiring: identity.Retiring{CA: ca.Key().Fingerprint(), Host: "h2"},
		Key: h2.Fingerprint, Address: h2.Address}
	check(admission.ListIn("etc").Write(must(ca.SignList(identity.List{Number: 6, Hosts: []identity.RosterHost{h1},
		Removed: []identity.Fingerprint{h2.Fingerprint}, Revocable: []identity.Fingerprint{h1.Fingerprint},
		Revoked: []identity.Revoked{revoked}}))))
}
