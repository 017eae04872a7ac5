package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"suffrage/internal/base/durable"
	"suffrage/snapshots"
)

// maxCopies is how many copies one host may store. It is above the highest snapshots.keep.
const maxCopies = 1024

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
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			if f := describeCopy(e.Name(), info.Size(), info.ModTime()); f.Host != "" {
				files = append(files, f)
			}
		}
	}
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
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// put never removes a copy to make room.
func (s *Store) put(from, name string, r io.Reader, size int64) error {
	path, err := s.path(name, from)
	if err != nil {
		return err
	}
	release, err := s.reserve(from, size)
	if err != nil {
		return err
	}
	defer release()
	f, err := os.OpenFile(filepath.Join(s.dir, from+".partial"), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = io.CopyN(newGentleWriter(f), r, size)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return durable.Sync(s.dir)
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
