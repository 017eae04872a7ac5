package backup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"suffrage/internal/base/rtt"
	"suffrage/snapshots"
)

// LacksSnapshot reports whether this host could send a backup, but has no snapshot for it: its key or its vote is new,
// K3s's token or CAs were rotated, or the token that it lacked is there.
// It says so only from the second call on, because an owner who has just made a key often saves a bundle by hand.
// A failed save ends it too, because that has its own retries.
func (w *Worker) LacksSnapshot(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, holderInterval) // a slow transfer must not hold up the schedule
	defer cancel()
	if !w.lock(ctx) {
		return false
	}
	defer w.unlock()
	lacked := w.lacked
	w.lacked = w.state.NotSaved == "" && w.hasKey() && (w.state.Snapshot == nil || w.state.predates(w.readSecrets(ctx)))
	if w.lacked {
		places, _ := w.Places() // the attempt reports the error
		w.lacked = len(places) > 0
	}
	return lacked && w.lacked
}

func (w *Worker) readSecrets(ctx context.Context) string {
	if w.Secrets == nil {
		return ""
	}
	return w.Secrets(ctx)
}

// replaceLostCopy has Run send the last snapshot again if its holder has lost it. It saves no new one while that
// exists, because each new one loads the disk, and pushes an older extra backup out. The caller holds the lock.
func (w *Worker) replaceLostCopy(ctx context.Context) {
	s := &w.state
	if len(s.Copies) == 0 || !w.hasKey() {
		return
	}
	places, err := w.Places()
	if len(places) == 0 { // it has to wait until a host joins
		return
	}
	newest := s.newest(receipt.isIntact)
	copies, receipts := len(s.placesOf(newest, receipt.isIntact)), len(s.Copies)
	w.forgetLostCopies(ctx, places, err == nil)
	if len(s.placesOf(newest, receipt.isIntact)) < copies && s.Snapshot != nil {
		w.Log.Warn("a copy of the newest bundle is gone; sending another", "name", newest)
		if _, err := os.Stat(s.Snapshot.Path); errors.Is(err, fs.ErrNotExist) {
			s.Snapshot, s.Failed = nil, "the copy of its newest bundle is gone, and so is that snapshot" // see LacksSnapshot
		}
		w.retryIn(0)
	}
	if len(s.Copies) < receipts {
		w.commit()
	}
}

// forgetLostCopies drops the receipts of hosts that have left the fleet, and of a former bucket. It also asks the
// holders, because a reinstalled host can have its old name. The copies on a silent host still count.
func (w *Worker) forgetLostCopies(ctx context.Context, places []Place, bucketKnown bool) {
	s := &w.state
	s.Copies = slices.DeleteFunc(s.Copies, func(r receipt) bool { return find(places, r.Place) == nil && (bucketKnown || !r.inBucket()) })
	lastAt := map[string]string{} // the newest bundle on each host
	for _, r := range s.Copies {
		if r.Intact && !r.inBucket() {
			lastAt[r.Place] = r.Name
		}
	}
	for host, last := range lastAt {
		ctx, cancel := rtt.WithTimeout(ctx, reachTime, rtt.Connect+rtt.Request)
		files, err := find(places, host).List(ctx)
		cancel()
		lacks := func(name string) bool {
			return !slices.ContainsFunc(files, func(f snapshots.File) bool { return f.Path == name })
		}
		if err == nil && lacks(last) { // the proof reports the loss of an older copy alone
			s.Copies = slices.DeleteFunc(s.Copies, func(r receipt) bool { return r.Place == host && lacks(r.Name) })
		}
	}
}
