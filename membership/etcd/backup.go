package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Each fact about backup bundles has its own key, so no writer reads first.
const (
	bundleSavedKey  = "/suffrage/bundle/saved"
	bundleSentKey   = "/suffrage/bundle/sent"
	bundleOpenedKey = "/suffrage/bundle/opened/" // and the digest of the public keys
)

// Bundle is the newest backup bundle. It only feeds reminders, and grants nothing.
type Bundle struct {
	// At is when it was saved, and Host where.
	At   time.Time `json:"at"`
	Host string    `json:"host"`
	// Keys is a digest of the public keys that it is encrypted for.
	Keys string `json:"keys"`
	// Sent is the At of the newest bundle from a host with a schedule. More are due after it.
	Sent time.Time `json:"sent,omitzero"`
	// Decrypted: the owner has decrypted a bundle for these keys.
	Decrypted bool `json:"decrypted"`
}

// NoteBundleSaved records the newest bundle. A zero Sent keeps the stored one.
func NoteBundleSaved(ctx context.Context, kv clientv3.KV, b Bundle) error {
	writes, err := jsonWrites(bundleSavedKey, bundleSavedKey, b)
	if !b.Sent.IsZero() {
		writes = append(writes, clientv3.OpPut(bundleSentKey, b.Sent.UTC().Format(time.RFC3339)))
	}
	if err == nil {
		_, err = kv.Txn(ctx).Then(writes...).Commit()
	}
	return err
}

// NoteBundleDecrypted records that the owner has the private key for these public keys.
func NoteBundleDecrypted(ctx context.Context, kv clientv3.KV, keys string) error {
	_, err := kv.Put(ctx, fmt.Sprintf("%s%.16s", bundleOpenedKey, keys), "")
	return err
}

// LoadBundle returns the newest bundle. It is zero if there is none, or if its record is damaged.
func LoadBundle(ctx context.Context, kv clientv3.KV) (Bundle, error) {
	b, err := loadValue(ctx, kv, bundleSavedKey, "", func(data []byte) (b Bundle, _ error) {
		if len(data) > maxMark || json.Unmarshal(data, &b) != nil {
			return Bundle{}, nil
		}
		return b, nil
	})
	if err != nil || b.At.IsZero() {
		return Bundle{}, err
	}
	b.Sent, err = loadValue(ctx, kv, bundleSentKey, "", func(data []byte) (time.Time, error) {
		t, _ := time.Parse(time.RFC3339, string(data))
		return t, nil
	})
	if err != nil {
		return Bundle{}, err
	}
	g, err := kv.Get(ctx, bundleOpenedKey, clientv3.WithPrefix(), clientv3.WithKeysOnly()) // all, so that Preload can read them
	if err != nil {
		return Bundle{}, fmt.Errorf("etcd: read %s: %w", bundleOpenedKey, err)
	}
	for _, opened := range g.Kvs {
		b.Decrypted = b.Decrypted || string(opened.Key) == bundleOpenedKey+b.Keys
	}
	return b, nil
}
