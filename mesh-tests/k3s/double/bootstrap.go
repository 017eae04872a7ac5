package main

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"
)

// K3s keeps one record in its datastore, which the token's password names and encrypts (pkg/cluster). The double's
// record has the same form, but lists no files.
const bootstrapPrefix = "/bootstrap/"

var errOtherToken = errors.New("bootstrap data already found and encrypted with different token")

func bootstrapKey(password string) string { return bootstrapPrefix + hash([]byte(password))[:12] }

// putBootstrap returns the write of the record for a password.
func putBootstrap(password string) (clientv3.Op, error) {
	salt := rand.Text()
	key, err := pbkdf2.Key(sha1.New, password, []byte(salt), 4096, 32)
	if err != nil {
		return clientv3.Op{}, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return clientv3.Op{}, err
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return clientv3.Op{}, err
	}
	sealed := gcm.Seal(nil, nil, []byte("{}"), nil)
	return clientv3.OpPut(bootstrapKey(password), salt+":"+base64.StdEncoding.EncodeToString(sealed)), nil
}

// saveBootstrap writes the record if there is none. Like K3s's write at each start, it fails if the database is full
// or has the record of another token.
func (s *server) saveBootstrap(ctx context.Context) error {
	put, err := putBootstrap(s.password)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	none := clientv3.Compare(clientv3.Version(bootstrapPrefix), "=", 0).WithPrefix()
	done, err := s.client.Txn(ctx).If(none).Then(put).Else(clientv3.OpGet(bootstrapKey(s.password))).Commit()
	switch {
	case errors.Is(err, rpctypes.ErrNoSpace):
		return fmt.Errorf("failed to save bootstrap data: %w", err)
	case err == nil && !done.Succeeded && done.Responses[0].GetResponseRange().Count == 0:
		return errOtherToken
	}
	return nil
}

// reconcile checks the token before etcd starts. It must open the host's datastore, or the server to join must take it.
func (s *server) reconcile(ctx context.Context) error {
	err := checkToken(s.o, filepath.Join(s.l.db(), "member", "snap", "db"))
	if !errors.Is(err, errOtherToken) { // etcd reports a damaged file
		return nil
	}
	if s.o.Server != "" && s.o.Token != "" {
		if from, err := newOther(ctx, s.o.Server, s.o.Token); err == nil && from.bootstrap(ctx, s.l) == nil {
			return nil
		}
	}
	return fmt.Errorf("failed to reconcile with local datastore: %w", err)
}

// checkToken returns errOtherToken if a database file has a record that the server's token does not open.
func checkToken(o Options, file string) error {
	password, err := choosePassword(layout(o.DataDir), o.Token)
	if err != nil {
		return err
	}
	db, err := bolt.Open(file, 0, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return err
	}
	defer db.Close() //nolint:errcheck // it is read-only
	return db.View(func(tx *bolt.Tx) error {
		keys := tx.Bucket(schema.Key.Name())
		if keys == nil {
			return nil
		}
		live := map[string]bool{}
		err := keys.ForEach(func(revision, value []byte) error {
			var kv mvccpb.KeyValue
			err := proto.Unmarshal(value, &kv)
			if key := string(kv.Key); strings.HasPrefix(key, bootstrapPrefix) {
				live[key] = !mvcc.IsTombstone(revision)
			}
			return err
		})
		if err == nil && len(live) > 0 && !live[bootstrapKey(password)] {
			return errOtherToken
		}
		return err
	})
}
