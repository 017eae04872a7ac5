package backupfile

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/snapshots"
)

// Where K3s uses Suffrage's etcd, the agent is not root, and must never read K3s's token. So root seals the token and the
// settings on each K3s server: it encrypts them for the public keys that root owns there. The result goes into etcd. So
// it is in each snapshot, also in that of a voter without K3s, or with inherited keys.

const (
	// sealedPrefix is followed by the name of the host.
	sealedPrefix = "/suffrage/sealed/"
	// maxSealed keeps an entry below etcd's limit of 1.5 MiB for a request.
	maxSealed = 1 << 20
)

// sealedEntry is the value of a key below sealedPrefix.
type sealedEntry struct {
	// Opens is the key of the record that the token opens.
	Opens string `json:"opens"`
	// Keys has a digest of each public key that it is encrypted for.
	Keys []string `json:"keys"`
	// Digest shows whether the content has changed. It is keyed with the token, so it helps to guess no setting.
	Digest []byte `json:"digest"`
	File   []byte `json:"file"`
}

func digestEach(keys bundle.Recipients) (digests []string) {
	for _, key := range keys {
		digests = append(digests, bundle.Recipients{key}.Digest())
	}
	return digests
}

// MaySeal reports whether SealK3s may have something to do on this host. It needs no root.
func MaySeal(s settings.Settings) bool {
	_, noK3s := os.Stat(filepath.Dir(s.K3s.ConfigDir))
	return s.Distro().OwnMember && !errors.Is(noK3s, fs.ErrNotExist) && durable.Exists(machine.InheritFiles(s).OwnRecipients())
}

// SealK3s stores the token and the settings of this host's K3s server in etcd, encrypted. It needs root. It writes only
// what has changed, and does nothing on a host without that token or without a key.
func SealK3s(ctx context.Context, s settings.Settings) error {
	if !MaySeal(s) || !durable.Exists(localk3s.TokenFile(describeK3sClient(ctx, s))) { // etcd may not run yet either
		return nil
	}
	to, err := bundle.LoadRecipients(machine.InheritFiles(s).OwnRecipients())
	if err != nil || len(to) == 0 {
		return err
	}
	fail := func(err error) error {
		return fmt.Errorf("store K3s's token and settings of %s for the backups: %w", s.Host, err)
	}
	client, err := s.Refreshed().Etcd.Client()
	if err != nil {
		return fail(err)
	}
	defer client.Close()
	ctx, cancel := rtt.WithTimeout(ctx, 20*time.Second, rtt.Connect+3*rtt.Quorum)
	defer cancel()
	records, err := bootstrap.Fetch(ctx, client)
	if err != nil {
		return fail(err)
	}
	k := readK3s(ctx, s, records)
	if k.token == "" {
		return nil
	}
	if err := storeSealed(ctx, client, s.Host, k, records, to); err != nil {
		return fail(err)
	}
	return nil
}

// storeSealed also deletes the entries of other hosts whose token was rotated.
func storeSealed(ctx context.Context, kv clientv3.KV, self string, k k3sSecrets, records bootstrap.Records, to bundle.Recipients) error {
	entry, err := k.seal(to, self)
	if err != nil {
		return err
	}
	stored, err := fetchSealed(ctx, kv)
	if err != nil {
		return err
	}
	if old := stored[self]; hmac.Equal(old.Digest, entry.Digest) && slices.Equal(old.Keys, entry.Keys) {
		return nil
	}

	value, err := json.Marshal(entry)
	if err != nil {
		return err
	}
	writes := []clientv3.Op{clientv3.OpPut(sealedPrefix+self, string(value))}
	for name, other := range stored {
		if name != self && records[other.Opens] == nil {
			writes = append(writes, clientv3.OpDelete(sealedPrefix+name))
		}
	}
	_, err = kv.Txn(ctx).Then(writes...).Commit()
	return err
}

// seal leaves out the files of the settings, and then all settings, if etcd would not take them.
func (k k3sSecrets) seal(to bundle.Recipients, name string) (e sealedEntry, err error) {
	choices := []*k3sconfig.Bundle{nil}
	if all := k.setup.Shared; all != nil {
		choices = []*k3sconfig.Bundle{all, new(all.WithoutFiles()), nil}
	}
	for _, k.setup.Shared = range choices {
		files, err := k.files()
		if err != nil {
			return e, err
		}
		mac := hmac.New(sha256.New, []byte(k.token))
		mac.Write(files[bundle.K3sSetup])
		e = sealedEntry{Opens: bootstrap.Key(k.token), Keys: digestEach(to), Digest: mac.Sum(nil)}
		if e.File, err = bundle.Seal(to, name, time.Now().UTC(), files); err != nil || len(e.File) <= maxSealed {
			return e, err
		}
	}
	return e, errors.New("the token is too large")
}

// fetchSealed returns the entries by host. It needs no quorum.
func fetchSealed(ctx context.Context, kv clientv3.KV) (map[string]sealedEntry, error) {
	got, err := kv.Get(ctx, sealedPrefix, clientv3.WithPrefix(), clientv3.WithSerializable())
	if err != nil {
		return nil, err
	}
	entries := map[string]sealedEntry{}
	for _, kv := range got.Kvs {
		entries[strings.TrimPrefix(string(kv.Key), sealedPrefix)] = decodeSealed(kv.Value)
	}
	return entries, nil
}

// decodeSealed returns an entry that opens nothing if the value is damaged.
func decodeSealed(value []byte) (e sealedEntry) {
	if json.Unmarshal(value, &e) != nil {
		return sealedEntry{}
	}
	return e
}

// addSealed adds the newest sealed files in a snapshot that give each of the keys a token for the records. It reports
// whether each key has one.
func addSealed(ctx context.Context, files map[string][]byte, snapshot string, records bootstrap.Records,
	to bundle.Recipients) (bool, error) {
	lacking, added := digestEach(to), 0
	err := snapshots.Scan(ctx, snapshot, sealedPrefix, func(found snapshots.Entry) bool {
		e := decodeSealed(found.Value)
		isCovered := func(key string) bool { return slices.Contains(e.Keys, key) }
		if records[e.Opens] != nil && slices.ContainsFunc(lacking, isCovered) {
			added++
			files[fmt.Sprintf("%s%02d.age", bundle.SealedPrefix, added)] = e.File
			lacking = slices.DeleteFunc(lacking, isCovered)
		}
		return len(lacking) > 0
	})
	return len(lacking) == 0, err
}

// DigestSecrets returns a digest that changes when K3s's token or CAs are rotated, or when root has sealed something
// new. It is empty without K3s, and while this host has no token for a bundle.
func DigestSecrets(ctx context.Context, kv clientv3.KV, s settings.Settings) string {
	records, err := bootstrap.Fetch(ctx, kv)
	if err != nil || len(records) == 0 {
		return ""
	}
	if s.Distro().Embedded {
		token := FindToken(ctx, s, records)
		if token == "" {
			return ""
		}
		return fmt.Sprintf("%x", sha256.Sum256(records[bootstrap.Key(token)]))
	}

	// It runs each minute, so it leaves out the values. A rotation and each new entry raise a revision.
	sealed, err := kv.Get(ctx, sealedPrefix, clientv3.WithPrefix(), clientv3.WithSerializable(), clientv3.WithKeysOnly())
	if err != nil || len(sealed.Kvs) == 0 {
		return ""
	}
	digest := sha256.New()
	for _, entry := range sealed.Kvs {
		fmt.Fprintln(digest, string(entry.Key), entry.ModRevision)
	}
	fmt.Fprintf(digest, "%x", records)
	return fmt.Sprintf("%x", digest.Sum(nil))
}
