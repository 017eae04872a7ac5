package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"suffrage/snapshots"
)

// transferTime bounds one transfer. It allows for a link of 64 KiB/s.
func transferTime(size int64) time.Duration {
	return 2*time.Minute + time.Duration(size>>16)*time.Second
}

func (w *Worker) bundleName() string {
	s := w.state.Snapshot
	return snapshots.Name{Time: s.Time, Host: w.Host, Revision: s.Revision}.Bundle()
}

func (w *Worker) hasGoodCopy() bool { return len(w.state.placesOf(w.bundleName(), receipt.isGood)) > 0 }

// send gives the newest snapshot the copies that it lacks: one on a host, and one in the bucket.
func (w *Worker) send(ctx context.Context, places []Place) error {
	if len(places) == 0 {
		return errors.New("there is nowhere to send it: add a host, or set snapshots.s3")
	}
	have := w.state.placesOf(w.bundleName(), receipt.isIntact)
	hadGoodCopy := w.hasGoodCopy()
	var file *os.File
	var sealed receipt
	var failed []error
	for _, bucket := range []bool{false, true} {
		if slices.ContainsFunc(have, func(name string) bool { return IsURL(name) == bucket }) {
			continue
		}
		if !slices.ContainsFunc(places, func(p Place) bool { return IsURL(p.Name) == bucket }) || ctx.Err() != nil {
			continue
		}
		if file == nil {
			var err error
			if file, sealed, err = w.seal(ctx); err != nil {
				return fmt.Errorf("no bundle was made: %w", err)
			}
			defer file.Close() //nolint:errcheck // a temporary file, which has been read by then
		}
		failed = append(failed, w.sendToOne(ctx, w.candidates(ctx, places, bucket), file, sealed))
	}
	if !hadGoodCopy && w.hasGoodCopy() {
		w.Sent(ctx, *w.state.Snapshot)
	}
	return errors.Join(append(failed, ctx.Err())...)
}

// sendToOne sends the bundle to the first place that takes it. Older copies make way only if no place has room.
func (w *Worker) sendToOne(ctx context.Context, places iter.Seq[Place], file *os.File, sealed receipt) error {
	var errs []error
	noteFailure := func(p Place, err error) {
		w.Log.Warn("bundle not sent", "to", p.Name, "err", describe(err))
		errs = append(errs, fmt.Errorf("not sent to %s: %w", p.Name, err))
	}
	var crowded []Place
	for p := range places {
		switch err := w.sendTo(ctx, p, file, sealed); {
		case err == nil || ctx.Err() != nil:
			return err
		case errors.Is(err, errCrowded):
			crowded = append(crowded, p)
		default:
			noteFailure(p, err)
		}
	}
	for _, p := range crowded {
		err := w.sendInPlaceOfOlder(ctx, p, file, sealed)
		if err == nil {
			return nil
		}
		noteFailure(p, err)
	}
	return errors.Join(errs...)
}

// candidates yields the buckets, or the hosts: first those that stay on, and former voters last. It asks about a host
// only when the earlier ones have failed, because a silent one costs a timeout.
func (w *Worker) candidates(ctx context.Context, places []Place, bucket bool) iter.Seq[Place] {
	return func(yield func(Place) bool) {
		var former []string
		if !bucket {
			former = w.FormerVoters(ctx)
		}
		var later, last []Place
		for _, p := range places {
			switch {
			case IsURL(p.Name) != bucket:
			case slices.Contains(former, p.Name):
				last = append(last, p)
			case !bucket && !w.StaysOn(ctx, p.Name):
				later = append(later, p)
			case !yield(p):
				return
			}
		}
		slices.Values(append(later, last...))(yield)
	}
}

// seal writes the bundle to a file without a name, so a crash leaves nothing.
func (w *Worker) seal(ctx context.Context) (*os.File, receipt, error) {
	release, err := w.claimRoomForCopy(ctx)
	if err != nil {
		return nil, receipt{}, err
	}
	defer release()
	f, err := os.CreateTemp(w.Dir, "bundle-*.partial")
	if err != nil {
		return nil, receipt{}, err
	}
	saved, sum := *w.state.Snapshot, sha256.New()
	var doubt snapshots.Doubt
	if err = os.Remove(f.Name()); err == nil {
		doubt, err = w.Seal(ctx, saved, io.MultiWriter(newGentleWriter(f), sum))
	}
	size, seekErr := f.Seek(0, io.SeekCurrent)
	if err := errors.Join(err, seekErr); err != nil {
		f.Close()
		return nil, receipt{}, err
	}
	if doubt == snapshots.NoToken && w.readSecrets(ctx) == "" {
		w.state.Secrets = "" // then LacksSnapshot also notices when the same token returns
	}
	return f, receipt{
		Name: w.bundleName(), Size: size, SHA256: hex.EncodeToString(sum.Sum(nil)),
		Kind: w.state.kind(), Doubt: cmp.Or(saved.Doubt, doubt),
	}, nil
}

func (w *Worker) sendTo(ctx context.Context, p Place, file *os.File, sealed receipt) error {
	sealed.Place = p.Name
	hasOtherDoubt := func(r receipt) bool { return r.Place == p.Name && r.Name == sealed.Name && r.Doubt != sealed.Doubt }
	if i := slices.IndexFunc(w.state.Copies, hasOtherDoubt); i >= 0 { // its note must not stay beside the new copy
		if err := w.removeCopy(ctx, p, w.state.Copies[i]); err != nil {
			return fmt.Errorf("remove an earlier attempt: %w", err)
		}
	}
	r := w.state.add(sealed)
	if err := w.state.save(w.Dir); err != nil {
		return fmt.Errorf("write its receipt: %w", err)
	}
	putCtx, cancel := context.WithTimeout(ctx, p.Timeout(transferTime(r.Size)))
	defer cancel()
	stored, err := p.Put(putCtx, r.parcel(), pacedFile{file, newPace(putCtx, w.Rate)})
	if err != nil {
		return err
	}
	if stored == "" {
		if stored, err = w.readBack(ctx, p, *r); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("read it back: %w", err)
		}
	}
	if stored != r.SHA256 {
		return errors.New("what it has stored differs from what was sent")
	}
	r.Read, r.Intact = time.Now(), true
	w.Log.Info("bundle sent and checked", "to", p.Name, "name", r.Name, "bytes", r.Size)
	return nil
}

// prune removes expired copies. What it cannot remove now it tries again next time.
func (w *Worker) prune(ctx context.Context, places []Place) {
	failed := map[string]bool{}
	for _, r := range w.state.expired(w.Keep, keepInBucket(places)) {
		p := find(places, r.Place)
		if p == nil || failed[r.Place] {
			continue
		}
		if err := w.removeCopy(ctx, *p, r); err != nil {
			failed[r.Place] = true
			w.Log.Warn("old bundle not removed", "from", r.Place, "name", r.Name, "err", describe(err))
		}
	}
}

// removeCopy removes a copy, and then its receipt.
func (w *Worker) removeCopy(ctx context.Context, p Place, r receipt) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout(transferTime(0)))
	defer cancel()
	if err := p.Remove(ctx, r.parcel()); err != nil {
		return err
	}
	w.state.Copies = slices.DeleteFunc(w.state.Copies, func(other receipt) bool { return other == r })
	return nil
}

func find(places []Place, name string) *Place {
	if i := slices.IndexFunc(places, func(p Place) bool { return p.Name == name }); i >= 0 {
		return &places[i]
	}
	return nil
}

// pace waits until n more bytes may pass.
type pace func(n int) error

// newPace limits a transfer to so many bytes per second. 0 is no limit.
func newPace(ctx context.Context, perSecond int) pace {
	const burst = 256 << 10
	limiter := rate.NewLimiter(rate.Inf, burst)
	if perSecond > 0 {
		limiter.SetLimit(rate.Limit(perSecond))
	}
	return func(n int) (err error) {
		for ; n > 0 && err == nil; n -= burst {
			err = limiter.WaitN(ctx, min(n, burst))
		}
		return err
	}
}

func (p pace) Write(b []byte) (int, error) { return len(b), p(len(b)) }

type pacedFile struct {
	file io.ReaderAt
	pace pace
}

func (f pacedFile) ReadAt(b []byte, at int64) (int, error) {
	if err := f.pace(len(b)); err != nil {
		return 0, err
	}
	return f.file.ReadAt(b, at)
}

// gentleWriter leaves room for etcd's log, and syncs often: one large flush would stall etcd's own.
type gentleWriter struct {
	file     *os.File
	sparing  io.Writer
	unsynced int
}

func newGentleWriter(f *os.File) io.Writer {
	return &gentleWriter{file: f, sparing: snapshots.Sparing(f)}
}

func (g *gentleWriter) Write(b []byte) (int, error) {
	n, err := g.sparing.Write(b)
	if g.unsynced += n; err == nil && g.unsynced >= 8<<20 {
		g.unsynced, err = 0, g.file.Sync()
	}
	return n, err
}
