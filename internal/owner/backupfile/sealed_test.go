package backupfile

import (
	"bytes"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.uber.org/zap"

	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bootstrap/bootstraptest"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/snapshots"
)

func newKey(t *testing.T) bundle.Key {
	private, _, err1 := bundle.NewKey()
	key, err2 := bundle.ReadKey(strings.NewReader(private))
	must(t, err1, err2)
	return key
}

// startEtcd runs an etcd without a port. The function saves a snapshot of it.
func startEtcd(t *testing.T) (clientv3.KV, func() snapshots.Saved) {
	c := embed.NewConfig()
	c.Dir, c.ListenPeerUrls, c.ListenClientUrls = t.TempDir(), nil, nil
	c.TickMs, c.ElectionMs, c.UnsafeNoFsync = 20, 200, true
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	e, err := embed.StartEtcd(c)
	must(t, err)
	t.Cleanup(e.Close)
	<-e.Server.ReadyNotify()
	return v3client.New(e.Server), func() snapshots.Saved {
		e.Server.KV().Commit()
		saved, err := snapshots.Copy(t.Context(), c.Dir, "h1", t.TempDir())
		must(t, err)
		return saved
	}
}

// newK3sClient returns the settings of a host whose K3s keeps its data in Suffrage's etcd.
func newK3sClient(t *testing.T, name, token string) settings.Settings {
	s, root := settings.Default(), t.TempDir()
	s.Host, s.K3s.DataDir, s.K3s.ConfigDir = name, root, root+"/config.yaml.d"
	must(t, os.Mkdir(root+"/server", 0o700), os.WriteFile(root+"/server/token", []byte(token), 0o600),
		os.WriteFile(root+"/config.yaml", []byte("cluster-cidr: 10.52.0.0/16"), 0o600))
	return s
}

func TestOnlyRootReadsTheTokenOfAClient(t *testing.T) {
	machinetest.UseManager(t, machinetest.Services{})
	records := bootstrap.Records{bootstrap.Key("first"): bootstraptest.Seal(t, "first", "{}")}
	if k := readK3s(t.Context(), newK3sClient(t, "h1", "first"), records); (k.token == "first") != (os.Geteuid() == 0) {
		t.Errorf("user %d has read the token %q", os.Geteuid(), k.token)
	}
	if k := readK3s(t.Context(), newK3sClient(t, "h1", "of another cluster"), nil); k.token != "" || k.setup.Shared != nil {
		t.Errorf("an etcd without K3s gets %+v", k)
	}
}

func TestSealedTokenReachesEveryBundle(t *testing.T) {
	kv, snapshot := startEtcd(t)
	a, b := newKey(t), newKey(t)
	seal := func(name, token string, key bundle.Key) int64 {
		t.Helper()
		records, err := bootstrap.Fetch(t.Context(), kv)
		must(t, err, storeSealed(t.Context(), kv, name, k3sSecrets{token: token}, records, key.Recipients()))
		got, err := kv.Get(t.Context(), sealedPrefix+name)
		must(t, err)
		return got.Kvs[0].ModRevision
	}
	rotate := func(from, to string) {
		_, err1 := kv.Delete(t.Context(), bootstrap.Key(from))
		_, err2 := kv.Put(t.Context(), bootstrap.Key(to), string(bootstraptest.Seal(t, to, "{}")))
		must(t, err1, err2)
	}
	voter, digests := settings.Default(), map[string]bool{}
	voter.K3s.DataDir, voter.K3s.ConfigDir = t.TempDir(), filepath.Join(t.TempDir(), "config.yaml.d")
	machinetest.UseManager(t, machinetest.Services{})
	want := func(when, token string, doubt snapshots.Doubt, keys ...bundle.Key) {
		t.Helper()
		var to bundle.Recipients
		for _, key := range keys {
			to = append(to, key.Recipients()...)
		}
		var file bytes.Buffer
		got, err := writeBundle(t.Context(), &file, voter, to, map[string][]byte{}, snapshot())
		c, readErr := bundle.Read(&file, keys[len(keys)-1], io.Discard, func(int64) error { return nil })
		must(t, err, readErr)
		if c.Unseal(keys[len(keys)-1]); got != doubt || c.Doubt != doubt || BundledToken(&c) != token {
			t.Errorf("%s: it has the doubt %q, and the token %q", when, got, BundledToken(&c))
		}
		digests[DigestSecrets(t.Context(), kv, voter)] = true
	}

	want("without K3s", "", "", a)
	rotate("", "first")
	want("before root has sealed it", "", snapshots.NoToken, a)
	if first := seal("h2", "first", a); seal("h2", "first", a) != first {
		t.Error("it writes what has not changed")
	}
	want("sealed", "first", "", a)
	want("for one of two keys", "", snapshots.NoToken, a, b)
	seal("h3", "first", b)
	want("by two hosts", "first", "", a, b)
	rotate("first", "second")
	want("after a rotation", "", snapshots.NoToken, a)
	seal("h2", "second", a)
	want("sealed again", "second", "", a)

	stored, err := fetchSealed(t.Context(), kv)
	if must(t, err); len(stored) != 1 || len(digests) != 5 {
		t.Errorf("etcd has %d entries, and %d digests have asked for a backup", len(stored), len(digests))
	}
}

func TestLargeSettingsStopNoSeal(t *testing.T) {
	large := make([]byte, 2*maxSealed)
	_, err := rand.Read(large)
	must(t, err)
	key, small := newKey(t), k3sconfig.Item{Values: []k3sconfig.Value{{Text: "10.52.0.0/16"}}}
	shared := &k3sconfig.Bundle{Items: map[string]k3sconfig.Item{"cluster-cidr": small,
		"manifests/large.yaml": {Values: []k3sconfig.Value{{File: large}}}}}
	entry, err := k3sSecrets{"first", K3sSetup{Shared: shared}}.seal(key.Recipients(), "h1")
	must(t, err)

	c := bundle.Content{Files: map[string][]byte{bundle.SealedPrefix: entry.File}}
	c.Unseal(key)
	items := DecodeK3sSetup(c.Files[bundle.K3sSetup]).Shared.Items
	if BundledToken(&c) != "first" || len(items["cluster-cidr"].Values) != 1 || !items["manifests/large.yaml"].Manual {
		t.Errorf("it has %q and %+v", BundledToken(&c), items)
	}
}
