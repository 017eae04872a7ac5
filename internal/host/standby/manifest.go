package standby

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/durable"
)

// manifestDir belongs to root alone. Remove follows the manifest as root, so the services' user must not be able
// to change it.
const manifestDir = "/var/lib/suffrage-standby"

// Kinds of a change.
const (
	madeDirectory = "directory"
	wroteFile     = "file"
	enabledUnit   = "enable"
)

// change is one thing that Prepare did.
type change struct {
	Kind string `json:"kind"`
	// Path is the directory or the file, or the name of the unit.
	Path string `json:"path"`
	// Was is what was there before the first Prepare, null where nothing was.
	Was *fileState `json:"was"`
	// Wrote is the SHA-256 of the content that Prepare wrote.
	Wrote string `json:"wrote,omitempty"`
}

// fileState is the content, mode, owner and time of a file or directory.
type fileState struct {
	Content  []byte      `json:"content,omitempty"`
	Mode     fs.FileMode `json:"mode"`
	UID      int         `json:"uid"`
	GID      int         `json:"gid"`
	Modified time.Time   `json:"modified"`
}

// manifest is all that Prepare did here.
type manifest struct {
	Version int       `json:"version"`
	At      time.Time `json:"at"`
	// Data is the data directory, and Entries what was in it; null where it was not
	// there.
	Data    string   `json:"data"`
	Entries []string `json:"entries"`
	Changes []change `json:"changes"`
	// K3sReleased says that the package's removal has given K3s's units back. The package's script looks for this key.
	K3sReleased bool `json:"k3s_released,omitempty"`
}

const manifestVersion = 1

// manifestFile returns the path of the record of Prepare's changes.
func (h Host) manifestFile() string { return h.underRoot(filepath.Join(manifestDir, "manifest.json")) }

// readManifest reads the record of Prepare's changes. It returns nil if the host was never prepared.
func (h Host) readManifest() (*manifest, error) {
	data, err := readSmallFile(h.manifestFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("standby: read the manifest: %w", err)
	}
	var m manifest
	if err := json.Unmarshal(data, &m); err != nil {
		return nil, fmt.Errorf("standby: read the manifest %s: %w; it was written here by suffrage standby prepare: look at what changed it", h.manifestFile(), err)
	}
	if m.Version != manifestVersion {
		return nil, fmt.Errorf("standby: the manifest %s has version %d, this suffrage reads %d: use the one that wrote it", h.manifestFile(), m.Version, manifestVersion)
	}
	return &m, nil
}

// newManifest returns a manifest without changes. It lists what the data directory has now, so that Remove
// leaves that in place.
func (h Host) newManifest() (*manifest, error) {
	m := &manifest{Version: manifestVersion, At: h.Now().UTC(), Data: h.Data}
	entries, err := os.ReadDir(h.underRoot(h.Data))
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	m.Entries = []string{}
	for _, e := range entries {
		if e.Name() != fleetFolder { // suffrage join has just written the list, and a host that leaves leaves it behind
			m.Entries = append(m.Entries, e.Name())
		}
	}
	return m, err
}

// hasChange reports whether such a change was made. A host without a manifest has none.
func (m *manifest) hasChange(kind, path string) bool {
	return m != nil && m.findChange(kind, path) >= 0
}

// findChange returns the index of the change with this kind and path, or -1.
func (m *manifest) findChange(kind, path string) int {
	return slices.IndexFunc(m.Changes, func(c change) bool { return c.Kind == kind && c.Path == path })
}

// recordChange adds a change before it is made. A repeated change keeps the state from before the first one,
// which Remove restores.
func (m *manifest) recordChange(c change) {
	i := m.findChange(c.Kind, c.Path)
	if i < 0 {
		m.Changes = append(m.Changes, c)
		return
	}
	m.Changes[i].Wrote = c.Wrote
}

// saveManifest writes the manifest atomically, for root alone.
func (h Host) saveManifest(m *manifest) error {
	data, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return fmt.Errorf("standby: write the manifest: %w", err)
	}
	return replaceFile(h.manifestFile(), append(data, '\n'), fileState{Mode: 0o600, UID: os.Geteuid(), GID: os.Getegid()})
}

// lockManifest keeps two commands from changing the host at once, and fails if another one has the lock. The
// kernel releases the lock when the process ends.
func (h Host) lockManifest() (unlock func(), err error) {
	dir := h.underRoot(manifestDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("standby: make the manifest's directory: %w", err)
	}
	info, err := os.Lstat(dir)
	if err != nil {
		return nil, fmt.Errorf("standby: %w", err)
	}
	if owner := int(info.Sys().(*syscall.Stat_t).Uid); !info.IsDir() || info.Mode().Perm() != 0o700 || owner != os.Geteuid() {
		return nil, fmt.Errorf("standby: %s has to be a directory of root's with mode 0700, and is %s of user %d: look at what made it", manifestDir, info.Mode(), owner)
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("standby: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("standby: another suffrage standby is at work here (%w): wait for its end", err)
	}
	return func() { f.Close() }, nil
}

// readFileState returns the state of a file or directory, or nil if it does not exist.
func readFileState(path string) (*fileState, error) {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	st := info.Sys().(*syscall.Stat_t)
	f := &fileState{Mode: info.Mode().Perm(), UID: int(st.Uid), GID: int(st.Gid), Modified: info.ModTime()}
	if info.IsDir() {
		return f, nil
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is neither a file nor a directory (%s): move it away", path, info.Mode().Type())
	}
	f.Content, err = readSmallFile(path)
	return f, err
}

// checksum returns the SHA-256 in hexadecimal.
func checksum(b []byte) string {
	s := sha256.Sum256(b)
	return hex.EncodeToString(s[:])
}

// replaceFile writes a file atomically with the mode, owner and time of f, and returns when it is on the disk.
func replaceFile(path string, content []byte, f fileState) error {
	w := durable.Writer{Prepare: func(temp *os.File) error {
		return errors.Join(temp.Chown(f.UID, f.GID), os.Chtimes(temp.Name(), time.Time{}, f.Modified)) // a zero time changes nothing
	}}
	if err := w.WriteFile(path, content, f.Mode); err != nil {
		return fmt.Errorf("standby: %w", err)
	}
	return nil
}
