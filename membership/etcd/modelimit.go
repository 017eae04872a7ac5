package etcd

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/membership"
)

// modeLimitKey has the lowest controller.mode with which a controller has led this fleet. Until the owner sets a mode, no config
// file can raise the mode above it. So a file can found a fleet in mode active, but cannot make a running one active.
const modeLimitKey = "/suffrage/mode-limit"

// ModeWith returns the fleet's mode for a host whose config file has this one.
func (p Policy) ModeWith(configured string) string {
	switch {
	case p.Mode != nil:
		return p.Mode.Value
	case p.ModeLimit != "" && isLowerMode(p.ModeLimit, configured):
		return p.ModeLimit
	}
	return configured
}

// isLowerMode reports whether mode a may change less than b.
func isLowerMode(a, b string) bool {
	return slices.Index(membership.Modes, a) < slices.Index(membership.Modes, b)
}

// decodeModeLimit returns "" if there is no limit yet. An unreadable one permits nothing.
func decodeModeLimit(data []byte) string {
	if data == nil {
		return ""
	}
	if s := decodeSaid[string](data); s != nil && slices.Contains(membership.Modes, s.Value) {
		return s.Value
	}
	return membership.DryRun
}

// LimitMode stores the mode in the leading controller's config file as the limit, unless the limit is as low already or the owner
// has set a mode. A lowered mode gets an entry in the history. It reports whether the limit overrides that file.
func LimitMode(ctx context.Context, kv clientv3.KV, l Leadership, configured string, now time.Time) (isIgnored bool, err error) {
	err = compareAndSwap(ctx, kv, l.Right(), []string{modeLimitKey, policyKey}, func(values [][]byte) ([]clientv3.Op, error) {
		p, err := decodePolicy(values[1])
		if err != nil { // it is missing, or each round reports it
			p = Policy{}
		}
		p.ModeLimit = decodeModeLimit(values[0])
		mode := p.ModeWith(configured)
		isIgnored = p.Mode == nil && mode != configured
		if p.Mode != nil || mode == p.ModeLimit {
			return nil, nil
		}

		limit := &Said[string]{Value: mode, By: membership.ByController, At: now, Reason: "controller.mode in the config file of " + l.Host}
		writes, err := saidWrites(modeLimitKey, values[0], nil, limit)
		if err != nil || p.ModeLimit == "" {
			return writes, err
		}
		return appendLogWrites(ctx, kv, writes, policyLogEntries(Policy{}, Policy{Mode: limit})...)
	})
	return isIgnored, err
}
