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

// prove starts etcd from the newest snapshot once a week, and checks every copy. A copy that it could not
// reach is checked at the next attempt. A lost copy is reported until there is a newer snapshot.
//
// A suspect backup is never proven. The copies are still checked each week, because the older ones are the last good ones.
func (w *Worker) prove(ctx context.Context, places []Place, began time.Time, force bool) error {
	s := &w.state
	isSuspect := w.isSuspect()
	due := !isSuspect && w.hasGoodCopy() && (force || began.Sub(s.Proven) >= proofInterval || s.Proven.After(began))
	since := s.Proven
	switch {
	case due, isSuspect && force:
		since = began
	case isSuspect:
		since = began.Add(-proofInterval)
	}
	var errs []error
	if due {
		if err := w.drill(ctx); err != nil {
			due, errs = false, append(errs, fmt.Errorf("the snapshot was not proven: %w", err))
		}
	}
	expired, unreachable := s.expired(w.Keep, keepInBucket(places)), map[string]bool{}
	for i := range s.Copies {
		r := &s.Copies[i]
		p := find(places, r.Place)
		if p == nil || unreachable[r.Place] || slices.Contains(expired, *r) {
			continue
		}
		if r.Intact && r.Read.Before(since) {
			if _, err := w.checkCopy(ctx, *p, r); err != nil {
				unreachable[r.Place], errs = true, append(errs, fmt.Errorf("the copies at %s were not checked: %w", r.Place, err))
			}
		}
		if !r.Intact && !r.Read.Before(s.Snapshot.Time) {
			errs = append(errs, fmt.Errorf("the copy %s at %s is gone or damaged", r.Name, r.Place))
		}
	}
	if due && slices.ContainsFunc(s.Copies, func(r receipt) bool { return r.Name == w.bundleName() && r.Intact && !r.Read.Before(began) }) {
		s.Proven = began
		w.Log.Info("backup proven", "name", w.bundleName())
	}
	return errors.Join(errs...)
}

// checkOld checks the copies of a former voter once a week. Only damage is an error: the owner may
// have deleted them, and a standby may be away.
func (w *Worker) checkOld(ctx context.Context) error {
	due := func(r receipt) bool { return r.Intact && time.Since(r.Read).Abs() >= proofInterval }
	if !slices.ContainsFunc(w.state.Copies, due) {
		return nil
	}
	places, _ := w.Places() // the others wait for the next attempt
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
			if found && !r.Intact {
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
