package durable

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"suffrage/internal/base/strict"
)

// maxJSON is in bytes. Suffrage's records have under 8 KiB.
const maxJSON = 64 << 10

// Folder reads and writes the small files of one directory. It replaces each atomically, so a crash leaves the old or the
// new content. Each change returns when it is on the disk.
type Folder struct {
	Path string
	// Before is called before each system call that changes something, so that tests can crash there. It may be nil.
	Before func(step string)
}

// At returns another folder with the same crash points.
func (d Folder) At(path string) Folder { return Folder{Path: path, Before: d.Before} }

// MarkCrashPoint names the change that comes next.
func (d Folder) MarkCrashPoint(what, name string) {
	if d.Before != nil {
		d.Before(what + " " + name)
	}
}

// PathOf returns the path of a file in the folder.
func (d Folder) PathOf(name string) string { return filepath.Join(d.Path, name) }

// WriteJSON replaces a private file with the JSON of v.
func (d Folder) WriteJSON(name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("write %s: %w", d.PathOf(name), err)
	}
	return d.WritePrivate(name, append(data, '\n'))
}

// WritePrivate replaces a file with one that only its owner can read.
func (d Folder) WritePrivate(name string, data []byte) error {
	return d.Write(name, data, 0o600)
}

// Write replaces a file.
func (d Folder) Write(name string, data []byte, mode fs.FileMode) error {
	return Writer{Before: d.Before}.WriteFile(d.PathOf(name), data, mode)
}

// ReadJSON decodes a file into v, and reports whether the file exists.
func (d Folder) ReadJSON(name string, v any) (bool, error) {
	data, err := ReadFile(d.PathOf(name), maxJSON)
	if failure, ok := errors.AsType[*fs.PathError](err); ok && failure.Op == "open" {
		if errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
		return false, fmt.Errorf("read: %w", err)
	}
	if err == nil {
		err = strict.JSON(data, maxJSON, v)
	}
	if err != nil {
		return true, fmt.Errorf("read %s: %w; only Suffrage writes this file: check the disk, and who else changed it", d.PathOf(name), err)
	}
	return true, nil
}

// Remove removes a file if it exists.
func (d Folder) Remove(name string) error {
	d.MarkCrashPoint("remove", name)
	if err := os.Remove(d.PathOf(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.Sync()
}

// Sync makes the names in the folder outlast a power cut.
func (d Folder) Sync() error {
	d.MarkCrashPoint("sync", "directory")
	return Sync(d.Path)
}
