// Package bootstraptest makes K3s's bootstrap data for tests.
package bootstraptest

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"

	"suffrage/internal/datastore/bootstrap"
)

// Seal encrypts as K3s does. TestAdoptSQLite reads the record of a real K3s.
func Seal(t *testing.T, password, record string) []byte {
	key, err1 := pbkdf2.Key(sha1.New, password, []byte("salt"), 4096, 32)
	block, err2 := aes.NewCipher(key)
	gcm, err3 := cipher.NewGCM(block)
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	nonce := make([]byte, gcm.NonceSize())
	return []byte("salt:" + base64.StdEncoding.EncodeToString(gcm.Seal(nonce, nonce, []byte(record), nil)))
}

// Rotate leaves one record in the database of a stopped etcd, which this password opens. It creates a missing database.
func Rotate(t *testing.T, database, password string) {
	if err := os.MkdirAll(filepath.Dir(database), 0o700); err != nil {
		t.Fatal(err)
	}
	be := backend.NewDefaultBackend(zap.NewNop(), database)
	store := mvcc.NewStore(zap.NewNop(), be, &lease.FakeLessor{}, mvcc.StoreConfig{})
	store.DeleteRange([]byte(bootstrap.Prefix), []byte(bootstrap.Prefix+"\xff"))
	store.Put([]byte(bootstrap.Key(password)), Seal(t, password, "{}"), lease.NoLease)
	if err := errors.Join(store.Close(), be.Close()); err != nil {
		t.Fatal(err)
	}
}
