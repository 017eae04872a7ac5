package snapshots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.uber.org/zap"

	"suffrage/internal/base/durable"
)

// DefaultBump is how far a restore raises the revision: what etcd's documentation
// advises for Kubernetes, above what any cluster wrote since its last snapshot
// (100 writes a second for 115 days).
const DefaultBump = 1_000_000_000

// maxBump leaves room for all that is written later.
const maxBump = 1 << 60

// ErrNoChecksum means that a backup has no checksum, and that nobody has confirmed it.
var ErrNoChecksum = errors.New("snapshots: the backup has no checksum")

// RestoreOptions say which member a snapshot becomes.
type RestoreOptions struct {
	// Dir is the new data directory. Whatever exists there is refused.
	Dir string
	// Name is the member's, which is its host's.
	Name string
	// Cluster are the names and peer URLs of all members of the new cluster,
	// Name among them. Each of them is restored from the same file with the same
	// Cluster, Token and Bump; usually there is one, and the others join it.
	Cluster map[string]string
	// Token is mixed into the IDs of members and cluster. Empty: made from the
	// snapshot's hash, so that members restored from one file agree, and differ
	// from the cluster that the snapshot was taken of: with equal IDs, old
	// members that still run would be taken for new ones.
	Token string
	// Bump is added to the revision, 1 to 2^60, DefaultBump where it is 0.
	// Without it clients that kept a cache see revisions again that they know
	// with another content, and go wrong without noticing.
	Bump int64
	// Confirm is asked before a backup without a checksum is restored. If it is nil, such a backup is refused.
	Confirm func(Facts) error
	// Verified are the facts that PlanRestore or Verify has returned for the backup, if any. They only save time: a
	// snapshot that still has their SHA-256 is not verified twice.
	Verified Facts
	// IsOwnCopy is true if this process has made the file, and nobody else can change it. Then it is hashed only once.
	IsOwnCopy bool
}

// Restored is what was made.
type Restored struct {
	Dir string `json:"dir"`
	// Member is the name; Cluster are names and peer URLs.
	Member  string            `json:"member"`
	Cluster map[string]string `json:"cluster"`
	Token   string            `json:"token"`
	// From is what was in the snapshot.
	From Facts `json:"from"`
	// Revision is From.Revision and the bump; all before it counts as compacted.
	Revision int64 `json:"revision"`
}

// Restore verifies a backup and makes a new data directory of it, with the
// revision raised and without alarms. The directory gets its name when it is complete: an
// interrupted restore leaves DIR.partial, which the next one refuses to touch.
// It cannot be cancelled between verifying and the end.
func Restore(ctx context.Context, path string, o RestoreOptions) (Restored, error) {
	o.Bump = cmp.Or(o.Bump, DefaultBump)
	if err := o.check(); err != nil {
		return Restored{}, fmt.Errorf("snapshots: restore: %w", err)
	}
	return withSnapshot(ctx, path, filepath.Dir(o.Dir), o.verifyUnlessKnown, func(snapshot string, facts Facts) (Restored, error) {
		return o.confirmAndRestore(ctx, path, snapshot, facts)
	})
}

// PlanRestore checks the options and verifies the backup as Restore does, and makes nothing.
func PlanRestore(ctx context.Context, path string, o RestoreOptions) (Facts, error) {
	o.Bump = cmp.Or(o.Bump, DefaultBump)
	if err := o.check(); err != nil {
		return Facts{}, fmt.Errorf("snapshots: restore: %w", err)
	}
	return withSnapshot(ctx, path, filepath.Dir(o.Dir), verify, func(_ string, facts Facts) (Facts, error) { return facts, nil })
}

// verifyUnlessKnown trusts the hash at the end of a verified snapshot. That is sound only in a restore: etcdutl compares
// it with the hash of its own copy before it opens that, unless the file cannot have changed.
func (o RestoreOptions) verifyUnlessKnown(ctx context.Context, snapshot string) (Facts, error) {
	if o.Verified.describes(claimedHash(snapshot)) {
		return o.Verified, nil
	}
	return verify(ctx, snapshot)
}

func (o RestoreOptions) confirmAndRestore(ctx context.Context, path, snapshot string, facts Facts) (Restored, error) {
	switch {
	case !facts.NoChecksum:
		o.Token = cmp.Or(o.Token, "suffrage-"+facts.SHA256[:16])
	case o.Confirm == nil:
		return Restored{}, fmt.Errorf("%w: %s", ErrNoChecksum, path)
	default:
		if err := o.Confirm(facts); err != nil {
			return Restored{}, err
		}
		o.Token = cmp.Or(o.Token, fmt.Sprintf("suffrage-%d-%08x", facts.Revision, facts.HashKV))
	}
	out := Restored{Dir: o.Dir, Member: o.Name, Cluster: o.Cluster, Token: o.Token, From: facts, Revision: facts.Revision + o.Bump}
	switch err := o.restore(ctx, snapshot, out); {
	case errors.Is(err, ErrBad):
		return Restored{}, err // withSnapshot names the backup in it
	case err != nil:
		return Restored{}, fmt.Errorf("snapshots: restore %s to %s: %w", path, o.Dir, err)
	}
	return out, nil
}

func (o RestoreOptions) check() error {
	switch {
	case !filepath.IsAbs(o.Dir):
		return fmt.Errorf("directory %q: an absolute path is needed", o.Dir)
	case o.Name == "" || o.Cluster[o.Name] == "":
		return fmt.Errorf("member %q has no peer URL among %v", o.Name, slices.Sorted(maps.Keys(o.Cluster)))
	case o.Bump < 1 || o.Bump > maxBump:
		return fmt.Errorf("bump %d: 1 to %d", o.Bump, int64(maxBump))
	}
	for name, url := range o.Cluster {
		if strings.ContainsAny(name+url, ",= \t\n") {
			return fmt.Errorf("member %q with peer URL %q: neither may hold a comma, = or space", name, url)
		}
	}
	for _, d := range []string{o.Dir, o.Dir + partial} {
		_, err := os.Lstat(d)
		if err == nil && d == o.Dir {
			return fmt.Errorf("%w: %s: a restore makes a new directory; move this one aside and keep it: mv %s %s.before-restore", fs.ErrExist, d, d, d)
		}
		if err == nil {
			return fmt.Errorf("%w: %s is left of a restore that was interrupted, or one is running; if none runs: rm -r %s", fs.ErrExist, d, d)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (o RestoreOptions) restore(ctx context.Context, path string, out Restored) error {
	parent, temp := filepath.Dir(o.Dir), o.Dir+partial
	if err := makeDir(parent); err != nil {
		return err
	}
	if err := needFree(parent, out.From.Size, "the restored datastore"); err != nil {
		return err
	}
	// Made here and not by etcdutl: two restores at once must not share it.
	if err := os.Mkdir(temp, 0o700); err != nil {
		return err
	}
	o.Bump += out.From.Revision - out.From.newest
	db := filepath.Join(temp, "member", "snap", "db")
	err := o.buildFromVerified(ctx, path, temp, out.From)
	if err == nil && out.From.Alarm != pb.AlarmType_NONE {
		err = unblock(db, true)
	}
	if err == nil {
		err = checkRestored(db, out.Revision)
	}
	if err == nil {
		err = durable.SyncTree(temp) // etcd synced the files, and not all of their names
	}
	if err == nil {
		err = place(temp, o.Dir)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(temp))
	}
	return nil
}

// buildFromVerified is build, and fails if the file is not the snapshot that has these facts.
func (o RestoreOptions) buildFromVerified(ctx context.Context, path, dir string, facts Facts) error {
	if err := o.build(path, dir, zap.NewNop()); err != nil {
		if _, _, damage := checkHash(ctx, path); errors.Is(damage, ErrBad) { // etcdutl's error does not blame the file
			return damage
		}
		return err
	}
	if !facts.NoChecksum && claimedHash(path) != facts.SHA256 { // without a checksum, path is our own copy
		return errors.New("the file was replaced during the restore: run the command again")
	}
	return nil
}

// build is etcdutl's restore. It ends by panicking in several places.
func (o RestoreOptions) build(path, dir string, log *zap.Logger) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("etcdutl: %v", r)
		}
	}()
	var members []string
	for _, name := range slices.Sorted(maps.Keys(o.Cluster)) {
		members = append(members, name+"="+o.Cluster[name])
	}
	return snapshot.NewV3(log).Restore(snapshot.RestoreConfig{
		SnapshotPath:        path,
		Name:                o.Name,
		OutputDataDir:       dir,
		PeerURLs:            []string{o.Cluster[o.Name]},
		InitialCluster:      strings.Join(members, ","),
		InitialClusterToken: o.Token,
		RevisionBump:        uint64(o.Bump),
		MarkCompacted:       o.Bump > 0,
		SkipHashCheck:       o.IsOwnCopy,
	})
}

// checkRestored looks at what was made, since etcdutl does not: whether its bump
// had any effect cannot be told from its result. bbolt has checked the pages each time that etcdutl opened the file.
func checkRestored(db string, want int64) error {
	var c Content
	err := view(db, func(tx *bolt.Tx) (err error) {
		c, err = readRevisions(tx, 0)
		return err
	})
	if err != nil {
		return fmt.Errorf("read the new database: %w", err)
	}
	if c.Revision != want || c.CompactRevision != want {
		return fmt.Errorf("the new database has revision %d, compacted up to %d; both should be %d", c.Revision, c.CompactRevision, want)
	}
	return nil
}

// Room refuses where a new datastore of a database of this size has no room on
// the filesystem of a directory, which need not exist yet.
func Room(dir string, size int64) error {
	for {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return needFree(dir, size, "the new datastore")
		}
		dir = filepath.Dir(dir)
	}
}
