package procedure

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
)

// Journal is the directory with a host's open procedures, one file for each. So an interrupted procedure never
// blocks another one, which may be the repair. Only its owner can read it, and it exists only while it is needed.
type Journal string

// Entry is a procedure that has begun and not ended.
type Entry struct {
	Name   string         `json:"name"`
	Resume advice.Command `json:"resume"`
	// Done names the finished steps, so a version with other steps can continue.
	Done []string        `json:"done"`
	Data json.RawMessage `json:"data,omitempty"`
}

func (e *Entry) markDone(step string) {
	if !slices.Contains(e.Done, step) {
		e.Done = append(e.Done, step)
	}
}

// File returns the path of a procedure's entry.
func (j Journal) File(name string) string { return filepath.Join(string(j), name+".json") }

// Load returns the entry of an open procedure, or nil. It decodes the procedure's Data into data, unless that is nil.
func (j Journal) Load(name string, data any) (*Entry, error) {
	stored, err := os.ReadFile(j.File(name))
	if isOutOfReach(err) {
		return nil, nil
	}
	var entry Entry
	if err == nil {
		err = json.Unmarshal(stored, &entry)
	}
	if err == nil && data != nil && entry.Data != nil {
		err = json.Unmarshal(entry.Data, data)
	}
	if err != nil {
		return nil, advice.Errorf("read the interrupted %s: %w\n  → To start it again, first run: %s", name, err, advice.Sudo("rm %s", j.File(name)))
	}
	return &entry, nil
}

// isOutOfReach reports whether a file is missing, or is root's. A dry run and status need no root.
func isOutOfReach(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)
}

// Interrupted returns the open procedures that no process runs. After an error it still returns the readable ones.
func (j Journal) Interrupted() (entries []Entry, err error) {
	files, err := os.ReadDir(string(j))
	if isOutOfReach(err) {
		return nil, nil
	}
	for _, file := range files {
		name, isEntry := strings.CutSuffix(file.Name(), ".json")
		if !isEntry || name == j.runningName() {
			continue
		}
		entry, loadErr := j.Load(name, nil)
		if err = errors.Join(err, loadErr); entry != nil {
			entries = append(entries, *entry)
		}
	}
	return entries, err
}

// Remove forgets a procedure, if it is open. The caller holds the lock.
func (j Journal) Remove(name string) error {
	if err := os.Remove(j.File(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return durable.SyncExisting(string(j))
}

// save writes an entry. It keeps the keys that a newer version has added.
func (j Journal) save(entry *Entry, data any) (err error) {
	if data != nil {
		if entry.Data, err = json.Marshal(data); err != nil {
			return err
		}
	}
	known, err := json.Marshal(entry)
	if err != nil {
		return err
	}
	var keys map[string]json.RawMessage
	if stored, err := os.ReadFile(j.File(entry.Name)); err == nil {
		_ = json.Unmarshal(stored, &keys) // Load has checked it
	}
	if err := json.Unmarshal(known, &keys); err != nil {
		return err
	}
	merged, err := json.Marshal(keys)
	if err != nil {
		return err
	}
	return durable.WriteFile(j.File(entry.Name), merged, 0o600)
}
