package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/unknown"
	"suffrage/membership/rollout"
)

// rolloutKey has the newest rollout. There is one at a time.
const rolloutKey = "/suffrage/rollout"

// maxRollout bounds the value, in bytes: 256 hosts take less than 64 KiB.
const maxRollout = 1 << 20

// storedRollout is a rollout as etcd has it. A finished defragmentation may be stored as a restart with Defrag.
type storedRollout struct {
	rollout.Rollout
	Defrag bool `json:"defrag,omitempty"`
}

// decodeRollout parses and validates a stored rollout. It ignores unknown fields, because a newer version
// must not stop an older one.
func decodeRollout(data []byte) (*rollout.Rollout, error) {
	if len(data) > maxRollout {
		return nil, fmt.Errorf("%d bytes; at most %d", len(data), maxRollout)
	}
	var s storedRollout
	if err := json.Unmarshal(data, &s); err != nil {
		return nil, err
	}
	if s.Defrag {
		s.Work = rollout.Defragment
	}
	return &s.Rollout, s.Validate()
}

// encodeRollout returns the JSON of a rollout. If it is the stored one, it keeps that one's unknown fields.
func encodeRollout(stored []byte, r rollout.Rollout) ([]byte, error) {
	if old, err := decodeRollout(stored); err != nil || old.ID != r.ID {
		stored = nil
	}
	return unknown.Keep(stored, storedRollout{Rollout: r})
}

// LoadRollout returns the newest rollout, or nil if there never was one.
func LoadRollout(ctx context.Context, kv clientv3.KV) (*rollout.Rollout, error) {
	return loadValue(ctx, kv, rolloutKey, badValueAdvice, decodeRollout)
}

// ErrNoChange is what a change of the rollout returns to leave it as it is.
var ErrNoChange = errors.New("etcd: nothing to change")

// ChangeRollout changes the stored rollout by compare-and-swap. next gets it, or nil, and returns the new
// one. It writes only while right holds, which may be nil. entries go into the log of the owner's requests.
func ChangeRollout(ctx context.Context, kv clientv3.KV, right Right, next func(*rollout.Rollout) (*rollout.Rollout, error),
	entries ...LogEntry) error {
	err := guardedUpdate(ctx, kv, right, rolloutKey, func(value []byte) ([]clientv3.Op, error) {
		var stored *rollout.Rollout
		if value != nil {
			var err error
			if stored, err = decodeRollout(value); err != nil {
				return nil, fmt.Errorf("etcd: read %s: %w: %s", rolloutKey, err, badValueAdvice)
			}
		}
		r, err := next(stored)
		if errors.Is(err, ErrNoChange) {
			return nil, nil
		}
		if err == nil {
			err = r.Validate()
		}
		if err != nil {
			return nil, err
		}
		value, err = encodeRollout(value, *r)
		if err != nil {
			return nil, fmt.Errorf("etcd: write %s: %w", rolloutKey, err)
		}
		return appendLogWrites(ctx, kv, []clientv3.Op{clientv3.OpPut(rolloutKey, string(value))}, entries...)
	})
	return addCheckAdvice(err, advice.Run("suffrage rollout status"))
}

// RolloutRunsError is why a rollout cannot begin: another one is running.
type RolloutRunsError struct{ There rollout.Rollout }

func (e *RolloutRunsError) Error() string {
	return fmt.Sprintf("%s by %s is running: %s", e.There, e.There.By, e.There.Progress())
}

// BeginRollout stores a new rollout, or continues the stored one if that does the same and stopped lately.
// It returns what is stored now.
func BeginRollout(ctx context.Context, kv clientv3.KV, right Right, r rollout.Rollout,
	entries ...LogEntry) (result rollout.Rollout, err error) {
	err = ChangeRollout(ctx, kv, right, func(stored *rollout.Rollout) (*rollout.Rollout, error) {
		result = r
		switch {
		case stored == nil || stored.State == rollout.Done:
		case stored.State == rollout.Running:
			return nil, &RolloutRunsError{*stored}
		case r.Continues(*stored):
			result = stored.Continue(r)
		}
		return &result, nil
	}, entries...)
	return result, err
}

// Rollouts is control.RolloutStore for the controller that leads.
type Rollouts struct {
	KV    clientv3.KV
	Leads Leadership
}

// Load returns the newest rollout, or nil if there never was one.
func (s Rollouts) Load(ctx context.Context) (*rollout.Rollout, error) {
	return LoadRollout(ctx, s.KV)
}

// Change replaces the stored rollout with the result of next, but only if it has this ID.
func (s Rollouts) Change(ctx context.Context, id string, next func(rollout.Rollout) rollout.Rollout) error {
	return ChangeRollout(ctx, s.KV, s.Leads.Right(), func(stored *rollout.Rollout) (*rollout.Rollout, error) {
		if stored == nil || stored.ID != id {
			return nil, ErrNoChange
		}
		r := next(*stored)
		return &r, nil
	})
}

// Begin stores a new rollout, unless one is running.
func (s Rollouts) Begin(ctx context.Context, r rollout.Rollout) error {
	_, err := BeginRollout(ctx, s.KV, s.Leads.Right(), r)
	return err
}
