package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// AsideMark returns the part of a name that tells why and when data were moved aside, such as
// removed-20260102T150405Z.
func AsideMark(why string, at time.Time) string {
	return why + "-" + at.UTC().Format("20060102T150405Z")
}

// MoveAside renames data that must be kept, and returns when that is on the disk. It replaces nothing. A
// missing path is no error, so the same call can be repeated after a crash.
func MoveAside(from, to string) error { return Mover{}.MoveAside(from, to) }

// Mover has the options of MoveAside.
type Mover struct {
	// Entries, if there are any, move in this order into a new directory, and their own directory stays. That
	// works for a mount point too. Put last the entry by which a retry knows that work is left.
	Entries []string
	// BeforeEntry and BeforeSync are called before these steps. Tests crash there.
	BeforeEntry func(name string)
	BeforeSync  func()
}

// MoveAside is the package's MoveAside with these options.
func (m Mover) MoveAside(from, to string) error {
	move, changed := renameIfExists, []string{filepath.Dir(to), filepath.Dir(from)}
	if len(m.Entries) > 0 {
		move, changed = m.moveEntries, []string{to, filepath.Dir(to), from, filepath.Dir(from)}
	}
	if err := move(from, to); err != nil {
		return err
	}
	if m.BeforeSync != nil {
		m.BeforeSync()
	}
	// Sync even if nothing has moved: an earlier process may have died between its rename and its sync.
	return SyncExisting(slices.Compact(changed)...)
}

func (m Mover) moveEntries(from, to string) error {
	if err := os.MkdirAll(to, 0o700); err != nil {
		return err
	}
	for _, name := range m.Entries {
		if m.BeforeEntry != nil {
			m.BeforeEntry(name)
		}
		if err := renameIfExists(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return nil
}

// renameIfExists looks first, because Rename has the same error for a missing path and a missing destination.
func renameIfExists(from, to string) error {
	if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return Rename(from, to)
}

// SyncExisting syncs those of the directories that exist.
func SyncExisting(dirs ...string) error {
	var errs []error
	for _, dir := range dirs {
		if err := Sync(dir); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
