package formats

import (
	"encoding/json"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.uber.org/zap"

	"suffrage/internal/base/identity"
)

// These are the times that the writers store.
var (
	noon  = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	later = noon.Add(time.Hour)
)

// enter makes a copy of a release's files the working directory. Git loses their modes, and keys must be private.
func enter(t *testing.T, release string) {
	t.Helper()
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata/stored", release))))
	must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		return os.Chmod(path, 0o600)
	}))
	t.Chdir(dir)
}

// startEtcd runs this tree's etcd on a datastore, without a port.
func startEtcd(t *testing.T, dir string) clientv3.KV {
	t.Helper()
	c := embed.NewConfig()
	c.Dir, c.ListenPeerUrls, c.ListenClientUrls = dir, nil, nil
	c.ForceNewCluster = true // a voter of a stored fleet runs alone
	c.TickMs, c.ElectionMs, c.UnsafeNoFsync = 20, 200, true
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	e, err := embed.StartEtcd(c)
	must(t, err)
	t.Cleanup(e.Close)
	select {
	case <-e.Server.ReadyNotify():
	case <-e.Server.StopNotify():
		t.Fatalf("etcd has stopped on %s", dir)
	}
	return v3client.New(e.Server)
}

// loadKeys returns an etcd that has the keys of etcd.json.
func loadKeys(t *testing.T) clientv3.KV {
	t.Helper()
	var keys map[string]string
	must(t, json.Unmarshal(readFile(t, "etcd.json"), &keys))
	kv := startEtcd(t, t.TempDir())
	for _, key := range slices.Sorted(maps.Keys(keys)) { // the history has the order of the writes, and an ID begins with its time
		_, err := kv.Put(t.Context(), key, keys[key])
		must(t, err)
	}
	return kv
}

// findFile returns the only file that matches a pattern.
func findFile(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(pattern)
	if err != nil || len(found) != 1 {
		t.Fatalf("%s matches %q: %v", pattern, found, err)
	}
	return found[0]
}

func readFile(t *testing.T, pattern string) []byte {
	t.Helper()
	data, err := os.ReadFile(findFile(t, pattern))
	must(t, err)
	return data
}

func loadKey(t *testing.T, file string) *identity.Key {
	t.Helper()
	key, err := identity.LoadKey(file)
	must(t, err)
	return key
}

// firstHost is the entry that each stored host list has.
func firstHost(t *testing.T) identity.RosterHost {
	t.Helper()
	key := loadKey(t, "etc/host.key")
	return identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("192.0.2.1"), Port: 7400, Fingerprint: key.Fingerprint()}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantRead checks what a reader has returned.
func wantRead[T any](t *testing.T, got T, err error, want T) {
	t.Helper()
	must(t, err)
	wantEqual(t, got, want)
}

func wantEqual[T any](t *testing.T, got, want T) {
	t.Helper()
	whole := cmpopts.EquateComparable(netip.Addr{}, netip.AddrPort{}, identity.Fingerprint{})
	if diff := cmp.Diff(want, got, whole, cmpopts.IgnoreUnexported(identity.List{})); diff != "" {
		t.Errorf("this tree reads something else than the release has stored (-stored +read):\n%s", diff)
	}
}
