package backup

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"suffrage/snapshots"
)

// A disk that is short of space keeps fewer backups, so that new ones still fit. The oldest go first, until the
// reserve is free again. If that is not enough, the newest backup uses the reserve. Nothing is deleted for a backup that
// would not fit even then. A newer one stays, and is read to its end before anything is deleted.

// claimRoom claims space on this host's disk, and deletes old snapshots if it has to. The caller holds the lock.
func (w *Worker) claimRoom(ctx context.Context, size int64) (release func(), err error) {
	release, err = w.Disk.claim(size, usage.spare)
	short, isShort := errors.AsType[*shortage](err)
	if !isShort {
		return release, err
	}

	wanted, needed := short.size-short.spare(), short.size-short.spareForNewest()
	for _, f := range w.chooseSnapshotsToDelete(ctx, wanted, needed) {
		if err := os.Remove(f.Path); err != nil {
			return nil, errors.Join(short, err)
		}
		w.Log.Warn("old snapshot deleted, because the disk is short of space", "path", f.Path)
		w.state.noteShortage(w.Host)
	}

	return w.Disk.claim(size, usage.spareForNewest)
}

// chooseSnapshotsToDelete returns the oldest snapshots that have the wanted bytes together, or else all that may go. It
// returns none if those have less than the needed bytes.
func (w *Worker) chooseSnapshotsToDelete(ctx context.Context, wanted, needed int64) []snapshots.File {
	files, listErr := snapshots.List(w.Dir)
	held, heldErr := w.Held(ctx)
	if err := errors.Join(listErr, heldErr); err != nil {
		w.Log.Warn("no old snapshot can be deleted", "err", err)
		return nil
	}
	if s := w.state.Snapshot; s != nil {
		held = append(held, s.Path)
	}
	for i := range files {
		if files[i].Time.After(time.Now()) { // a clock was ahead
			files[i].Time = time.Time{}
		}
	}
	files = snapshots.Keep(files, 0, nil) // all that Suffrage has saved, the newest first

	// Only those may go that are older than a good one. Verifying reads the whole file, so the sizes are checked first.
	for i, newer := range files {
		chosen, size := chooseOldest(files[i+1:], held, wanted)
		if len(chosen) == 0 || size < needed {
			return nil
		}
		if w.Verify(ctx, newer.Path) == nil {
			return chosen
		}
	}
	return nil
}

// chooseOldest returns files from the end of the list until they have the wanted bytes, and their size. It skips the held ones.
func chooseOldest(files []snapshots.File, held []string, wanted int64) (chosen []snapshots.File, size int64) {
	for _, f := range slices.Backward(files) {
		if size < wanted && !slices.Contains(held, f.Path) {
			chosen, size = append(chosen, f), size+f.Size
		}
	}
	return chosen, size
}

// sendInPlaceOfOlder removes this host's oldest copies from a crowded host, until that takes the bundle.
func (w *Worker) sendInPlaceOfOlder(ctx context.Context, p Place, file *os.File, sealed receipt) error {
	var older []receipt // the newest first
	hasGoodCopy := false
	for i, r := range slices.Backward(w.state.Copies) {
		switch {
		case r.Place != p.Name || r.Name == sealed.Name:
		case hasGoodCopy || !r.Intact:
			older = append(older, r)
		default:
			if _, err := w.readBack(ctx, p, &w.state.Copies[i]); err != nil {
				return err
			}
			hasGoodCopy = w.state.Copies[i].Intact
		}
	}
	for _, r := range slices.Backward(older) {
		if err := w.removeCopy(ctx, p, r); err != nil {
			return err
		}
		w.Log.Warn("old bundle removed, because its holder is short of space", "from", p.Name, "name", r.Name)
		w.state.noteShortage(p.Name)
		if err := w.sendTo(ctx, p, file, sealed); !errors.Is(err, errCrowded) {
			return err
		}
	}
	return errCrowded
}
