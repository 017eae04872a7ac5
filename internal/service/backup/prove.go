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

// prove starts etcd from the newest snapshot once a week, and reads every copy back. A copy that it could not
// reach is read at the next attempt. A lost copy is reported until there is a newer snapshot.
func (w *Worker) prove(ctx context.Context, places []Place, began time.Time, force bool) error {
	s := &w.state
	due := len(s.placesOf(w.bundleName())) > 0 && (force || began.Sub(s.Proven) >= proofInterval || s.Proven.After(began))
	since := s.Proven
	var errs []error
	if due {
		since = began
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
			if _, err := w.readBack(ctx, *p, r); err != nil {
				unreachable[r.Place], errs = true, append(errs, fmt.Errorf("the copies at %s were not read back: %w", r.Place, err))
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

// readOld reads back the copies of a former voter once a week. Only damage is an error: the owner may
// have deleted them, and a standby may be away.
func (w *Worker) readOld(ctx context.Context) error {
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
			found, err := w.readBack(ctx, p, r)
			if err != nil {
				w.Log.Warn("old bundles not read back", "from", p.Name, "err", describe(err))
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
	release, err := w.claimRoom(ctx, w.state.Snapshot.Size)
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

// readBack compares a copy with its receipt, and notes the result there. After an error nothing is known.
func (w *Worker) readBack(ctx context.Context, p Place, r *receipt) (found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout(transferTime(r.Size)))
	defer cancel()
	sum := sha256.New()
	body, _, err := p.Get(ctx, r.Name)
	if err == nil {
		defer body.Close()
		_, err = io.Copy(io.MultiWriter(sum, w.newPace(ctx)), io.LimitReader(body, r.Size+1))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	r.Read, r.Intact = time.Now(), hex.EncodeToString(sum.Sum(nil)) == r.SHA256
	return err == nil, nil
}
