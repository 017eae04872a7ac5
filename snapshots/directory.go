package snapshots

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v3/disk"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/text"
)

// ErrBusy means that another process saves in the same directory.
var ErrBusy = errors.New("snapshots: another save is under way")

// maxFiles bounds one directory.
const maxFiles = 10_000

// The states of a listed file.
const (
	// StateSaved: it has the name that only a verified file gets, and a possible
	// size. It was not read now.
	StateSaved = "saved"
	// StateVerified: it was read to its end now, and is whole.
	StateVerified = "verified"
	// StateForeign: a snapshot or bundle that this package did not name, not read now.
	StateForeign = "foreign"
	// StateBad: Problem says why it is no snapshot.
	StateBad = "bad"
)

// File is one file of a directory.
type File struct {
	Path string `json:"path"`
	// Time is when the save began; of a foreign file, when it was last written.
	Time time.Time `json:"time"`
	// Host is where it was taken; empty for a foreign file.
	Host string `json:"host,omitempty"`
	// Revision is 0 for a foreign file that was not read.
	Revision int64  `json:"revision,omitempty"`
	Size     int64  `json:"size_bytes"`
	State    string `json:"state"`
	Problem  string `json:"problem,omitempty"`
	// NotChecked is why a verification has no evidence about it.
	NotChecked string `json:"not_checked,omitempty"`
	// NoChecksum is true if it was read now, and has no checksum to compare.
	NoChecksum bool `json:"no_checksum,omitempty"`
	// Doubt is why it is suspect, and so not proven. It is absent if nothing is known against it.
	Doubt Doubt `json:"doubt,omitempty"`
	// Place is the directory, host or bucket that has it; absent for this host's own snapshots.
	Place string `json:"place,omitempty"`

	record saveRecord
}

// Name is the file's name without the directory.
func (f File) Name() string { return filepath.Base(f.Path) }

// List gives the snapshots in a directory, newest first. It does not read them;
// Check does. It tidies up first. A directory that does not exist holds none.
func List(dir string) ([]File, error) {
	Tidy(dir)
	return list(dir)
}

// Tidy removes partial files that nobody writes any more and the records of deleted snapshots, where that is possible.
func Tidy(dir string) {
	if unlock, err := lock(dir); err == nil {
		removeLeftovers(dir) //nolint:errcheck // a read-only directory may still be listed
		unlock()
	}
}

func list(dir string) ([]File, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("snapshots: list: %w", err)
	}
	if len(entries) > maxFiles {
		return nil, fmt.Errorf("snapshots: list: %s holds %d files; at most %d are expected: is it the right directory?", dir, len(entries), maxFiles)
	}
	var out []File
	notes := DoubtNotes{}
	for _, e := range entries {
		notes.Add(e.Name())
		if e.IsDir() || strings.HasSuffix(e.Name(), partial) {
			continue
		}
		path := filepath.Join(dir, e.Name())
		head := headOf(path)
		kind := kindOf(head)
		listed := kind != KindUnknown || mayBeBackup(e, head)
		if kind == KindZip && isOtherArchive(path) {
			kind, listed = KindUnknown, false
		}
		if !listed && !strings.HasSuffix(e.Name(), suffix) {
			continue
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue // pruned in between
		}
		if err != nil {
			return nil, fmt.Errorf("snapshots: list: %w", err)
		}
		out = append(out, look(dir, info, kind))
	}
	notes.Mark(out)
	slices.SortFunc(out, func(a, b File) int {
		return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(b.Revision, a.Revision), cmp.Compare(a.Path, b.Path))
	})
	return out, nil
}

func look(dir string, info fs.FileInfo, kind Kind) File {
	f := File{Path: filepath.Join(dir, info.Name()), Time: info.ModTime().UTC().Truncate(time.Second), Size: info.Size(), State: StateForeign}
	if n, err := ParseName(info.Name()); err == nil && kind != KindBundle {
		f.Time, f.Host, f.Revision, f.State = n.Time, n.Host, n.Revision, StateSaved
		f.record = readRecord(f.Path)
		f.Doubt = f.record.Doubt
	}
	needsChecksum := kind == KindDatabase && !isBare(info, kind) || kind == KindUnknown && strings.HasSuffix(info.Name(), suffix)
	if !info.Mode().IsRegular() {
		f.State, f.Problem = StateBad, "it is not a regular file"
	} else if why := badSize(info.Size()); why != "" && (needsChecksum || info.Size() == 0) {
		f.State, f.Problem = StateBad, why
	}
	return f
}

// Check reads the file to its end and gives it with its new state. A bundle needs its key, and is not checked.
func (f File) Check(ctx context.Context) (File, error) {
	if KindOf(f.Path) == KindBundle {
		f.NotChecked = "it is encrypted"
		return f, nil
	}
	facts, err := Verify(ctx, f.Path)
	if ctx.Err() != nil {
		return f, ctx.Err()
	}
	if f = f.Checked(facts, err); f.NotChecked != "" && !errors.Is(err, ErrNoDatabase) { // an unreadable snapshot is of no use
		f.State, f.Problem = StateBad, f.NotChecked
	}
	return f, nil
}

// Checked gives the file with the result of its verification. It is bad only if the error is its own fault.
// A file with something else in it is not bad, unless its name promises a backup.
func (f File) Checked(facts Facts, err error) File {
	switch damage, isBad := errors.AsType[*badFile](err); {
	case err == nil:
		f.State, f.Revision, f.NoChecksum = StateVerified, facts.Revision, facts.NoChecksum
	case f.IsUnrelated(err):
		f.NotChecked = damage.why
	case errors.Is(err, ErrNoDatabase) && f.Size > 0 && sealedName.MatchString(f.Name()):
		f.NotChecked = "Suffrage cannot open this kind of file: decrypt or unpack it first"
	case isBad:
		f.State, f.Problem = StateBad, damage.why
	default:
		f.NotChecked = err.Error()
	}
	return f
}

// minSize is the smallest database of bbolt, four pages of 4 KiB, with the hash.
// etcd's own are larger.
const minSize = 4*4096 + sha256.Size

// badSize says why no snapshot has this many bytes.
func badSize(n int64) string {
	switch {
	case n < minSize:
		return fmt.Sprintf("it has %d bytes, a snapshot has at least %d: it is cut off, or something else", n, minSize)
	case n%512 != sha256.Size:
		// Pages are multiples of 512, and the hash comes after them
		// (etcdutl/snapshot, hasChecksum).
		return fmt.Sprintf("it has %d bytes, which is not whole pages and a SHA-256 after them: it is cut off", n)
	}
	return ""
}

// lock takes the directory, or gives ErrBusy. The kernel ends the lock with the
// process, so a killed save locks nobody out.
func lock(dir string) (unlock func(), err error) {
	unlock, err = durable.TryLock(dir)
	if errors.Is(err, durable.ErrLocked) {
		return nil, fmt.Errorf("%w in %s: wait for it to end", ErrBusy, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("snapshots: %w", err)
	}
	return unlock, nil
}

// removeLeftovers removes what interrupted saves left and the records of deleted snapshots, but nothing of anybody else's.
// The caller holds the lock, so nobody is writing them.
func removeLeftovers(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("snapshots: find partial files: %w", err)
	}
	for _, e := range entries {
		if !e.Type().IsRegular() || !isPartial(e.Name()) && !isOrphanedRecord(dir, e.Name()) {
			continue
		}
		if err := os.Remove(filepath.Join(dir, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("snapshots: remove what an interrupted save left: %w", err)
		}
	}
	return nil
}

func globQuote(s string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(s)
}

// makeDir makes the directory for files that only its owner may read.
func makeDir(dir string) error {
	err := os.MkdirAll(dir, 0o700)
	if err != nil {
		return fmt.Errorf("snapshots: make the directory: %w", err)
	}
	return nil
}

// free is what may still be written to the filesystem of a directory, in bytes.
func free(dir string) (int64, error) {
	usage, err := disk.Usage(dir)
	if err != nil {
		return 0, fmt.Errorf("snapshots: free space of %s: %w", dir, err)
	}
	return int64(usage.Free), nil
}

// walRoom is what etcd's log takes at first and may take at any time: a segment of
// 64 MB and a spare one. An etcd that cannot make the next one ends.
const walRoom = 2 * 64 << 20

// needFree refuses where size bytes more would leave etcd's log no room: by default
// snapshots are on the filesystem of the datastore.
func needFree(dir string, size int64, what string) error {
	want := size + walRoom
	have, err := free(dir)
	if err != nil {
		return err
	}
	if have < want {
		return fmt.Errorf("snapshots: %s: %w: %s free, %s needs %s: free space there, or name another directory",
			dir, ErrDiskSpace, text.Size(have), what, text.Size(want))
	}
	return nil
}

// ErrDiskSpace means that the filesystem has less room than the database and etcd's log.
var ErrDiskSpace = errors.New("disk-space")

// sparing writes a file only as long as etcd's log has room beside it: others write
// there too.
type sparing struct {
	*os.File
	unseen int // bytes since it looked
}

func (s *sparing) Write(b []byte) (int, error) {
	if s.unseen += len(b); s.unseen >= 1<<20 {
		s.unseen = 0
		if err := needFree(filepath.Dir(s.Name()), 0, "etcd's log"); err != nil {
			return 0, err
		}
	}
	return s.File.Write(b)
}

// place gives a file or directory its name for good, and never replaces what has it.
func place(from, to string) error {
	if err := durable.Rename(from, to); err != nil {
		return err
	}
	return durable.Sync(filepath.Dir(to))
}
