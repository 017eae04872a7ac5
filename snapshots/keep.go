package snapshots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"

	"suffrage/internal/base/durable"
	"suffrage/internal/rules/retention"
)

// recordSuffix is of the file that membership/host puts beside a snapshot that was saved
// for an operation.
const recordSuffix = ".operation"

// Archive is a host's own directory of snapshots. It notes why each one was saved, and deletes what package retention says.
type Archive struct {
	Dir string
	// Keep is Config.Keep. With 0 no scheduled or extra snapshot is deleted for their number.
	Keep int
	// Held returns the paths of the snapshots that an open operation needs. If it is nil or fails, those of all operations stay.
	Held func(context.Context) ([]string, error)
	// Log may be nil.
	Log *slog.Logger
}

// Save saves a snapshot, and then deletes those that retention chooses. A save for the owner deletes nothing.
func (a Archive) Save(ctx context.Context, src Source, kind retention.Kind, tell func(Progress)) (Saved, error) {
	s, err := saver{stall: stall, tell: tell, kind: kind}.save(ctx, src, a.Dir)
	if err != nil {
		return s, err
	}
	a.log().Info("snapshot saved", "voter", s.Host, "member", s.Member, "rev", s.Revision, "path", s.Path, "bytes", s.Size, "ms", s.Took,
		"kind", kind)
	if s.Doubt != "" {
		a.log().Warn("the snapshot is suspect", "path", s.Path, "why", s.Doubt.Reason())
	}
	if kind == retention.Owner {
		return s, nil
	}
	if err := a.prune(ctx); err != nil { // the next save tries again
		a.log().Warn("snapshots not pruned", "err", err)
	}
	return s, nil
}

// prune deletes the snapshots beyond the counts. It needs no lock: a snapshot that is saved meanwhile only makes more of them
// dispensable.
func (a Archive) prune(ctx context.Context) error {
	files, backups, err := a.takeInventory(ctx)
	if err != nil {
		return err
	}
	for _, i := range retention.Decide(backups, a.limits(nil)).Delete {
		if err := removeSnapshot(files[i].Path); err != nil {
			return err
		}
		a.log().Info("snapshot pruned", "path", files[i].Path)
	}
	return nil
}

// MakeRoom deletes the least valuable snapshots, and returns their paths. It first has verify read the newest good one, which stays.
// The snapshot at inUse stays too.
func (a Archive) MakeRoom(ctx context.Context, short retention.Shortage, inUse string,
	verify func(ctx context.Context, path string) error) (deleted []string, err error) {
	files, backups, err := a.takeInventory(ctx)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(files, func(f File) bool { return f.Path == inUse }); i >= 0 {
		backups[i].Held = true
	}

	// Verifying reads the whole file, so it comes after the decision.
	d := retention.Decide(backups, a.limits(&short))
	for len(d.Delete) > 0 && d.NewestGood >= 0 && verify(ctx, files[d.NewestGood].Path) != nil {
		backups[d.NewestGood].Kind = "" // a person should see a bad one
		d = retention.Decide(backups, a.limits(&short))
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	for _, i := range d.Delete {
		if err := removeSnapshot(files[i].Path); err != nil {
			return deleted, err
		}
		deleted = append(deleted, files[i].Path)
	}
	return deleted, nil
}

// Count returns the lowest Keep that would delete none of the present snapshots.
func (a Archive) Count() (int, error) {
	files, err := list(a.Dir)
	_, backups := inventory(files, nil)
	good := map[retention.Kind]int{}
	for _, b := range backups {
		if b.Doubt == "" {
			good[b.Kind]++
		}
	}
	return max(good[retention.Scheduled], good[retention.Extra]), err
}

func (a Archive) limits(short *retention.Shortage) retention.Limits {
	return retention.Limits{Keep: cmp.Or(a.Keep, maxFiles), Shortage: short}
}

func (a Archive) log() *slog.Logger { return cmp.Or(a.Log, slog.New(slog.DiscardHandler)) }

// takeInventory lists the snapshots, and describes each for package retention.
func (a Archive) takeInventory(ctx context.Context) ([]File, []retention.Backup, error) {
	files, err := list(a.Dir)
	if err != nil {
		return nil, nil, err
	}
	files, backups := inventory(files, a.findHeld(ctx, files))
	return files, backups, nil
}

// findHeld returns the paths of the snapshots that an operation may need.
func (a Archive) findHeld(ctx context.Context, files []File) (held []string) {
	if a.Held != nil {
		open, err := a.Held(ctx)
		if err == nil {
			return open
		}
		a.log().Warn("snapshots of operations not pruned: which are open is not known", "err", err)
	}
	// The others can go: this may last for weeks, on all voters, until their disks are full.
	for _, f := range files {
		if _, err := os.Lstat(f.Path + recordSuffix); !errors.Is(err, fs.ErrNotExist) {
			held = append(held, f.Path)
		}
	}
	return held
}

// inventory returns the snapshots that this package has named and that are not bad, in the order of saving. The time in a name
// may be wrong, so the stamps give the order. Files without one come first by their revisions.
func inventory(listed []File, held []string) (files []File, backups []retention.Backup) {
	files = slices.DeleteFunc(slices.Clone(listed), func(f File) bool { return f.State != StateSaved })
	slices.SortFunc(files, compareSaving)
	for _, f := range files {
		r := f.record
		backups = append(backups, retention.Backup{
			Kind: r.Kind, Doubt: string(r.Doubt), Held: slices.Contains(held, f.Path), Elapsed: r.Elapsed, Size: f.Size,
		})
	}
	return files, backups
}

func compareSaving(a, b File) int {
	return cmp.Or(cmp.Compare(a.record.Elapsed, b.record.Elapsed), cmp.Compare(a.Revision, b.Revision), a.Time.Compare(b.Time))
}

// removeSnapshot removes the record and the marker last, because a snapshot without them counts as the owner's, and as good.
func removeSnapshot(path string) error {
	err := durable.Remove(path)
	for _, companion := range []string{markerOf(path), path + saveSuffix} {
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			err = os.Remove(companion)
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("snapshots: prune: %w", err)
	}
	return nil
}
