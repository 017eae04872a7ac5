// Package inherit gives a new voter the public backup keys, the S3 bucket, and the URLs for notifications and the heartbeat
// of the other voters. So backups and messages go on when the hosts on which the owner set them are gone.
//
// The contract:
//
//   - A host inherits once each time it gets a vote. Later changes on other hosts do not reach it.
//   - It asks only hosts that it has seen as voters, and a host answers only a voter. A key from any other host could
//     send all data to a stranger.
//   - The values travel between the agents, over mutual TLS. They never enter etcd.
//   - What root has set on a host wins. Inherited values have files of their own, because the agent cannot write root's.
package inherit

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/host/secret"
)

// The files in Files.Kept. The first three have one value a line.
const (
	recipientsFile = "inherited-backup-recipients"
	urlsFile       = "inherited-notify"
	heartbeatFile  = "inherited-heartbeat"
	bucketFile     = "inherited-s3" // a Bucket as JSON
	// dueFile says that this host inherits when it has a vote.
	dueFile = "inherit-due"
)

// Values are what one voter gives another. Unlike a secret.Value, they show their content when they are marshalled.
type Values struct {
	Recipients []string `json:"backup_recipients,omitempty"`
	URLs       []string `json:"notify,omitempty"`
	Heartbeat  string   `json:"heartbeat_url,omitempty"`
	Bucket     Bucket   `json:"s3,omitzero"`
}

// Files are the folders of one host: Dir is root's, and Kept the agent's.
type Files struct{ Dir, Kept string }

// OwnRecipients is the path of the public keys that root has set.
func (f Files) OwnRecipients() string { return filepath.Join(f.Dir, "backup-recipients") }

// Recipients is the path of the public keys that count. Root's file wins even without a key in it.
func (f Files) Recipients() string {
	inherited := filepath.Join(f.Kept, recipientsFile)
	if _, err := os.Lstat(f.OwnRecipients()); errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Lstat(inherited); err == nil {
			return inherited
		}
	}
	return f.OwnRecipients()
}

// InheritedRecipients reads the inherited keys if they count, whoever owns their file. They are only for display.
func (f Files) InheritedRecipients() ([]string, error) {
	if f.Recipients() == f.OwnRecipients() {
		return nil, nil
	}
	return readLines(f.Recipients())
}

// URLs are the host's URLs for notifications: root's, or else the inherited ones.
func (f Files) URLs() ([]secret.Value, error) {
	own, err := secret.Load(f.Dir)
	if err != nil || len(own.Notify) > 0 || f.Kept == "" {
		return own.Notify, err
	}
	lines, err := readLines(filepath.Join(f.Kept, urlsFile))
	var urls []secret.Value
	for _, line := range lines[:min(len(lines), secret.MaxURLs)] {
		urls = append(urls, secret.New(line))
	}
	return urls, err
}

// ForgetURLs deletes the inherited URLs, and reports whether there were any.
func (f Files) ForgetURLs() (had bool, err error) { return f.forget(urlsFile) }

// HeartbeatURL is root's, or else the inherited one. It is not set if the host has neither.
func (f Files) HeartbeatURL() (secret.Value, error) {
	own, err := secret.Load(f.Dir)
	if err != nil || own.HeartbeatURL.IsSet() || f.Kept == "" {
		return own.HeartbeatURL, err
	}
	lines, err := readLines(filepath.Join(f.Kept, heartbeatFile))
	if len(lines) == 0 {
		return secret.Value{}, err
	}
	return secret.New(lines[0]), err
}

// ForgetHeartbeatURL deletes the inherited URL, and reports whether there was one.
func (f Files) ForgetHeartbeatURL() (had bool, err error) { return f.forget(heartbeatFile) }

func (f Files) forget(name string) (had bool, err error) {
	err = durable.Remove(filepath.Join(f.Kept, name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// readPlainFile returns nil for a missing file.
func readPlainFile(path string) ([]byte, error) {
	if info, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err == nil && !info.Mode().IsRegular() { // root reads here too, and the agent's user owns the folder
		return nil, errors.New(path + " is no plain file: delete it")
	}
	return config.ReadFile(path)
}

// readLines skips comments. A missing file has no lines.
func readLines(path string) (lines []string, err error) {
	data, err := readPlainFile(path)
	for line := range strings.Lines(string(data)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines, err
}
