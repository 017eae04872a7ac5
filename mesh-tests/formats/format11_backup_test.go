package formats

import (
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/service/backup"
	"suffrage/snapshots"
)

func openBundle(t *testing.T, file string) *backupfile.Backup {
	t.Helper()
	opener := backupfile.Opener{Dir: t.TempDir(), Key: func() (bundle.Key, error) { return loadBackupKey(t), nil }}
	b, err := opener.Open(t.Context(), file)
	must(t, err)
	t.Cleanup(b.Close)
	return b
}

// wantK3sRestores checks the token, the set-up and the data of a bundle, and returns its snapshot.
func wantK3sRestores(t *testing.T, b *backupfile.Backup) []byte {
	t.Helper()
	const token = "K10ab::server:secret"
	ctx := t.Context()
	doubt, err := b.CheckRestorable(ctx)
	wantRead(t, doubt, err, "")
	wantEqual(t, backupfile.BundledToken(b.Bundle), token)

	setup := backupfile.DecodeK3sSetup(b.Bundle.Files[bundle.K3sSetup])
	wantEqual(t, setup.Version, "v1.36.3+k3s1")
	wantEqual(t, setup.Own, []string{"node-taint=rack"})
	wantEqual(t, setup.Shared.Items["cluster-cidr"].Values[0].Text, "10.52.0.0/16")
	wantEqual(t, string(setup.Shared.Items["manifests/app.yaml"].Values[0].File), "kind: ConfigMap\n")

	snapshot := filepath.Join(t.TempDir(), "snapshot.db")
	_, err = b.SaveSnapshot(ctx, snapshot)
	must(t, err)
	found, err := backupfile.Inspect(ctx, b.Bundle, snapshot)
	wantRead(t, found.Hosts, err, []identity.RosterHost{firstHost(t)})

	dir := filepath.Join(t.TempDir(), "etcd")
	_, err = snapshots.Restore(ctx, snapshot, snapshots.RestoreOptions{Dir: dir, Name: "h1", Cluster: peers, Bump: 1000})
	must(t, err)
	kv := startEtcd(t, dir)
	wantAllKeys(t, kv)
	records, err := bootstrap.Fetch(ctx, kv)
	wantRead(t, records.OpensWith(token), err, true)
	return readFile(t, snapshot)
}

func TestCompressedBundleRestores(t *testing.T) {
	enter(t, format11)
	b := openBundle(t, findFiles(t, "h2/copies/*.age")[0])
	wantEqual(t, b.Bundle.Flavour, "k3s")
	wantEqual(t, wantK3sRestores(t, b), readFile(t, findFiles(t, "data/snapshots/*.db")[0]))
}

// K3s uses Suffrage's etcd. Root on h2 has sealed its token and its settings, and h1 has made the bundle.
func TestBundleWithASealedTokenRestores(t *testing.T) {
	enter(t, format11)
	b := openBundle(t, "client.age")
	wantEqual(t, b.Bundle.Flavour, "etcd")
	wantK3sRestores(t, b)
}

// A new bundle takes the token from the key that the release has stored in etcd.
func TestSealedTokenReachesANewBundle(t *testing.T) {
	enter(t, format11)
	s := storedSettings(t)
	snapshot := findFiles(t, "data/snapshots/*.db")[0]
	facts, err := snapshots.Verify(t.Context(), snapshot)
	must(t, err)
	file, err := os.Create("new.age")
	must(t, err)

	doubt, err := backupfile.WriteScheduledBundle(t.Context(), s, snapshots.Saved{Path: snapshot, Time: noon, Facts: facts}, file)
	wantRead(t, doubt, err, "")
	must(t, file.Close())
	wantK3sRestores(t, openBundle(t, "new.age"))
}

// The release wrote no note for a voter without a quorum, so only the bundle itself tells that.
func TestDoubtsOfCopies(t *testing.T) {
	enter(t, format11)
	copies, err := backup.NewStore(backup.NewDisk("h2")).List()
	must(t, err)

	var noted, inside []snapshots.Doubt
	for _, f := range copies {
		doubt, err := openBundle(t, filepath.Join(backup.CopiesDir("h2"), f.Path)).CheckRestorable(t.Context())
		must(t, err)
		noted, inside = append(noted, f.Doubt), append(inside, doubt)
	}
	wantEqual(t, noted, []snapshots.Doubt{"", "", "", snapshots.DataDiffer})
	wantEqual(t, inside, []snapshots.Doubt{"", "", snapshots.NoQuorum, snapshots.DataDiffer})
}
