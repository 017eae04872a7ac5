package localk3s

import (
	"bytes"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/membership/host"
)

// K3s keeps its CAs and credentials in one key of its datastore, encrypted with its token. A server
// reads that record at each start (pkg/cluster in K3s's source).

// BootstrapKey returns the key of the record that a token opens.
func BootstrapKey(token string) string {
	sum := sha256.Sum256([]byte(host.K3sPassword(token)))
	return fmt.Sprintf("/bootstrap/%x", sum[:6])
}

// ReadToken returns the token in a file, or "" if the file cannot be read.
func ReadToken(path string) string {
	data, _ := os.ReadFile(path)
	return string(bytes.TrimSpace(data))
}

// ConfiguredToken returns the token in K3s's settings. It is empty if K3s would read its own file.
func ConfiguredToken(given host.Settings, ownFile string) host.Setting {
	switch file := given.Last("token-file").Value; file {
	case "":
		return given.Last("token")
	case ownFile:
		return host.Setting{}
	default:
		if !filepath.IsAbs(file) { // systemd starts K3s there
			file = "/" + file
		}
		return host.Setting{Value: ReadToken(file), From: file}
	}
}

// bootstrapFiles are the files in K3s's server folder, by their names in the record.
var bootstrapFiles = map[string]string{
	"ServerCA": "tls/server-ca.crt", "ServerCAKey": "tls/server-ca.key",
	"ClientCA": "tls/client-ca.crt", "ClientCAKey": "tls/client-ca.key",
	"RequestHeaderCA": "tls/request-header-ca.crt", "RequestHeaderCAKey": "tls/request-header-ca.key",
	"ETCDServerCA": "tls/etcd/server-ca.crt", "ETCDServerCAKey": "tls/etcd/server-ca.key",
	"ETCDPeerCA": "tls/etcd/peer-ca.crt", "ETCDPeerCAKey": "tls/etcd/peer-ca.key",
	"ServiceKey": "tls/service.key", "PasswdFile": "cred/passwd", "IPSECKey": "cred/ipsec.psk",
	"EncryptionConfig": "cred/encryption-config.json", "EncryptionHash": "cred/encryption-state.json",
}

// bootstrapSkew is how much newer than the record a changed file must be, in seconds, for K3s to exit.
const bootstrapSkew = 3

// CheckCanRestart refuses a K3s server that runs, but would exit at its next start. get returns nil
// for a key that the datastore lacks.
func CheckCanRestart(name, dataDir string, given host.Settings, get func(key string) ([]byte, error)) error {
	dir := filepath.Join(dataDir, "server")
	ownFile := filepath.Join(dir, "token")
	token := ConfiguredToken(given, ownFile)
	if token.Value == "" && token.From != "" && given.Last("token-file").Value != "" {
		return advice.Errorf("K3s on %s would not start again: its token-file %s is missing or empty\n  → %s",
			name, token.From, advice.Sudo("cp %s %s", ownFile, token.From))
	}
	if token.Value == "" {
		token = host.Setting{Value: ReadToken(ownFile), From: ownFile}
	}
	sealed, err := get(BootstrapKey(token.Value))
	if err != nil {
		return fmt.Errorf("read K3s's bootstrap data on %s: %w", name, err)
	}
	if sealed == nil {
		return fmt.Errorf("K3s on %s would not start again: its token from %s does not match the datastore\n  → Set the current token there, and restart K3s", name, token.From)
	}
	record, err := openBootstrap(host.K3sPassword(token.Value), sealed)
	if err != nil {
		return fmt.Errorf("read K3s's bootstrap data on %s: %w", name, err)
	}
	var newer []string
	for key, stored := range record {
		path := filepath.Join(dir, bootstrapFiles[key]) // the folder itself for an unknown key
		data, err1 := os.ReadFile(path)
		info, err2 := os.Stat(path)
		if cmp.Or(err1, err2) == nil && !bytes.Equal(data, stored.Content) && info.ModTime().Unix()-stored.Timestamp.Unix() >= bootstrapSkew {
			newer = append(newer, path)
		}
	}
	if slices.Sort(newer); len(newer) > 0 {
		return fmt.Errorf("K3s on %s would not start again: these files are newer than the datastore's\n  %s\n  → Restore the earlier files, or move them away and restart K3s", name, strings.Join(newer, "\n  "))
	}
	return nil
}

// bootstrapFile is one file in the record.
type bootstrapFile struct {
	Timestamp time.Time
	Content   []byte
}

// openBootstrap decrypts SALT:BASE64. A record from before K3s 1.22 has no times, and gives no files.
func openBootstrap(password string, sealed []byte) (map[string]bootstrapFile, error) {
	salt, text, _ := bytes.Cut(sealed, []byte(":"))
	data, err1 := base64.StdEncoding.DecodeString(string(text))
	key, err2 := pbkdf2.Key(sha1.New, password, salt, 4096, 32)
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
	var record map[string]bootstrapFile
	if json.Unmarshal(data, &record) != nil {
		return nil, nil
	}
	return record, nil
}
