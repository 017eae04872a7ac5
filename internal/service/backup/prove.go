package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// proofInterval is a week, less an hour because the times of snapshots vary.
const proofInterval = 7*24*time.Hour - time.Hour

func (w *Worker) scratchDir() string { return filepath.Join(w.Dir, "scratch") }

// prove starts etcd from the newest snapshot if that is due, and then checks every copy.
//
// A suspect backup is never proven. The copies are still checked each week, because the older ones are the last good ones.
func (w *Worker) prove(ctx context.Context, places []Place, began time.Time, force bool) error {
	s := &w.state
	isSuspect := w.isSuspect()
	due := !isSuspect && w.hasGoodCopy() && (force || w.isProofDue(began))
	since := s.Proven
	switch {
	case due, isSuspect && force:
		since = began
	case isSuspect:
		since = began.Add(-proofInterval)
	}
	var drillErr error
	if due {
		if err := w.drill(ctx); err != nil {
			due, drillErr = false, fmt.Errorf("the snapshot was not proven: %w", err)
		}
	}

	checkErr := w.checkCopies(ctx, places, since)
	if due && slices.ContainsFunc(s.Copies, func(r receipt) bool { return r.Name == w.bundleName() && r.Intact && !r.Read.Before(began) }) {
		s.Proven = began
		s.markProven(w.bundleName())
		w.Log.Info("backup proven", "name", w.bundleName())
	}
	return errors.Join(drillErr, checkErr)
}

// isProofDue is true once a week, and whenever the hosts or the bucket have no proven copy. While a holder is short of space, each
// backup is proven, so that the last proven one takes no extra room there.
func (w *Worker) isProofDue(now time.Time) bool {
	s, name := &w.state, w.bundleName()
	isHolderShort := slices.ContainsFunc(s.ShortOfSpace, func(host string) bool { return host != w.Host })
	if isHolderShort && len(s.placesOf(name, receipt.isProven)) == 0 {
		return true
	}
	return now.Sub(s.Proven) >= proofInterval || s.Proven.After(now) || s.lacksProven(name)
}

// checkCopies checks the copies that were last read before a time. One that it cannot reach is checked at the next attempt.
//
// A backup with a good copy has not failed, so the trouble of an older copy is then only logged. Otherwise a lost copy is
// reported until there is a newer snapshot.
func (w *Worker) checkCopies(ctx context.Context, places []Place, since time.Time) error {
	s, newest := &w.state, w.bundleName()
	expired, unreachable := s.expired(w.Keep, keepInBucket(places)), map[string]bool{}
	var errs []error
	for i := range slices.Backward(s.Copies) { // the newest comes first, because it decides what the others' troubles mean
		r := &s.Copies[i]
		p := find(places, r.Place)
		if p == nil || unreachable[r.Place] || slices.Contains(expired, *r) {
			continue
		}

		if r.Intact && r.Read.Before(since) {
			switch _, err := w.checkCopy(ctx, *p, r); {
			case err == nil && !r.Intact:
				w.Log.Warn("a copy is gone or damaged", "from", r.Place, "name", r.Name)
			case err != nil && r.Name != newest && s.standsIn(newest, *r):
				unreachable[r.Place] = true
				w.Log.Warn("old bundles not checked", "from", r.Place, "err", describe(err))
			case err != nil:
				unreachable[r.Place], errs = true, append(errs, fmt.Errorf("the copies at %s were not checked: %w", r.Place, err))
			}
		}
		if !r.Intact && !r.Read.Before(s.Snapshot.Time) && !s.standsIn(newest, *r) {
			errs = append(errs, fmt.Errorf("the copy %s at %s is gone or damaged", r.Name, r.Place))
		}
	}
	return errors.Join(errs...)
}

// checkOld checks the copies of a former voter once a week. Only damage to its last good backup is an error: the owner may
// have deleted them, and a standby may be away.
func (w *Worker) checkOld(ctx context.Context) error {
	due := func(r receipt) bool { return r.Intact && time.Since(r.Read).Abs() >= proofInterval }
	if !slices.ContainsFunc(w.state.Copies, due) {
		return nil
	}
	places, _ := w.Places() // the others wait for the next attempt
	last := w.state.newest(receipt.isGood)
	var errs []error
	for _, p := range places {
		for i := range w.state.Copies {
			r := &w.state.Copies[i]
			if r.Place != p.Name || !due(*r) {
				continue
			}
			found, err := w.checkCopy(ctx, p, r)
			if err != nil {
				w.Log.Warn("old bundles not checked", "from", p.Name, "err", describe(err))
				break
			}
			switch {
			case !found || r.Intact:
			case r.Name != last && w.state.standsIn(last, *r):
				w.Log.Warn("a copy is gone or damaged", "from", r.Place, "name", r.Name)
			default:
				errs = append(errs, fmt.Errorf("the old copy %s at %s is damaged", r.Name, r.Place))
			}
		}
	}
	return errors.Join(errs...)
}

// drill works beside the snapshots, because /tmp may be in memory.
func (w *Worker) drill(ctx context.Context) error {
	release, err := w.claimRoomForCopy(ctx)
	if err != nil {
		return err
	}
	defer release()
	if err := os.MkdirAll(w.scratchDir(), 0o700); err != nil {
		return err
	}
	defer os.RemoveAll(w.scratchDir())
	return w.Drill(ctx, w.scratchDir(), w.state.Snapshot.Path)
}

// checkCopy compares a copy with its receipt, and notes the result there. After an error nothing is known.
func (w *Worker) checkCopy(ctx context.Context, p Place, r *receipt) (found bool, err error) {
	hashCtx, cancel := context.WithTimeout(ctx, p.Timeout(transferTime(r.Size)))
	defer cancel()
	stored, err := p.Hash(hashCtx, r.Name)
	if err == nil && stored == "" {
		stored, err = w.readBack(ctx, p, *r)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	r.Read, r.Intact = time.Now(), err == nil && stored == r.SHA256
	return err == nil, nil
}

// readBack downloads a copy from a place that cannot hash it, and returns its SHA-256.
func (w *Worker) readBack(ctx context.Context, p Place, r receipt) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout(transferTime(r.Size)))
	defer cancel()
	body, _, err := p.Get(ctx, r.Name)
	if err != nil {
		return "", err
	}
	defer body.Close() // it was only read
	return hashAll(io.LimitReader(body, r.Size+1), newPace(ctx, w.Rate))
}

// hashAll returns the SHA-256 of all that r has, in hexadecimal.
func hashAll(r io.Reader, p pace) (string, error) {
	sum := sha256.New()
	if _, err := io.Copy(io.MultiWriter(sum, p), r); err != nil {
		return "", err
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}
