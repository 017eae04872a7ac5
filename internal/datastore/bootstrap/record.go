// Package bootstrap tells which token opens a K3s datastore.
//
// K3s keeps its CAs and credentials in one key of its datastore, encrypted with its token. A server reads that record
// at each start, and exits if its token does not open it (pkg/cluster in K3s's source). "k3s token rotate" moves the
// record to another key, and "k3s certificate rotate-ca" changes its value.
package bootstrap

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"suffrage/internal/k3s/k3sconfig"
)

// Prefix begins the key of each record.
const Prefix = "/bootstrap/"

// Key returns the key of the record that a token opens.
func Key(token string) string {
	sum := sha256.Sum256([]byte(k3sconfig.Password(token)))
	return fmt.Sprintf("%s%x", Prefix, sum[:6])
}

// Records are the encrypted records of a datastore, by key. There is one, and two during a rotation of the token.
type Records map[string][]byte

// OpensWith reports whether a token decrypts a record. It is false if there is none.
func (r Records) OpensWith(token string) bool {
	sealed, found := r[Key(token)]
	if !found {
		return false
	}
	_, err := Open(token, sealed)
	return err == nil
}

// File is one file in the record.
type File struct {
	Timestamp time.Time
	Content   []byte
}

// Open decrypts SALT:BASE64. A record from before K3s 1.22 has no times, and gives no files.
func Open(token string, sealed []byte) (map[string]File, error) {
	salt, text, _ := bytes.Cut(sealed, []byte(":"))
	data, err1 := base64.StdEncoding.DecodeString(string(text))
	key, err2 := pbkdf2.Key(sha1.New, k3sconfig.Password(token), salt, 4096, 32)
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block) // the nonce comes first
	if err != nil {
		return nil, err
	}
	if data, err = gcm.Open(nil, nil, data, nil); err != nil {
		return nil, err
	}
	var record map[string]File
	if json.Unmarshal(data, &record) != nil {
		return nil, nil
	}
	return record, nil
}
