package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/retention"
	"suffrage/snapshots"
)

const (
	// startDelay is the wait after a start of the agent.
	startDelay = 5 * time.Minute
	// firstRetry is the wait after a failure, which may be only a restart. Each further failure multiplies it by 4.
	firstRetry, longestRetry = 20 * time.Second, 6 * time.Hour
	// keyInterval is the time between two looks for a key.
	keyInterval = 10 * time.Second
	// holderInterval is the time between two checks that the other hosts still have their copies.
	holderInterval = time.Minute
	// reuseFor is how long Now repeats a failed backup with the same snapshot. A new one for each attempt
	// would push the older extra ones out.
	reuseFor = time.Hour
	// maxFailure keeps the text within what a report may have.
	maxFailure = 700
)

// Place is a destination. Its name is a host, or the URL of a bucket.
type Place struct {
	Name string
	snapshots.Destination
}

// Options connect a Worker to its host.
type Options struct {
	Host string
	// Dir has the snapshots.
	Dir  string
	Keep int
	// Disk has Dir. The Store shares it.
	Disk *Disk
	// Rate limits each transfer, in bytes per second. 0 is no limit.
	Rate int
	// Save takes a verified snapshot into the archive. It first calls claim once with the database's size, and fails if that does.
	// snapshots.ErrNoVote means that none is due from this host.
	Save func(ctx context.Context, to snapshots.Archive, kind retention.Kind, claim func(size int64) error) (snapshots.Saved, error)
	// PredictDoubt is that of the archive, for the voter that Save would take.
	PredictDoubt func(context.Context, snapshots.Archive) (string, error)
	// HashKeys returns the etcd.KeysHash of this host's own voter.
	HashKeys func(ctx context.Context, revision int64) (string, error)
	// Held returns the paths of the snapshots that an operation may need.
	Held func(context.Context) ([]string, error)
	// Verify reads a snapshot to its end, and fails if it is damaged.
	Verify func(ctx context.Context, path string) error
	// Keys reports whether the owner has given this host a public key, and a digest of all. Without one nothing is sent.
	Keys func() (digest string, hasKey bool)
	// Secrets returns a digest that changes when K3s's token or CAs are rotated. It returns "" if it cannot tell, or if
	// this host lacks the new token. It may be nil.
	Secrets func(context.Context) string
	// Seal writes the encrypted bundle, and returns why it is suspect: the snapshot's own doubt, or a missing token.
	Seal func(context.Context, snapshots.Saved, io.Writer) (snapshots.Doubt, error)
	// TokenAdvice tells the owner what to do about a missing token.
	TokenAdvice string
	// Places returns the other hosts in the order to try them, and the bucket. With an error it returns
	// only the hosts.
	Places func() ([]Place, error)
	// StaysOn reports whether a host is likely to be there when its copy is needed. Other hosts are tried last.
	StaysOn func(ctx context.Context, host string) bool
	// FormerVoters returns the hosts that have just lost their votes. They are tried after all others.
	FormerVoters func(context.Context) []string
	// Sent hears of a bundle that has got a copy, unless it is suspect.
	Sent func(context.Context, snapshots.Saved)
	// Drill starts etcd from a snapshot, with its datastore in dir.
	Drill func(ctx context.Context, dir, path string) error
	Log   *slog.Logger
}

// Worker backs up one host's snapshots.
type Worker struct {
	Options
	next  *time.Timer            // the next attempt
	keys  atomic.Pointer[string] // their digest, or nil without a key
	facts atomic.Pointer[fitness.BackupFacts]
	room  atomic.Pointer[int64] // what snapshots may still take, or nil if that is unknown
	// hashing is apart from busy, because two hosts that save at the same time ask each other.
	hashing *semaphore.Weighted

	busy   chan struct{} // a lock, held for a whole save or attempt
	state  state
	wait   time.Duration // after the next failure
	lacked bool          // LacksSnapshot has found nothing to send
}

// NewWorker loads the receipts, and removes what an interrupted proof left.
func NewWorker(o Options) *Worker {
	w := &Worker{Options: o, next: time.NewTimer(startDelay), busy: make(chan struct{}, 1), wait: firstRetry}
	w.hashing = semaphore.NewWeighted(1)
	var err error
	if w.state, err = loadState(o.Dir); err != nil {
		o.Log.Warn("backup receipts unreadable: earlier copies stay until you delete them", "file", stateFile(o.Dir), "err", err)
	}
	_ = os.RemoveAll(w.scratchDir()) // the next proof tries again
	w.hasKey()
	w.publish()
	return w
}

// lock waits for a running attempt. It reports false if the context ends first.
func (w *Worker) lock(ctx context.Context) bool {
	select {
	case w.busy <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (w *Worker) unlock() { <-w.busy }

// hasKey reads the keys, and notes them for Facts.
func (w *Worker) hasKey() bool {
	digest, has := w.Keys()
	if has {
		w.keys.Store(&digest)
	} else {
		w.keys.Store(nil)
	}
	return has
}

func (w *Worker) archive() snapshots.Archive {
	return snapshots.Archive{Dir: w.Dir, Keep: w.Keep, Held: w.Held, Log: w.Log}
}

// save takes a snapshot if the disk can spare the space. The caller holds the lock.
func (w *Worker) save(ctx context.Context, kind retention.Kind) (snapshots.Saved, error) {
	w.state.ShortOfSpace = nil
	inUse := "" // the last one is sent again if this save fails, but a suspect one must not keep a good one out
	if s := w.state.Snapshot; s != nil && s.Doubt == "" {
		inUse = s.Path
	}
	release := func() {}
	defer func() { release() }()
	return w.Save(ctx, w.archive(), kind, func(size int64) error {
		claimed, err := w.claimRoom(ctx, size, inUse, func() (retention.Backup, error) {
			doubt, err := w.PredictDoubt(ctx, w.archive())
			return retention.Backup{Kind: kind, Doubt: doubt}, err
		})
		if err == nil {
			release = claimed
		}
		return err
	})
}

// measureRoom notes what snapshots may still take. It rounds down to MiB, so that the report rarely changes.
func (w *Worker) measureRoom() {
	if u, err := w.Disk.measure(); err == nil {
		w.room.Store(new(max(0, u.spareForNewest()) >> 20 << 20))
	} else {
		w.room.Store(nil)
	}
}

// Facts returns nil if there is nothing to report. It never waits.
func (w *Worker) Facts() *fitness.BackupFacts {
	f := *w.facts.Load()
	if digest := w.keys.Load(); digest != nil {
		f.HasKey, f.Keys = true, *digest
		return &f
	}
	if f.Failed != "" || len(f.ShortOfSpace) > 0 {
		return &fitness.BackupFacts{Failed: f.Failed, ShortOfSpace: f.ShortOfSpace}
	}
	return nil
}

// publish reports a suspect backup as a failure, and the newest good one as the backup that this host has.
func (w *Worker) publish() {
	s := &w.state
	f := fitness.BackupFacts{Failed: cmp.Or(s.NotSaved, s.Failed), ShortOfSpace: slices.Clone(s.ShortOfSpace)}
	if s.Snapshot != nil && w.isSuspect() {
		f.Doubt = string(w.doubt())
		f.Failed = text.Clip(strings.TrimSuffix(w.explainSuspicion()+"; "+f.Failed, "; "), maxFailure)
	}
	newest := s.newest(receipt.isGood)
	if name, err := snapshots.ParseBundleName(newest); err == nil {
		f.Sent, f.Places = name.Time.UnixMicro(), s.placesOf(newest, receipt.isGood)
	}
	if !s.Proven.IsZero() {
		f.Proven = s.Proven.UnixMicro()
	}
	w.facts.Store(&f)
}

// Scheduled saves a snapshot after a running attempt has ended, and has Run send it.
func (w *Worker) Scheduled(ctx context.Context) error { return w.saveForRun(ctx, retention.Scheduled) }

// CatchUp is Scheduled for the snapshot that LacksSnapshot has asked for. That is an extra one.
func (w *Worker) CatchUp(ctx context.Context) error { return w.saveForRun(ctx, retention.Extra) }

func (w *Worker) saveForRun(ctx context.Context, kind retention.Kind) error {
	if !w.lock(ctx) {
		return ctx.Err()
	}
	defer w.unlock()
	secrets := w.readSecrets(ctx)
	saved, err := w.save(ctx, kind)
	if ctx.Err() != nil {
		return err
	}
	w.record(saved, kind, secrets, err)
	w.retryIn(0)
	return err
}

// retryIn has Run make its next attempt after a wait. The caller holds the lock.
func (w *Worker) retryIn(wait time.Duration) {
	w.wait = firstRetry
	w.next.Reset(wait)
}

// record notes the outcome of a save.
func (w *Worker) record(saved snapshots.Saved, kind retention.Kind, secrets string, err error) {
	s := &w.state
	switch s.NotSaved = ""; {
	case errors.Is(err, snapshots.ErrNoVote), err == nil && !w.hasKey():
		s.Snapshot, s.Failed = nil, ""
	case err != nil:
		s.NotSaved = describe(fmt.Errorf("no snapshot was saved: %w", err))
	default:
		if s.predates(secrets) {
			s.Proven = time.Time{} // that proof was of a bundle with other secrets
		}
		s.Snapshot, s.Kind, s.Secrets = &saved, kind, secrets
	}
	w.commit()
}

// commit publishes the state even if the disk is full.
func (w *Worker) commit() {
	if err := w.state.save(w.Dir); err != nil {
		w.Log.Warn("backup receipts not saved", "err", err)
	}
	w.publish()
}

func describe(err error) string {
	return text.Clip(text.Line(strings.ReplaceAll(err.Error(), "\n", "; ")), maxFailure)
}

// Run sends and proves until the context ends. It retries what has failed or was interrupted.
func (w *Worker) Run(ctx context.Context) error {
	keys, holders := time.NewTicker(keyInterval), time.NewTicker(holderInterval)
	defer keys.Stop()
	defer holders.Stop()
	w.measureRoom()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-keys.C:
			w.hasKey()
		case <-holders.C:
			w.measureRoom()
			if w.lock(ctx) {
				w.replaceLostCopy(ctx)
				w.unlock()
			}
		case <-w.next.C:
			if w.lock(ctx) {
				if !w.attempt(ctx, false) {
					w.next.Reset(w.wait)
					w.wait = min(4*w.wait, longestRetry)
				}
				w.unlock()
			}
		}
	}
}

// Now saves, sends and proves, after a running attempt has ended. The facts say whether that has failed. An error
// means that nothing was tried.
func (w *Worker) Now(ctx context.Context) (*fitness.BackupFacts, error) {
	if !w.lock(ctx) {
		return nil, ctx.Err()
	}
	defer w.unlock()
	s := &w.state
	if !w.hasKey() && s.NotSaved == "" {
		s.Snapshot, s.Failed = nil, ""
		w.commit()
		return nil, advice.Errorf("%s has no public key to encrypt a bundle for. To see how to add one: %s",
			w.Host, advice.Sudo("suffrage snapshot key"))
	}
	secrets := w.readSecrets(ctx)
	if !w.canRepeat(secrets) {
		saved, err := w.save(ctx, retention.Extra)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if w.record(saved, retention.Extra, secrets, err); errors.Is(err, snapshots.ErrNoVote) {
			return nil, fmt.Errorf("%w: run this on a voter", err)
		}
	}
	if s.NotSaved == "" && !w.attempt(ctx, true) {
		w.retryIn(firstRetry)
	}
	return cmp.Or(w.Facts(), &fitness.BackupFacts{}), nil
}

// canRepeat reports whether the last backup has failed, and its snapshot is still as good as a new one.
func (w *Worker) canRepeat(secrets string) bool {
	s := &w.state
	if s.Failed == "" || s.NotSaved != "" || s.Snapshot == nil {
		return false
	}
	return !w.isSuspect() && !s.predates(secrets) && time.Since(s.Snapshot.Time).Abs() <= reuseFor
}

// attempt does what is still to do for the newest snapshot, and reports whether nothing is left.
func (w *Worker) attempt(ctx context.Context, prove bool) (done bool) {
	defer w.commit()
	if !w.hasKey() {
		w.state.Snapshot, w.state.Failed = nil, ""
		return true
	}
	if w.state.Snapshot == nil {
		if err := w.checkOld(ctx); err != nil { // it is reported until the next scheduled time
			w.state.Failed = describe(err)
			w.Log.Error("backup failed", "err", w.state.Failed)
		}
		return true
	}
	began := time.Now()
	places, err := w.Places()
	w.forgetLostCopies(ctx, places, err == nil)
	err = errors.Join(err, w.send(ctx, places), w.prove(ctx, places, began, prove))
	w.prune(ctx, places)
	switch {
	case ctx.Err() != nil: // the next attempt will tell
	case err != nil:
		w.state.Failed = describe(err)
		w.Log.Error("backup failed", "err", w.state.Failed)
	default:
		w.state.Failed = ""
	}
	return err == nil
}
