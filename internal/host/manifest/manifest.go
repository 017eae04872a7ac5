// Package manifest records what Suffrage has changed on a host, with what was there before. Package standby plans those
// changes as actions, and package leaving undoes them.
package manifest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"suffrage/internal/base/durable"
)

// Dir belongs to root alone. Remove follows the manifest as root, so the services' user must not be able
// to change it.
const Dir = "/var/lib/suffrage-standby"

// Root is the directory that stands for the host's /. It may be empty.
type Root string

func (r Root) path(file string) string { return filepath.Join(string(r), file) }

// Kinds of a change.
const (
	MadeDirectory = "directory"
	WroteFile     = "file"
	EnabledUnit   = "enable"
)

// Change is one thing that Prepare did.
type Change struct {
	Kind string `json:"kind"`
	// Path is the directory or the file, or the name of the unit.
	Path string `json:"path"`
	// Was is what was there before the first Prepare, null where nothing was.
	Was *FileState `json:"was"`
	// Wrote is the SHA-256 of the content that Prepare wrote.
	Wrote string `json:"wrote,omitempty"`
}

// Manifest is all that Prepare did here.
type Manifest struct {
	Version int       `json:"version"`
	At      time.Time `json:"at"`
	// Data is the data directory, and Entries what was in it; null where it was not
	// there.
	Data    string   `json:"data"`
	Entries []string `json:"entries"`
	Changes []Change `json:"changes"`
	// K3sReleased says that the package's removal has given K3s's units back. The package's script looks for this key.
	K3sReleased bool `json:"k3s_released,omitempty"`
}

const manifestVersion = 1

// File returns the path of the record of Prepare's changes.
func (r Root) File() string { return r.path(filepath.Join(Dir, "manifest.json")) }

// Read reads the record of Prepare's changes. It returns nil if the host was never prepared.
func (r Root) Read() (*Manifest, error) {
	data, err := ReadSmallFile(r.File())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("standby: read the manifest: %w", err)
	}
	var m Manifest
	if err := json.Unmarshal(data, &m); err != nil {
		return nil, fmt.Errorf("standby: read the manifest %s: %w; it was written here by suffrage standby prepare: look at what "+
			"changed it", r.File(), err)
	}
	if m.Version != manifestVersion {
		return nil, fmt.Errorf("standby: the manifest %s has version %d, this suffrage reads %d: use the one that wrote it", r.File(),
			m.Version, manifestVersion)
	}
	return &m, nil
}

// New returns a manifest without changes. It lists what the data directory has now, so that Remove
// leaves that in place. It leaves out the entry ignored.
func (r Root) New(data string, now time.Time, ignored string) (*Manifest, error) {
	m := &Manifest{Version: manifestVersion, At: now.UTC(), Data: data}
	entries, err := os.ReadDir(r.path(data))
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	m.Entries = []string{}
	for _, e := range entries {
		if e.Name() != ignored {
			m.Entries = append(m.Entries, e.Name())
		}
	}
	return m, err
}

// HasChange reports whether such a change was made. A host without a manifest has none.
func (m *Manifest) HasChange(kind, path string) bool {
	return m != nil && m.FindChange(kind, path) >= 0
}

// FindChange returns the index of the change with this kind and path, or -1.
func (m *Manifest) FindChange(kind, path string) int {
	return slices.IndexFunc(m.Changes, func(c Change) bool { return c.Kind == kind && c.Path == path })
}

// RecordChange adds a change before it is made. A repeated change keeps the state from before the first one,
// which Remove restores.
func (m *Manifest) RecordChange(c Change) {
	i := m.FindChange(c.Kind, c.Path)
	if i < 0 {
		m.Changes = append(m.Changes, c)
		return
	}
	m.Changes[i].Wrote = c.Wrote
}

// Save writes the manifest atomically, for root alone.
func (r Root) Save(m *Manifest) error {
	data, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return fmt.Errorf("standby: write the manifest: %w", err)
	}
	return ReplaceFile(r.File(), append(data, '\n'), FileState{Mode: 0o600, UID: os.Geteuid(), GID: os.Getegid()})
}

// Lock keeps two commands from changing the host at once, and fails if another one has the lock. The
// kernel releases the lock when the process ends.
func (r Root) Lock() (unlock func(), err error) {
	dir := r.path(Dir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("standby: make the manifest's directory: %w", err)
	}
	info, err := os.Lstat(dir)
	if err != nil {
		return nil, fmt.Errorf("standby: %w", err)
	}
	if owner := int(info.Sys().(*syscall.Stat_t).Uid); !info.IsDir() || info.Mode().Perm() != 0o700 || owner != os.Geteuid() {
		return nil, fmt.Errorf("standby: %s has to be a directory of root's with mode 0700, and is %s of user %d: look at what made it",
			Dir, info.Mode(), owner)
	}
	unlock, err = durable.TryLock(dir)
	if errors.Is(err, durable.ErrLocked) {
		return nil, errors.New("standby: another suffrage standby is at work here: wait for its end")
	}
	if err != nil {
		return nil, fmt.Errorf("standby: %w", err)
	}
	return unlock, nil
}

// IsEditedSince reports whether a file has neither the content that Prepare wrote nor its earlier one.
func (c Change) IsEditedSince(content []byte) bool {
	isRestored := c.Was != nil && Checksum(content) == Checksum(c.Was.Content)
	return Checksum(content) != c.Wrote && !isRestored
}
