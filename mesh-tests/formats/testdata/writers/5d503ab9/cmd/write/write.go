package main

import (
	"net/netip"
	"os"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/admission"
	"suffrage/internal/agent"
	"suffrage/internal/bundle"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

var shared = map[string]string{"controller.soak": "2m", "controller.limits.wal_fsync": "40ms"}

// write stores format 3.
func write() {
	check(os.Mkdir("data/agent", 0o700))
	check(agent.WriteRecord("data/agent", noon))
	s := settings.Default()
	s.Data = "data"
	check(s.SaveShared(shared, settings.Usage{}))
	writeBundle()
	writeCopyOfCA()
	inEtcd("../etcd", putKeys)
}

func writeBundle() {
	private, public, err := bundle.NewKey()
	check(err)
	check(os.WriteFile("backup.key", []byte(private), 0o600))
	check(bundle.Recipients{public}.Save("etc/backup-recipients"))
	c := bundle.Content{Manifest: bundle.Manifest{Time: noon, Host: "h1", Flavour: "k3s", ClusterID: "c1"},
		Files: map[string][]byte{bundle.K3sToken: []byte("a token")}}
	file, snapshot := must(os.Create("bundle.age")), strings.NewReader("a snapshot")
	check(bundle.Write(file, bundle.Recipients{public}, c, snapshot, snapshot.Size()))
	check(file.Close())
}

func writeCopyOfCA() {
	ca, key := must(identity.NewAuthority("etc")), must(identity.GenerateKey())
	check(key.Save("etc/host.key"))
	h1 := identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("192.0.2.1"), Port: 7400, Fingerprint: key.Fingerprint()}
	root := must(key.Root())
	text, digest, err := admission.SecretsIn("etc")
	check(err)
	check(admission.ListIn("etc").Write(must(ca.SignList(identity.List{Number: 5, Hosts: []identity.RosterHost{h1},
		Roots:  map[string]identity.Root{"h1": root},
		Copies: &identity.Copies{Want: 2, Chosen: true, Digest: digest, Sealed: map[string][]byte{"h1": must(root.Seal(text))}}}))))
}

func putKeys(kv *clientv3.Client) {
	check(etcd.UpdateSettings(ctx, kv, etcd.Word{At: noon, By: "anna", What: "config set"}, func(values map[string]string) error {
		for key, value := range shared {
			values[key] = value
		}
		return nil
	}))
	must(etcd.UpdatePolicy(ctx, kv, func(p etcd.Policy) (etcd.Policy, error) {
		p.Placement = &etcd.Said[membership.Placement]{Value: "best", By: "anna", At: noon}
		p.Drain, p.Defrag = &etcd.Said[bool]{Value: true, By: "anna", At: noon}, &etcd.Said[bool]{Value: true, By: "ben", At: later}
		return p, nil
	}))
	check(etcd.NoteBundleSaved(ctx, kv, etcd.Bundle{At: noon, Host: "h1", Keys: "k1", Sent: later}))
	check(etcd.NoteBundleDecrypted(ctx, kv, "k1"))
	asController(kv, func(l etcd.Leadership) {
		check(etcd.SaveSpells(ctx, kv, l, []control.Spell{{Host: "h2", Kind: "maintenance", From: noon, To: later}}))
	})
}
