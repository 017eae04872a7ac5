package hold

import (
	"context"
	"errors"
	"log/slog"

	"suffrage/internal/address"
)

// Store has the shared record.
type Store interface {
	// Read goes through a quorum. down: this host is down on purpose.
	Read(ctx context.Context) (seen address.Seen, down bool, err error)
	// Write replaces the record if it still has this revision. Otherwise it gives what is there.
	// It fails with address.ErrFull while the database is full.
	Write(ctx context.Context, r address.Record, revision int64) (seen address.Seen, done, down bool, err error)
	// Delete is like Write, and works while the database is full.
	Delete(ctx context.Context, revision int64) (seen address.Seen, done, down bool, err error)
	// Beat tells other hosts that the holder of a quiet record is alive.
	Beat(ctx context.Context) error
}

func (h *Holder) look(ctx context.Context) {
	try, cancel := context.WithTimeout(ctx, round)
	defer cancel()
	seen, down, err := h.o.Store.Read(try)
	if err != nil {
		if !errors.Is(err, context.Canceled) {
			h.say(slog.LevelWarn, "cannot read who has the address", "err", err)
		}
		return
	}
	h.down = down
	h.state.Saw(h.o.Clock(), seen)
}

// send sends the request of a step, and gives the answer to the state. It reports whether that renewed the record.
func (h *Holder) send(ctx context.Context, step address.Step, r address.Record) (renewed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, round)
	defer cancel()
	var seen address.Seen
	var done, down bool
	sent, failed := h.o.Clock(), "cannot write who has the address"
	switch step {
	case address.Confirm:
		seen, down, err = h.o.Store.Read(ctx)
		failed = "cannot read who has the address"
	case address.Delete:
		seen, done, down, err = h.o.Store.Delete(ctx, h.state.Seen().Revision)
	default:
		seen, done, down, err = h.o.Store.Write(ctx, r, h.state.Seen().Revision)
	}
	switch {
	case errors.Is(err, address.ErrFull):
		h.state.Refused()
		h.say(slog.LevelWarn, "the database is full, so the address cannot move to another host: run suffrage db repair")
		return false, err
	case err != nil:
		if !errors.Is(err, context.Canceled) {
			h.say(slog.LevelWarn, failed, "err", err)
		}
		return false, err
	}
	h.down = down
	switch now := h.o.Clock(); {
	case step == address.Confirm:
		return h.state.Read(now, sent, seen), nil
	case done && step == address.Delete:
		h.state.Deleted(now, sent)
		return true, nil
	case done && (step == address.Take || step == address.Renew):
		h.state.Wrote(now, sent, seen)
		return step == address.Renew, nil
	default:
		h.state.Saw(now, seen)
		return false, nil
	}
}

func (h *Holder) quiet() bool { return h.o.Quiet != nil && h.o.Quiet() }

// beat sends one heartbeat. If it fails, the holder only has to write again.
func (h *Holder) beat(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*round)
	defer cancel()
	if err := h.o.Store.Beat(ctx); err != nil {
		h.o.Log.Debug("cannot send the heartbeat", "err", err)
	}
}
