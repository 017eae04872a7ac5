package localk3s

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/k3s/k3sconfig"
)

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
func CheckCanRestart(name, dataDir string, given k3sconfig.Settings, get func(key string) ([]byte, error)) error {
	dir := filepath.Join(dataDir, "server")
	ownFile := filepath.Join(dir, "token")
	token := bootstrap.ConfiguredToken(given, ownFile)
	if token.Value == "" && token.From != "" && given.Last("token-file").Value != "" {
		return advice.Errorf("K3s on %s would not start again: its token-file %s is missing or empty\n  → %s",
			name, token.From, advice.Sudo("cp %s %s", ownFile, token.From))
	}
	if token.Value == "" {
		token = k3sconfig.Setting{Value: bootstrap.ReadToken(ownFile), From: ownFile}
	}
	sealed, err := get(bootstrap.Key(token.Value))
	if err != nil {
		return fmt.Errorf("read K3s's bootstrap data on %s: %w", name, err)
	}
	if sealed == nil {
		return fmt.Errorf("K3s on %s would not start again: its token from %s does not match the datastore\n  → Set the current token there, and restart K3s", name, token.From)
	}
	record, err := bootstrap.Open(token.Value, sealed)
	if err != nil {
		return fmt.Errorf("read K3s's bootstrap data on %s: %w", name, err)
	}
	if newer := FindNewerFiles(dataDir, record); len(newer) > 0 {
		return fmt.Errorf("K3s on %s would not start again: these files are newer than the datastore's\n  %s\n"+
			"  → Restore the earlier files, or move them away and restart K3s", name, strings.Join(newer, "\n  "))
	}
	return nil
}

// FindNewerFiles returns the files for which a K3s server exits at its start, because they differ from an older record.
func FindNewerFiles(dataDir string, record map[string]bootstrap.File) (newer []string) {
	for key, stored := range record {
		path := filepath.Join(dataDir, "server", bootstrapFiles[key]) // the folder itself for an unknown key
		data, err1 := os.ReadFile(path)
		info, err2 := os.Stat(path)
		if cmp.Or(err1, err2) == nil && !bytes.Equal(data, stored.Content) && info.ModTime().Unix()-stored.Timestamp.Unix() >= bootstrapSkew {
			newer = append(newer, path)
		}
	}
	slices.Sort(newer)
	return newer
}
