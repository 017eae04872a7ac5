package etcd

import (
	"context"
	"encoding/json"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/control"
)

const (
	// replaceSilentKey has the owner's order to replace a silent voter. It is a part of the Policy.
	replaceSilentKey = "/suffrage/replace-silent"
	// silenceKey has what the controllers remember about hosts that do not answer.
	silenceKey = "/suffrage/silence"
)

// decodeReplaceSilent parses the order to replace a silent voter. It returns nil if that is absent, unreadable or too short.
// Then no voter is replaced.
func decodeReplaceSilent(data []byte) *Said[fitness.Duration] {
	if s := decodeSaid[fitness.Duration](data); s != nil && isValidSilence(s.Value) {
		return s
	}
	return nil
}

// isValidSilence also accepts 0, which withdraws the order.
func isValidSilence(d fitness.Duration) bool { return d == 0 || d.Std() >= membership.MinSilence }

// LoadSilence returns the controllers' record. A damaged one counts as empty, so that every time begins again.
func LoadSilence(ctx context.Context, kv clientv3.KV) (control.SilenceRecord, error) {
	return loadValue(ctx, kv, silenceKey, "", func(data []byte) (r control.SilenceRecord, _ error) {
		if json.Unmarshal(data, &r) != nil {
			return control.SilenceRecord{}, nil
		}
		return r, nil
	})
}

// SaveSilence replaces the record while l still leads.
func SaveSilence(ctx context.Context, kv clientv3.KV, l Leadership, r control.SilenceRecord) error {
	return saveAsLeader(ctx, kv, l, silenceKey, r)
}
