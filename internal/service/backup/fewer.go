package backup

import (
	"context"
	"errors"
	"os"

	"suffrage/internal/rules/retention"
)

// A disk that is short of space keeps fewer backups, so that new ones still fit. The least valuable go first, until the
// reserve is free again. If that is not enough, the newest backup uses the reserve. Nothing is deleted for a backup that
// would not fit even then. A good one stays, and is read to its end before anything is deleted.

// claimRoom claims space on this host's disk for a backup, and deletes snapshots other than inUse if it has to. Only then does
// it call appraise, which may take long. The caller holds the lock.
func (w *Worker) claimRoom(ctx context.Context, size int64, inUse string,
	appraise func() (retention.Backup, error)) (release func(), err error) {
	release, err = w.Disk.claim(size, usage.spare)
	short, isShort := errors.AsType[*shortage](err)
	if !isShort {
		return release, err
	}
	backup, err := appraise()
	if err != nil {
		return nil, err
	}

	lack := retention.Shortage{For: backup, Wanted: short.size - short.spare(), Needed: short.size - short.spareForNewest()}
	deleted, err := w.archive().MakeRoom(ctx, lack, inUse, w.Verify)
	for _, path := range deleted {
		w.Log.Warn("old snapshot deleted, because the disk is short of space", "path", path)
		w.state.noteShortage(w.Host)
	}
	if err != nil {
		w.Log.Warn("no further snapshot can be deleted", "err", err)
	}

	return w.Disk.claim(size, usage.spareForNewest)
}

// claimRoomForCopy claims space for a temporary file that is made from the newest snapshot.
func (w *Worker) claimRoomForCopy(ctx context.Context) (release func(), err error) {
	s := w.state.Snapshot
	return w.claimRoom(ctx, s.Size, s.Path, func() (retention.Backup, error) {
		return retention.Backup{Kind: w.state.kind(), Doubt: string(s.Doubt)}, nil
	})
}

// sendInPlaceOfOlder removes this host's least valuable copies from a crowded host, until that takes the bundle.
func (w *Worker) sendInPlaceOfOlder(ctx context.Context, p Place, file *os.File, sealed receipt) error {
	isOlder := func(r receipt) bool { return r.Place == p.Name && r.Name != sealed.Name }
	oneMore := retention.Limits{Keep: w.Keep, Shortage: &retention.Shortage{For: sealed.backup(), Needed: 1, IsCopy: true}}
	checked := "" // the good copy that stays
	for {
		spare, newestGood := w.state.decide(isOlder, oneMore)
		if len(spare) == 0 {
			return errCrowded
		}
		if newestGood != nil && newestGood.Name != checked {
			checked = newestGood.Name
			if _, err := w.checkCopy(ctx, p, newestGood); err != nil {
				return err
			}
			if !newestGood.Intact { // the owner hears of that, and it makes way at the next attempt
				return errCrowded
			}
		}

		if err := w.removeCopy(ctx, p, spare[0]); err != nil {
			return err
		}
		w.Log.Warn("old bundle removed, because its holder is short of space", "from", p.Name, "name", spare[0].Name)
		w.state.noteShortage(p.Name)
		if err := w.sendTo(ctx, p, file, sealed); !errors.Is(err, errCrowded) {
			return err
		}
	}
}
