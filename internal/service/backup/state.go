package backup

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/snapshots"
)

// maxReceipts bounds the state while destinations refuse to store or to remove. It is more than twice the
// highest snapshots.keep.
const maxReceipts = 3000

// state is the Worker's memory, in backup.json beside the snapshots.
type state struct {
	// Snapshot is the newest scheduled one. It is nil if this host has nothing to send.
	Snapshot *snapshots.Saved `json:"snapshot,omitempty"`
	// Secrets is what Options.Secrets returned before that snapshot.
	Secrets string `json:"secrets,omitempty"`
	// NotSaved is why the newest save failed. Failed is why sending or proving did.
	NotSaved string `json:"not_saved,omitempty"`
	Failed   string `json:"failed,omitempty"`
	// ShortOfSpace are the hosts on which older backups were deleted to make room for the newest one.
	ShortOfSpace []string `json:"short_of_space,omitempty"`
	// Proven is when the last successful proof began.
	Proven time.Time `json:"proven,omitzero"`
	// Copies are in the order of sending.
	Copies []receipt `json:"copies,omitempty"`
}

// receipt says what was sent where.
type receipt struct {
	Place  string `json:"place"`
	Name   string `json:"name"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	// Read is when the copy was last read back, and Intact what that found. Only an intact copy counts.
	Read   time.Time `json:"read,omitzero"`
	Intact bool      `json:"intact"`
}

func (r receipt) inBucket() bool { return IsURL(r.Place) }

func stateFile(dir string) string { return filepath.Join(dir, "backup.json") }

func loadState(dir string) (s state, err error) {
	data, err := os.ReadFile(stateFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	if err != nil {
		return state{}, err
	}
	return s, nil
}

// save writes no file on a host that has nothing to remember.
func (s *state) save(dir string) error {
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	switch old, err := os.ReadFile(stateFile(dir)); {
	case string(old) == string(data), errors.Is(err, fs.ErrNotExist) && string(data) == "{}":
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return durable.WriteFile(stateFile(dir), data, 0o600)
}

// predates reports whether the snapshot may be older than these secrets.
func (s *state) predates(secrets string) bool { return secrets != "" && secrets != s.Secrets }

func (s *state) noteShortage(host string) {
	if !slices.Contains(s.ShortOfSpace, host) {
		s.ShortOfSpace = append(s.ShortOfSpace, host)
	}
}

// add replaces the receipt of an earlier attempt, and returns the new one.
func (s *state) add(r receipt) *receipt {
	s.Copies = slices.DeleteFunc(s.Copies, func(old receipt) bool { return old.Place == r.Place && old.Name == r.Name })
	if len(s.Copies) >= maxReceipts {
		i := max(0, slices.IndexFunc(s.Copies, func(old receipt) bool { return !old.Intact }))
		s.Copies = slices.Delete(s.Copies, i, i+1)
	}
	s.Copies = append(s.Copies, r)
	return &s.Copies[len(s.Copies)-1]
}

// placesOf returns where a bundle has intact copies.
func (s *state) placesOf(name string) (places []string) {
	for _, r := range s.Copies {
		if r.Name == name && r.Intact {
			places = append(places, r.Place)
		}
	}
	return places
}

// newest is the name of the newest bundle that has an intact copy, or "".
func (s *state) newest() string {
	for _, r := range slices.Backward(s.Copies) {
		if r.Intact {
			return r.Name
		}
	}
	return ""
}

// expired returns the copies that have as many newer intact ones of their kind as are to be kept.
func (s *state) expired(onHosts, inBucket int) (old []receipt) {
	newer, keep := map[bool]int{}, map[bool]int{false: onHosts, true: cmp.Or(inBucket, onHosts)}
	for _, r := range slices.Backward(s.Copies) {
		if newer[r.inBucket()] >= max(1, keep[r.inBucket()]) {
			old = append(old, r)
		} else if r.Intact {
			newer[r.inBucket()]++
		}
	}
	return old
}
