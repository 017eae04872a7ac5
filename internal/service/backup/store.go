package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/shirou/gopsutil/v3/disk"

	"suffrage/internal/base/durable"
	"suffrage/snapshots"
)

// maxCopies is how many copies one host may store. It is above the highest snapshots.keep.
const maxCopies = 1024

// CopiesDir is where a host keeps the bundles of the others.
func CopiesDir(snapshotDir string) string { return filepath.Join(snapshotDir, "copies") }

// Store keeps the bundles of other hosts, which it cannot decrypt. A host changes only copies with its own name.
// All copies together get half of the space that would be free without them, and those of one host a quarter.
type Store struct {
	dir  string
	free func() (int64, error)

	mu       sync.Mutex
	arriving map[string]int64 // the size of each host's running upload
}

// NewStore removes what interrupted uploads left.
func NewStore(snapshotDir string) *Store {
	dir := CopiesDir(snapshotDir)
	entries, _ := os.ReadDir(dir) // the first upload makes it
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".partial" {
			_ = os.Remove(filepath.Join(dir, e.Name())) // its host's next upload replaces it
		}
	}
	return &Store{dir: dir, arriving: map[string]int64{}, free: func() (int64, error) {
		usage, err := disk.Usage(dir)
		if err != nil {
			return 0, err
		}
		return int64(usage.Free), nil
	}}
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
	space, err2 := s.free()
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	var all, own, count int64
	for _, f := range files {
		if all += f.Size; f.Host == from {
			own, count = own+f.Size, count+1
		}
	}
	space += all
	for _, size := range s.arriving {
		all += size
	}
	if size < 1 {
		return nil, errors.New("a bundle needs a size")
	}
	if count >= maxCopies || size > space/4-own || size > space/2-all {
		return nil, fmt.Errorf("it has no room for more copies in %s: free space there, or lower snapshots.keep", s.dir)
	}
	s.arriving[from] = size
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.arriving, from)
	}, nil
}
