package hold

import (
	"context"
	"errors"
	"log/slog"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/address"
)

// Store keeps the record that all hosts share. Several calls may run at a time. In their results, down
// means that this host is in maintenance, and done that the change was applied.
type Store interface {
	// Read reads the record through a quorum.
	Read(ctx context.Context) (seen address.Seen, down bool, err error)
	// Write replaces the record if it still has this revision. Otherwise it returns the stored record.
	// It fails with address.ErrFull while the database is full.
	Write(ctx context.Context, r address.Record, revision int64) (seen address.Seen, done, down bool, err error)
	// Delete is like Write, and works while the database is full.
	Delete(ctx context.Context, revision int64) (seen address.Seen, done, down bool, err error)
	// Beat tells other hosts that the holder of a quiet record is alive.
	Beat(ctx context.Context) error
}

// readRecord reads the record into the state. It waits for an answer or an error, even on a slow link.
func (h *Holder) readRecord(ctx context.Context) {
	for {
		if _, err := h.sendStep(ctx, address.Look, address.Record{}); !errors.Is(err, errPending) {
			return
		}
	}
}

// sendStep sends the read, write or delete of a step to the Store, and passes the answer to the state. It
// reports whether that renewed the record. It logs errors, and returns errPending if etcd has not answered
// yet.
func (h *Holder) sendStep(ctx context.Context, step address.Step, record address.Record) (renewed bool, err error) {
	r, err := h.awaitAnswer(ctx, step, record)
	switch {
	case errors.Is(err, errPending), errors.Is(err, context.Canceled):
		return false, err
	case errors.Is(err, address.ErrFull):
		h.state.Refused()
		h.logOnce(slog.LevelWarn, "the database is full, so the address cannot move to another host: run "+advice.Run("suffrage db repair").String())
		return false, err
	case err != nil && isReadStep(step):
		h.logOnce(slog.LevelWarn, "cannot read who has the address", "err", err)
		return false, err
	case err != nil:
		h.logOnce(slog.LevelWarn, "cannot write who has the address", "err", err)
		return false, err
	}
	h.inMaintenance = r.inMaintenance
	switch now := h.o.Clock(); {
	case step == address.Confirm:
		return h.state.Read(now, r.sentAt, r.seen), nil
	case r.applied && step == address.Delete:
		h.state.Deleted(now, r.sentAt)
		return true, nil
	case r.applied && (step == address.Take || step == address.Renew):
		h.state.Wrote(now, r.sentAt, r.seen)
		return step == address.Renew, nil
	default:
		h.state.Saw(now, r.seen)
		return false, nil
	}
}

// sendHeartbeat tells other hosts that the holder of a quiet record is alive. A failure does little harm:
// another host challenges the record, and the holder writes it again.
func (h *Holder) sendHeartbeat(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, h.state.Keep())
	defer cancel()
	if err := h.o.Store.Beat(ctx); err != nil {
		h.o.Log.Debug("cannot send the heartbeat", "err", err)
	}
}
