package main

import (
	"context"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bootstrap/bootstraptest"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/rules/retention"
	"suffrage/internal/service/backup"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

const (
	k3sPassword = "secret"
	k3sToken    = "K10ab::server:" + k3sPassword
	snapshotDir = "data/snapshots"
)

// k3sUnit is a systemd that has K3s's server, with its binary in the folder ../k3s.
type k3sUnit struct{ machinetest.Services }

func (k3sUnit) File(_ context.Context, u host.Systemd) (host.UnitFile, error) {
	if u.Name != "k3s.service" {
		return host.UnitFile{Loaded: "not-found"}, nil
	}
	return host.UnitFile{Loaded: "loaded", Program: []string{must(filepath.Abs("../k3s/k3s")), "server"}}, nil
}

// createDatastore makes h1 the only member, and returns dir.
func createDatastore(dir string) string {
	check(member.Create(dir, "h1", map[string]string{"h1": "https://192.0.2.1:2380"}, "first"))
	return dir
}

// putK3sKeys stores the keys that show a datastore to be K3s's, and one of a client.
func putK3sKeys(client *clientv3.Client) {
	must(client.Put(ctx, snapshots.K3sKey, `["192.0.2.1:6443"]`))
	must(client.Put(ctx, bootstrap.Key(k3sPassword), string(bootstraptest.Seal(nil, k3sPassword, "{}"))))
	must(client.Put(ctx, "/registry/greeting", "hello"))
}

// writeBackups has the agent's worker send four bundles to h2 and to a bucket: a proven one, an extra one, one without a
// quorum, and one of wrong data. The folder h2 has that host's copies. client.age is of a K3s that uses Suffrage's etcd.
func writeBackups(client *clientv3.Client) {
	s := setUpK3sServer()
	private, public, err := bundle.NewKey()
	check(err)
	check(os.WriteFile("backup.key", []byte(private), 0o600))
	keys := must(backupfile.ChangeRecipients(s, []string{public}, nil))
	check(backupfile.StoreSealed(ctx, client, "h2", s, keys))

	holder := func(dir string) backup.Holder { return backup.Holder{Store: backup.NewStore(backup.NewDisk(dir))} }
	places := []backup.Place{{Name: "h2", Destination: holder("h2")}, {Name: "https://s3.example/backups", Destination: holder("../bucket")}}
	voter := snapshots.Saved{Host: "h1", Member: "a1", ClusterID: "c1"}
	save := func(dir string, kind retention.Kind) snapshots.Saved {
		return must(snapshots.WriteStream(ctx, dir, kind, voter, must(client.Snapshot(ctx))))
	}
	worker := backup.NewWorker(backup.Options{
		Host: s.Host, Dir: snapshotDir, Keep: 5, Disk: backup.NewDisk(snapshotDir), Log: slog.New(slog.DiscardHandler),
		Save: func(_ context.Context, _ snapshots.Archive, kind retention.Kind, _ func(int64) error) (snapshots.Saved, error) {
			return save(snapshotDir, kind), nil
		},
		Seal: func(ctx context.Context, saved snapshots.Saved, w io.Writer) (snapshots.Doubt, error) {
			return backupfile.WriteScheduledBundle(ctx, s, saved, w)
		},
		Keys:         func() (string, bool) { return keys.Digest(), true },
		Places:       func() ([]backup.Place, error) { return places, nil },
		StaysOn:      func(context.Context, string) bool { return true },
		FormerVoters: func(context.Context) []string { return nil },
		Sent:         func(context.Context, snapshots.Saved) {},
		Drill:        func(context.Context, string, string) error { return nil },
	})
	send := func(saveErr error) {
		if check(saveErr); !worker.Attempt(ctx) {
			panic(worker.Facts().Failed)
		}
	}

	send(worker.Scheduled(ctx))
	send(worker.CatchUp(ctx))
	withoutK3s := s
	withoutK3s.Flavour, withoutK3s.K3s.DataDir = "etcd", "../none"
	file := must(os.Create("client.age"))
	must(backupfile.WriteScheduledBundle(ctx, withoutK3s, save("../client", retention.Scheduled), file))
	check(file.Close())

	voter.NoQuorum = true
	send(worker.Scheduled(ctx))
	voter.NoQuorum, voter.Doubt = false, snapshots.DataDiffer
	send(worker.Scheduled(ctx))
}

// setUpK3sServer writes the files of h1 that a bundle has.
func setUpK3sServer() settings.Settings {
	s := hostSettings()
	k3s := must(filepath.Abs("../k3s"))
	s.Flavour, s.Path, s.Dir, s.Agent.Unit = "k3s", "etc/suffrage.yaml", "etc", "k3s.service"
	s.K3s.DataDir, s.K3s.ConfigDir = k3s, k3s+"/config.yaml.d"
	check(os.WriteFile(s.Path, []byte("host: h1\nflavour: k3s\n"), 0o644))

	check(os.MkdirAll(k3s+"/server/manifests", 0o700))
	check(os.WriteFile(k3s+"/k3s", []byte("#!/bin/sh\necho 'k3s version v1.36.3+k3s1 (abc)'\n"), 0o755))
	check(os.WriteFile(k3s+"/config.yaml", []byte("cluster-cidr: 10.52.0.0/16\nnode-taint: [rack=a:NoSchedule]\n"), 0o600))
	check(os.WriteFile(k3s+"/server/manifests/app.yaml", []byte("kind: ConfigMap\n"), 0o600))
	check(os.WriteFile(localk3s.TokenFile(s), []byte(k3sToken+"\n"), 0o600))

	ca, key := must(identity.NewAuthority(s.Dir)), must(identity.GenerateKey())
	check(key.Save("etc/host.key"))
	h1 := identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("192.0.2.1"), Port: 7400, Fingerprint: key.Fingerprint()}
	check(s.HostList().Write(must(ca.SignList(identity.List{Number: 1, Hosts: []identity.RosterHost{h1}}))))
	return s
}
