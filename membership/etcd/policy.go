package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/strict"
	"suffrage/membership"
)

const (
	policyKey = "/suffrage/policy"
	// badPolicyAdvice is what to do about a policy that cannot be read.
)

var badPolicyAdvice = advice.Textf("say it again, beginning with: %s", advice.Run("suffrage mode dry-run"))

// Said is a value that the owner has set, with who did it, when and why. membership.Say is the same for yes
// or no.
type Said[T any] struct {
	Value  T         `json:"value"`
	By     string    `json:"by"`
	At     time.Time `json:"at"`
	Reason string    `json:"reason,omitempty"`
}

// Policy is what the owner has set by commands. It overrides the settings files, which may differ from host
// to host.
type Policy struct {
	// Mode is membership.DryRun, LeadOnly or Active.
	Mode *Said[string] `json:"mode,omitempty"`
	// Paused: true starts nothing new.
	Paused *membership.Say `json:"paused,omitempty"`
	// Stop ends one operation where it is.
	Stop *membership.Stop `json:"stop,omitempty"`
	// Target is the number of voters to keep: membership.MayAsk.
	Target *Said[int] `json:"target,omitempty"`
	// Placement is how eagerly votes move. It has its own key.
	Placement *Said[membership.Placement] `json:"-"`
	// Drain: pods leave a K3s server before it loses its API server. It has its own key.
	Drain *Said[bool] `json:"-"`
	// Defrag: mode active defragments etcd by itself. It has its own key.
	Defrag *Said[bool] `json:"-"`
	// ReplaceSilent is the time after which a silent voter is replaced, or 0. It has its own key.
	ReplaceSilent *Said[fitness.Duration] `json:"-"`
	// Undo has the ID of the operation that the owner wants undone. It has its own key.
	Undo *Said[string] `json:"-"`
	// Regrow is the number of voters that a restore asked for: see Regrows. It has its own key, and UpdatePolicy
	// neither reads nor writes it.
	Regrow *Said[int] `json:"-"`
	// ModeLimit is the value of modeLimitKey, or "". UpdatePolicy neither reads nor writes it.
	ModeLimit string `json:"-"`
}

// Validate returns an error if the mode, the placement, the target or a time is not allowed.
func (p Policy) Validate() error {
	if m := p.Mode; m != nil && !slices.Contains(membership.Modes, m.Value) {
		return fmt.Errorf("mode %.40q: allowed are %s", m.Value, strings.Join(membership.Modes, ", "))
	}
	if s := p.Placement; s != nil && !slices.Contains(membership.Placements, s.Value) {
		return fmt.Errorf("placement %.40q: allowed are %q", s.Value, membership.Placements)
	}
	if t := p.Target; t != nil && !membership.MayAsk(t.Value) {
		return fmt.Errorf("target %d: allowed is 1, or %s", t.Value, membership.Targets)
	}
	if s := p.ReplaceSilent; s != nil && !isValidSilence(s.Value) {
		return fmt.Errorf("replace-silent-after %s: allowed is 0, or at least %s", s.Value, membership.MinSilence)
	}
	return nil
}

// Fill overwrites the values from the settings with those that the owner has set.
func (p Policy) Fill(to *membership.Policy) {
	to.Mode = p.ModeWith(to.Mode)
	if p.Target != nil {
		to.Target = p.Target.Value
	}
	if p.Regrows() {
		to.Regrow = p.Regrow.Value
	}
	if p.Placement != nil {
		to.Placement = p.Placement.Value
	}
	to.Drain = p.Drain != nil && p.Drain.Value
	to.Defrag = p.Defrag != nil && p.Defrag.Value && to.Distro().MovesVotes
	if p.ReplaceSilent != nil && to.Distro().MovesVotes {
		to.ReplaceSilentAfter = p.ReplaceSilent.Value
	}
	to.Paused, to.Stop = p.Paused, p.Stop
	if u := p.Undo; u != nil {
		to.Undo = &membership.Stop{Operation: u.Value, By: u.By, At: u.At, Reason: u.Reason}
	}
}

// LoadPolicy reads the owner's policy, which is zero if nothing is set. After an error the owner's wishes
// are unknown, so change nothing.
func LoadPolicy(ctx context.Context, kv clientv3.KV) (Policy, error) {
	read, err := readKeys(ctx, kv, clientv3.OpGet(policyKey), clientv3.OpGet(leadModeKey), clientv3.OpGet(placementKey),
		clientv3.OpGet(drainKey), clientv3.OpGet(defragKey), clientv3.OpGet(regrowKey), clientv3.OpGet(undoKey), clientv3.OpGet(modeLimitKey),
		clientv3.OpGet(replaceSilentKey))
	if err != nil {
		return Policy{}, fmt.Errorf("etcd: read %s: %w", policyKey, err)
	}
	stored, lead := read.Responses[0].GetResponseRange().Kvs, read.Responses[1].GetResponseRange().Kvs
	var p Policy
	if len(stored) > 0 {
		if p, err = decodePolicy(stored[0].Value); err != nil {
			return Policy{}, fmt.Errorf("etcd: read %s: %w: %s", policyKey, err, badPolicyAdvice)
		}
	}
	if len(lead) > 0 {
		applyLeadMode(lead[0].Value, &p)
	}
	if placement := read.Responses[2].GetResponseRange().Kvs; len(placement) > 0 {
		p.Placement = decodePlacement(placement[0].Value)
	}
	if drain := read.Responses[3].GetResponseRange().Kvs; len(drain) > 0 {
		p.Drain = decodeSaid[bool](drain[0].Value)
	}
	if defrag := read.Responses[4].GetResponseRange().Kvs; len(defrag) > 0 {
		p.Defrag = decodeSaid[bool](defrag[0].Value)
	}
	if regrow := read.Responses[5].GetResponseRange().Kvs; len(regrow) > 0 {
		p.Regrow = decodeRegrow(regrow[0].Value)
	}
	if undo := read.Responses[6].GetResponseRange().Kvs; len(undo) > 0 {
		p.Undo = decodeSaid[string](undo[0].Value)
	}
	if limit := read.Responses[7].GetResponseRange().Kvs; len(limit) > 0 {
		p.ModeLimit = decodeModeLimit(limit[0].Value)
	}
	if order := read.Responses[8].GetResponseRange().Kvs; len(order) > 0 {
		p.ReplaceSilent = decodeReplaceSilent(order[0].Value)
	}
	return p, nil
}

// decodePolicy parses and validates the value of policyKey.
func decodePolicy(data []byte) (p Policy, err error) {
	if err := strict.Stored(data, maxMark, &p); err != nil {
		return Policy{}, err
	}
	if err := p.Validate(); err != nil {
		return Policy{}, err
	}
	return p, nil
}

// UpdatePolicy changes the policy by compare-and-swap, and logs each change. change gets the present policy,
// or the zero one if it is unreadable. If the write gets no answer, it may still be done.
func UpdatePolicy(ctx context.Context, kv clientv3.KV, change func(Policy) (Policy, error)) (Policy, error) {
	var next Policy
	keys := []string{policyKey, leadModeKey, placementKey, drainKey, defragKey, undoKey, replaceSilentKey}
	err := compareAndSwap(ctx, kv, nil, keys, func(values [][]byte) ([]clientv3.Op, error) {
		stored := values[0]
		old, err := decodePolicy(stored)
		if err != nil { // this is how the owner repairs it
			old, stored = Policy{}, nil
		}
		applyLeadMode(values[1], &old)
		old.Placement, old.Drain, old.Defrag = decodePlacement(values[2]), decodeSaid[bool](values[3]), decodeSaid[bool](values[4])
		old.Undo, old.ReplaceSilent = decodeSaid[string](values[5]), decodeReplaceSilent(values[6])
		if next, err = change(old); err != nil {
			return nil, err
		}
		if err := next.Validate(); err != nil {
			return nil, err
		}
		writes, err := policyWrites(stored, values[1], next)
		if err != nil {
			return nil, err
		}
		placement, err := saidWrites(placementKey, values[2], old.Placement, next.Placement)
		if err != nil {
			return nil, err
		}
		drain, err := saidWrites(drainKey, values[3], old.Drain, next.Drain)
		if err != nil {
			return nil, err
		}
		defrag, err := saidWrites(defragKey, values[4], old.Defrag, next.Defrag)
		if err != nil {
			return nil, err
		}
		undo, err := saidWrites(undoKey, values[5], old.Undo, next.Undo)
		if err != nil {
			return nil, err
		}
		silent, err := saidWrites(replaceSilentKey, values[6], old.ReplaceSilent, next.ReplaceSilent)
		if err != nil {
			return nil, err
		}
		return appendLogWrites(ctx, kv, slices.Concat(writes, placement, drain, defrag, undo, silent), policyLogEntries(old, next)...)
	})
	if err != nil {
		return Policy{}, addCheckAdvice(err, advice.Run("suffrage mode"))
	}
	return next, nil
}

// policyWrites returns the writes that change the stored policy to p. Mode lead has its own key: see applyLeadMode.
func policyWrites(stored, storedLead []byte, p Policy) ([]clientv3.Op, error) {
	var lead []clientv3.Op
	if p.Mode != nil && p.Mode.Value == membership.LeadOnly {
		var err error
		if lead, err = updateWrites(leadModeKey, "mode", storedLead, p.Mode); err != nil {
			return nil, err
		}
		mode := *p.Mode
		mode.Value = membership.DryRun
		p.Mode = &mode
	}
	writes, err := updateWrites(policyKey, "policy", stored, p)
	return append(writes, lead...), err
}

// These keys hold parts of the Policy. 0.3.0 rejects a policy with a field that it does not know.
const (
	placementKey = "/suffrage/placement"
	drainKey     = "/suffrage/drain"
	defragKey    = "/suffrage/defrag"
	undoKey      = "/suffrage/undo"
)

// decodeSaid parses a value that the owner has set. It returns nil if it is absent or unreadable. Then the
// default applies.
func decodeSaid[T any](data []byte) *Said[T] {
	var s Said[T]
	if json.Unmarshal(data, &s) != nil {
		return nil
	}
	return &s
}

// decodePlacement parses the stored placement. It returns nil if it is absent, unreadable or unknown to this
// version. The default then applies, which moves the fewest votes.
func decodePlacement(data []byte) *Said[membership.Placement] {
	if p := decodeSaid[membership.Placement](data); p != nil && slices.Contains(membership.Placements, p.Value) {
		return p
	}
	return nil
}

// EnableDefrag turns automatic defragmentation on for a new fleet, unless the owner has chosen already.
func EnableDefrag(ctx context.Context, kv clientv3.KV, l Leadership, now time.Time) error {
	return guardedUpdate(ctx, kv, l.Right(), defragKey, func(stored []byte) ([]clientv3.Op, error) {
		if stored != nil {
			return nil, nil
		}
		return saidWrites(defragKey, nil, nil, &Said[bool]{Value: true, By: membership.ByController, At: now, Reason: "a new fleet"})
	})
}

// saidWrites returns the write of a value that the owner has set anew, and otherwise none.
func saidWrites[T any](key string, stored []byte, old, next *Said[T]) ([]clientv3.Op, error) {
	if next == nil || next == old {
		return nil, nil
	}
	return updateWrites(key, key, stored, next)
}
