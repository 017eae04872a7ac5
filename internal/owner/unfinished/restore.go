package unfinished

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
)

// Restore is a confirmed restore. It is in the journal before anything changes, and until all is done.
type Restore struct {
	From    string `json:"from"`
	Host    string `json:"host"`
	Address string `json:"address,omitempty"`
	Voters  int    `json:"voters,omitempty"`
	Bump    int64  `json:"bump,omitempty"`
	// Revision is that of the data as they were copied last, before a restore raises it.
	Revision int64 `json:"revision,omitempty"`
	// K3sUnit runs K3s's server. It is empty if Suffrage runs etcd.
	K3sUnit string `json:"k3s_unit,omitempty"`
	// K3sClient is the unit of a K3s server that will keep its data in the restored etcd of Suffrage.
	K3sClient string `json:"k3s_client,omitempty"`
	// AddsK3sSettings is true if K3s gets settings from the bundle. K3sLacksS3 says that those leave etcd-s3 off.
	AddsK3sSettings bool `json:"adds_k3s_settings,omitempty"`
	K3sLacksS3      bool `json:"k3s_lacks_s3,omitempty"`
	// Members are the other members in the snapshot. Gone adds the hosts that may have got a vote since.
	// Places are the addresses of all of them.
	Members []string         `json:"members"`
	Gone    []string         `json:"gone"`
	Places  []founding.Place `json:"places"`
	// Bundle is nil for a bare snapshot. Recipients are the public keys of the key that opened it.
	Bundle     *bundle.Content   `json:"bundle,omitempty"`
	Recipients bundle.Recipients `json:"recipients,omitempty"`
	// Shared is the copy of the shared settings with which etcd starts. It has the quota.
	Shared []byte `json:"shared,omitempty"`
	// Former lets the old hosts verify that their cluster was replaced. It is nil if this host does not know them.
	Former *identity.FormerFleet `json:"former,omitempty"`
	// Maintained are the hosts that were in maintenance, if the restore cannot uncordon their Nodes.
	Maintained []string `json:"maintained,omitempty"`
	// Done are the steps that were complete when LoadRestore ran.
	Done []string `json:"done,omitempty"`
}

// RestoreDirSuffix ends the name of RestoreDir. recovery.MadeByRestore looks for it in a cluster's record.
const RestoreDirSuffix = "-restore"

// RestoreDir is root's working directory for a restore. The owner cancels a restore by removing it.
func RestoreDir(s settings.Settings) string {
	if container.Inside() { // K3s's container has to read the snapshot, and only root uses these volumes
		return filepath.Join(s.Data, "restore")
	}
	return s.Data + RestoreDirSuffix
}

// RestoreName names a restore in the journal.
const RestoreName = "restore"

// OldRestoreFile is where older versions store an open Restore.
func OldRestoreFile(s settings.Settings) string { return filepath.Join(RestoreDir(s), "restore.json") }

// IsRestoreOpen reports whether a restore was confirmed, and has neither ended nor been cancelled.
func IsRestoreOpen(s settings.Settings) bool {
	open, err := LoadRestore(s)
	return open != nil || err != nil
}

// Refusal returns the error for a command that cannot run while this restore is open.
func (s *Restore) Refusal(at settings.Settings) error {
	return advice.Errorf("nothing was changed: a restore on %s is not complete\n  → To continue it: %s\n  → To restore other data, first run: %s",
		s.Host, s.resumeCommand(at.Path), advice.Sudo("rm -r %s", RestoreDir(at)))
}

func (s *Restore) resumeCommand(config string) advice.Command {
	return WithConfig(advice.Sudo("suffrage init --from %s", text.Line(s.From)), config)
}

// LoadRestore returns the open restore, or nil.
func LoadRestore(s settings.Settings) (*Restore, error) {
	if _, err := os.Stat(RestoreDir(s)); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var state Restore
	entry, err := Journal(s).Load(RestoreName, &state)
	if err != nil {
		return nil, err
	}
	if entry == nil {
		return loadOldRestore(s)
	}
	state.Done = entry.Done
	return &state, nil
}

// loadOldRestore returns the restore that an older version has left open, or nil.
func loadOldRestore(s settings.Settings) (*Restore, error) {
	data, err := os.ReadFile(OldRestoreFile(s))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // a dry run needs no root
		return nil, nil
	}
	var state Restore
	if err == nil {
		err = json.Unmarshal(data, &state)
	}
	if err != nil {
		return nil, advice.Errorf("read the interrupted restore: %w; to start again: %s", err, advice.Sudo("rm -r %s", RestoreDir(s)))
	}
	return &state, nil
}

// CheckRestoreComplete returns an error while a restore on this host has begun and not ended. The host is then
// in neither fleet, and any other advice would be wrong.
func CheckRestoreComplete(path string) error {
	open, _ := LoadRestore(readOrDefault(path)) // the restore itself explains an unreadable file
	if open == nil {
		return nil
	}
	return advice.Errorf("the restore on %s is not complete\n  → If it was interrupted: %s\n  → To cancel it, see docs/5-trouble/recovery.md#cancel-a-restore",
		open.Host, open.resumeCommand(path))
}

// CheckNoRestore keeps init and join from making an empty cluster of a half restored host.
func CheckNoRestore(s settings.Settings) error {
	open, err := LoadRestore(s)
	if open != nil {
		return open.Refusal(s)
	}
	return err
}
