package main

import (
	"context"
	"errors"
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
	"suffrage/internal/service/backup"
	"suffrage/snapshots"
)

const (
	k3sPassword = "secret"
	snapshotDir = "data/snapshots"
)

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

// writeBackup has the agent's worker send a bundle to h2 and to a bucket. The folder h2 has that host's copy.
func writeBackup(client *clientv3.Client) {
	s := setUpK3sServer()
	private, public, err := bundle.NewKey()
	check(err)
	check(os.WriteFile("backup.key", []byte(private), 0o600))
	keys := must(backupfile.ChangeRecipients(s, []string{public}, nil))

	places := []backup.Place{
		{Name: "h2", Destination: folder{path: backup.CopiesDir("h2")}},
		{Name: "https://s3.example/backups", Destination: folder{path: "../bucket"}},
	}
	worker := backup.NewWorker(backup.Options{
		Host: s.Host, Dir: snapshotDir, Keep: 5, Disk: backup.NewDisk(snapshotDir), Log: slog.New(slog.DiscardHandler),
		Save: func(context.Context, func(int64) error) (snapshots.Saved, error) { return saveSnapshot(client), nil },
		Seal: func(ctx context.Context, saved snapshots.Saved, w io.Writer) error {
			return backupfile.WriteScheduledBundle(ctx, s, saved, w)
		},
		Keys:         func() (string, bool) { return keys.Digest(), true },
		Secrets:      func(context.Context) string { return "digest" },
		Places:       func() ([]backup.Place, error) { return places, nil },
		StaysOn:      func(context.Context, string) bool { return true },
		FormerVoters: func(context.Context) []string { return nil },
		Sent:         func(context.Context, snapshots.Saved) {},
		Drill:        func(context.Context, string, string) error { return nil },
	})
	if failed := must(worker.Now(ctx)).Failed; failed != "" {
		panic(failed)
	}
}

// setUpK3sServer writes the files of h1 that a bundle has.
func setUpK3sServer() settings.Settings {
	s := hostSettings()
	s.Flavour, s.Path, s.Dir, s.K3s.DataDir = "k3s", "etc/suffrage.yaml", "etc", "../k3s"
	check(os.WriteFile(s.Path, []byte("host: h1\nflavour: k3s\n"), 0o644))
	check(s.SaveShared(map[string]string{"controller.soak": "2m"}, settings.Usage{}))

	check(os.MkdirAll(filepath.Dir(localk3s.TokenFile(s)), 0o700))
	check(os.WriteFile(localk3s.TokenFile(s), []byte("K10ab::server:"+k3sPassword+"\n"), 0o600))

	ca, key := must(identity.NewAuthority(s.Dir)), must(identity.GenerateKey())
	check(key.Save("etc/host.key"))
	h1 := identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("192.0.2.1"), Port: 7400, Fingerprint: key.Fingerprint()}
	check(s.HostList().Write(must(ca.SignList(identity.List{Number: 1, Hosts: []identity.RosterHost{h1}}))))
	return s
}

// saveSnapshot stands in for snapshots.Save, which needs a port. That also stores etcd's stream as it comes.
func saveSnapshot(client *clientv3.Client) snapshots.Saved {
	header := must(client.Get(ctx, snapshots.K3sKey)).Header
	path := filepath.Join(snapshotDir, snapshots.Name{Time: noon, Host: "h1", Revision: header.Revision}.String())
	check(os.MkdirAll(snapshotDir, 0o700))
	check(os.WriteFile(path, must(io.ReadAll(must(client.Snapshot(ctx)))), 0o600))
	return snapshots.Saved{Path: path, Time: noon, Host: "h1", Member: "a1", ClusterID: "c1", Facts: must(snapshots.Verify(ctx, path))}
}

// folder is a destination that takes copies, and gives them back.
type folder struct {
	snapshots.Destination
	path string
}

func (f folder) Put(_ context.Context, name string, r io.ReaderAt, size int64) error {
	sent, err := io.ReadAll(io.NewSectionReader(r, 0, size))
	return errors.Join(err, os.MkdirAll(f.path, 0o700), os.WriteFile(filepath.Join(f.path, name), sent, 0o600))
}

func (f folder) Get(_ context.Context, name string) (io.ReadCloser, int64, error) {
	file := must(os.Open(filepath.Join(f.path, name)))
	return file, must(file.Stat()).Size(), nil
}

func (f folder) List(context.Context) ([]snapshots.File, error) { return nil, nil }
