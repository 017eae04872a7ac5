package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"suffrage/internal/base/durable"
	"suffrage/snapshots"
)

// maxCopies is how many copies one host may store. It is above what the highest snapshots.keep retains.
const maxCopies = 2*snapshots.MaxKeep + 48

// errCrowded means that a host has room for a bundle only if its sender removes older ones.
var errCrowded = errors.New("it has no room for more copies: free space there, or lower snapshots.keep")

// CopiesDir is where a host keeps the bundles of the others.
func CopiesDir(snapshotDir string) string { return filepath.Join(snapshotDir, "copies") }

// Store keeps the bundles of other hosts, which it cannot decrypt. A host changes only copies with its own name.
// All copies together get half of the space that the Disk could spare without them, and those of one host a quarter.
type Store struct {
	dir  string
	disk *Disk

	mu       sync.Mutex
	arriving map[string]int64 // the size of each host's running upload
}

// NewStore removes what interrupted uploads left.
func NewStore(disk *Disk) *Store {
	dir := CopiesDir(disk.dir)
	entries, _ := os.ReadDir(dir) // the first upload makes it
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".partial" {
			_ = os.Remove(filepath.Join(dir, e.Name())) // its host's next upload replaces it
		}
	}
	return &Store{dir: dir, arriving: map[string]int64{}, disk: disk}
}

// List returns all copies. The path of each is its name.
func (s *Store) List() (files []snapshots.File, err error) {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	notes := snapshots.DoubtNotes{}
	for _, e := range entries {
		notes.Add(e.Name())
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			if f := describeCopy(e.Name(), info.Size(), info.ModTime()); f.Host != "" {
				files = append(files, f)
			}
		}
	}
	notes.Mark(files)
	return files, err
}

// path refuses every name but that of a bundle. If owner is set, the bundle has to be that host's.
func (s *Store) path(name, owner string) (string, error) {
	n, err := snapshots.ParseBundleName(name)
	if err != nil {
		return "", fmt.Errorf("%.80q is no name of a bundle", name)
	}
	if owner != "" && n.Host != owner {
		return "", fmt.Errorf("%s may change only its own copies", owner)
	}
	return filepath.Join(s.dir, name), nil
}

func (s *Store) remove(from, name string) error {
	path, err := s.path(name, from)
	if err != nil {
		return err
	}
	if err := durable.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return s.removeNotes(name)
}

// removeNotes removes the notes of a copy that is gone.
func (s *Store) removeNotes(name string) error {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), name+".") && (snapshots.DoubtNotes{}).Add(e.Name()) {
			err = errors.Join(err, os.Remove(filepath.Join(s.dir, e.Name())))
		}
	}
	return err
}

// put stores a copy, and returns the SHA-256 of the file that it has synced. It never removes a copy to make room.
func (s *Store) put(ctx context.Context, from string, p snapshots.Parcel, r io.Reader) (sum string, err error) {
	path, err := s.path(p.Name, from)
	if err != nil {
		return "", err
	}
	if !p.Doubt.IsValid() {
		return "", fmt.Errorf("%.80q is not a doubt", p.Doubt)
	}
	release, err := s.reserve(from, p.Size)
	if err != nil {
		return "", err
	}
	defer release()
	f, err := os.OpenFile(filepath.Join(s.dir, from+".partial"), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return "", err
	}
	defer os.Remove(f.Name())
	_, err = io.CopyN(newGentleWriter(f), r, p.Size)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return "", err
	}
	if p.Doubt != "" { // first, so that a crash leaves no suspect copy without its note
		if err := durable.WriteFile(filepath.Join(s.dir, p.NoteName()), []byte(p.NoteText()), 0o600); err != nil {
			return "", err
		}
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return "", err
	}
	if err := durable.Sync(s.dir); err != nil {
		return "", err
	}
	return s.hash(p.Name, newPace(ctx, 0)) // it is still cached, so this does not load the disk
}

// hash reads a copy, and returns its SHA-256. The error is errNoCopy if there is none.
func (s *Store) hash(name string, p pace) (string, error) {
	f, err := s.open(name)
	if err != nil {
		return "", err
	}
	defer f.Close() //nolint:errcheck // it was only read
	return hashAll(f, p)
}

// open returns errNoCopy if there is no such copy.
func (s *Store) open(name string) (*os.File, error) {
	path, err := s.path(name, "")
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errNoCopy
	}
	return f, err
}

func (s *Store) reserve(from string, size int64) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, busy := s.arriving[from]; busy {
		return nil, fmt.Errorf("another bundle of %s is arriving", from)
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return nil, err
	}
	files, err1 := s.List()
	u, err2 := s.disk.measure()
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	var all, own, newest, count int64
	for _, f := range files {
		if all += f.Size; f.Host == from {
			own, newest, count = own+f.Size, f.Size, count+1 // the names begin with the time
		}
	}
	var arriving int64
	for _, size := range s.arriving {
		arriving += size
	}
	if size < 1 {
		return nil, errors.New("a bundle needs a size")
	}

	// One sender's copies may take a quarter of the space, and all copies half of it.
	room := func(limit func(usage) int64) int64 {
		space := limit(u) + all
		return min(space/4-own, space/2-all-arriving)
	}

	// The copy may use the reserve once the sender has removed all but its last one.
	limit := usage.spare
	if count <= 1 {
		limit = usage.spareForNewest
	}

	switch {
	case count >= maxCopies || size > room(usage.spareForNewest)+own-newest:
		return nil, fmt.Errorf("it has no room for more copies in %s: free space there", s.dir)
	case size > room(limit):
		return nil, errCrowded
	}

	unclaim, err := s.disk.claim(size, limit)
	if err != nil {
		return nil, err
	}
	s.arriving[from] = size
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.arriving, from)
		unclaim()
	}, nil
}
