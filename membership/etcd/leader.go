package etcd

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/strict"
	"suffrage/internal/base/unknown"
	"suffrage/membership"
	"suffrage/membership/control"
)

// These have their own keys, because 0.3.0 rejects unknown fields in the policy and in a mark.
const (
	leaderMovesKey = "/suffrage/leader/moves"
	leadModeKey    = "/suffrage/leader/mode"
	witnessSuffix  = "/witness"
	maxLeaderMoves = 20
)

// LeaderMoves reads the newest leader moves, the oldest first.
func LeaderMoves(ctx context.Context, kv clientv3.KV) ([]membership.LeaderMove, error) {
	return loadValue(ctx, kv, leaderMovesKey, badValueAdvice, decodeLeaderMoves)
}

// decodeLeaderMoves parses the stored list of leader moves. A missing key has none.
func decodeLeaderMoves(data []byte) (moves []membership.LeaderMove, err error) {
	if data == nil {
		return nil, nil
	}
	err = strict.Stored(data, maxLeaderMoves*maxMark, &moves)
	return moves, err
}

// LeaderHistory keeps leader moves.
type LeaderHistory struct {
	kv    clientv3.KV
	right Right
}

var _ control.LeaderHistory = (*LeaderHistory)(nil)

// NewLeaderHistory returns a LeaderHistory that writes only while right holds. The caller closes kv.
func NewLeaderHistory(kv clientv3.KV, right Right) *LeaderHistory { return &LeaderHistory{kv, right} }

// Record appends a leader move. If the newest move has the same time, Record replaces it, which adds its
// result.
func (h *LeaderHistory) Record(ctx context.Context, m membership.LeaderMove) error {
	return guardedUpdate(ctx, h.kv, h.right, leaderMovesKey, func(value []byte) ([]clientv3.Op, error) {
		moves, err := decodeLeaderMoves(value)
		if err != nil {
			moves, value = nil, nil // nobody else needs it, and without the record no move would be made
		}
		if n := len(moves); n > 0 && moves[n-1].At.Equal(m.At) {
			moves = moves[:n-1]
		}
		moves = append(moves, m)
		text, err := unknown.Keep(value, moves[max(0, len(moves)-maxLeaderMoves):])
		if err != nil {
			return nil, fmt.Errorf("etcd: record leader move: %w", err)
		}
		return []clientv3.Op{clientv3.OpPut(leaderMovesKey, string(text))}, nil
	})
}

// decodeWitness parses a host's witness mark. It returns nil if the mark is missing or unreadable: the host
// may lead again then, which harms nobody.
func decodeWitness(data []byte) *membership.Say {
	var say membership.Say
	if data == nil || strict.Stored(data, maxMark, &say) != nil {
		return nil
	}
	return &say
}

// applyLeadMode sets the policy's mode to "lead" if the value of leadModeKey says so. The policy itself
// stores dry-run then. The value applies only to the mode that was written
// together with it.
func applyLeadMode(data []byte, p *Policy) {
	var lead Said[string]
	if data == nil || p.Mode == nil || p.Mode.Value != membership.DryRun || strict.Stored(data, maxMark, &lead) != nil {
		return
	}
	if lead.Value == membership.LeadOnly && lead.At.Equal(p.Mode.At) && lead.By == p.Mode.By {
		p.Mode = &lead
	}
}
