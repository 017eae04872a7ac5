package snapshots

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// ErrBad means that a file is no whole snapshot.
var ErrBad = errors.New("snapshots: not a whole snapshot")

// Facts are what a snapshot says of itself when it is read to its end.
type Facts struct {
	// Size is that of the file, the appended hash included.
	Size   int64  `json:"size_bytes"`
	SHA256 string `json:"sha256"` // of the database, as appended by etcd; empty with no_checksum
	Content
	// Entry is the place of the database in a folder or an archive.
	Entry string `json:"entry,omitempty"`
	// NoChecksum is true for a bare database file and for a datastore. A changed value would not show.
	NoChecksum bool `json:"no_checksum,omitempty"`
	// Replayed is how many requests were only in the datastore's log. The other facts include them.
	Replayed int `json:"replayed,omitempty"`
	// LogProblem is why the log of a database without a checksum was not used.
	LogProblem string `json:"log_problem,omitempty"`
}

// Warnings are what the owner has to know before a restore, in whole sentences.
func (f Facts) Warnings() (all []string) {
	if f.NoChecksum {
		all = append(all, "This backup has no checksum. Every page and key can be read, but the values are not checked.")
	}
	if f.LogProblem != "" {
		all = append(all, "etcd's log is not used: "+f.LogProblem+". Unless etcd was stopped cleanly, its last writes may be missing.")
	}
	if newer, is := errors.AsType[newerEtcdError](checkVersion(f.StorageVersion)); is {
		all = append(all, fmt.Sprintf("This backup is from etcd %s, so only a K3s or an etcd of at least that version can start from it. "+
			"This Suffrage has etcd %s.", newer.theirs, newer.ours))
	}
	if f.Alarm == pb.AlarmType_CORRUPT {
		all = append(all, "etcd had raised its CORRUPT alarm, so these data may be wrong. A restore clears the alarm. Prefer an older backup.")
	}
	return all
}

// Verify reads a backup to its end: the size, the SHA-256 that etcd appended,
// then every page and every key of the database, and that its name, where it is
// one of ours, tells the revision that it holds. An error wraps ErrBad when the
// file is at fault, and names the file and what is wrong with it.
// Any other backup than a plain snapshot is unpacked into TMPDIR, and the facts are those of its content.
func Verify(ctx context.Context, path string) (Facts, error) { return Reverify(ctx, path, Facts{}) }

// Reverify is Verify for a backup that had these facts earlier. It hashes the snapshot again, and reads its pages and
// keys only if the hash has changed.
func Reverify(ctx context.Context, path string, earlier Facts) (Facts, error) {
	check := func(ctx context.Context, snapshot string) (Facts, error) { return reverify(ctx, snapshot, earlier) }
	return withSnapshot(ctx, path, os.TempDir(), check, func(_ string, facts Facts) (Facts, error) { return facts, nil })
}

// verifier returns the facts of a plain snapshot with its checksum.
type verifier func(ctx context.Context, snapshot string) (Facts, error)

// verify accepts only a plain snapshot with its checksum.
func verify(ctx context.Context, path string) (Facts, error) { return reverify(ctx, path, Facts{}) }

func reverify(ctx context.Context, path string, earlier Facts) (Facts, error) {
	size, sum, err := checkHash(ctx, path)
	if err != nil {
		return Facts{}, err
	}
	c := earlier.Content
	if !earlier.describes(sum) {
		if c, err = readDatabase(ctx, path); err != nil {
			return Facts{}, err
		}
	}
	if n, err := ParseName(filepath.Base(path)); err == nil && n.Revision != c.Revision {
		return Facts{}, bad(path, "its name says revision %d, it holds %d: it was renamed", n.Revision, c.Revision)
	}
	return Facts{Size: size, SHA256: sum, Content: c}, nil
}

// describes reports whether these are all the facts of the database with this SHA-256. Facts that were stored as JSON are
// not: they lack the alarm and the newest revision.
func (f Facts) describes(sum string) bool { return sum != "" && f.SHA256 == sum && f.newest > 0 }

// claimedHash returns the SHA-256 at the end of a snapshot without checking it, or "" if that cannot be read.
func claimedHash(path string) string {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return ""
	}
	defer f.Close() //nolint:errcheck // it is read-only
	if _, err := f.Seek(-sha256.Size, io.SeekEnd); err != nil {
		return ""
	}
	return hex.EncodeToString(readHead(f, sha256.Size))
}

// badFile is an error that the file is to blame for.
type badFile struct {
	path, why string
	// also is a second error that this one matches, or nil.
	also error
}

func bad(path, format string, args ...any) error {
	return &badFile{path: path, why: fmt.Sprintf(format, args...)}
}

func (e *badFile) Error() string        { return fmt.Sprintf("%v: %s: %s", ErrBad, e.path, e.why) }
func (e *badFile) Is(target error) bool { return target == ErrBad || errors.Is(e.also, target) }

// checkHash comes before the database is opened: bbolt trusts its pages, and
// what was flipped or cut off on the way must not get there.
func checkHash(ctx context.Context, path string) (size int64, sum string, err error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return 0, "", fmt.Errorf("snapshots: verify: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, "", fmt.Errorf("snapshots: verify: %w", err)
	}
	if !info.Mode().IsRegular() {
		return 0, "", bad(path, "it is not a regular file")
	}
	size = info.Size()
	if why := badSize(size); why != "" {
		return 0, "", bad(path, "%s", why)
	}
	h := sha256.New()
	if _, err := io.Copy(h, io.LimitReader(&ctxReader{ctx, f}, size-sha256.Size)); err != nil {
		return 0, "", fmt.Errorf("snapshots: verify: read %s: %w", path, err)
	}
	appended := make([]byte, sha256.Size)
	if _, err := io.ReadFull(f, appended); err != nil {
		return 0, "", fmt.Errorf("snapshots: verify: read %s: %w", path, err)
	}
	if got := h.Sum(nil); !bytes.Equal(got, appended) {
		return 0, "", bad(path, "its content has the SHA-256 %x, the end of the file says %x: it was changed or damaged after it was taken", got, appended)
	}
	return size, hex.EncodeToString(appended), nil
}

// ctxReader ends when its context does.
type ctxReader struct {
	ctx context.Context
	r   io.Reader
}

func (r *ctxReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, context.Cause(r.ctx)
	}
	return r.r.Read(p)
}
