package settings

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/membership/control"
)

// maxFormerLimits bounds the history of the limits. An owner who tunes them by hand stays far below it.
const maxFormerLimits = 100

// limitsFile has the history of this host's limits. With it a change outlasts a restart of the controller.
func (s Settings) limitsFile() string {
	return filepath.Join(filepath.Dir(s.SharedFile()), "limits.json")
}

// LimitHistory returns this host's limits, and the former ones that a host's record still reaches back to. A change
// that is not saved yet counts from now.
func (s Settings) LimitHistory(now time.Time) control.LimitHistory {
	h := control.LimitHistory{Present: s.Controller.Limits}
	if s.source == nil { // these settings are not a host's
		return h
	}
	var saved control.LimitHistory
	if data, err := config.ReadFile(s.limitsFile()); err != nil || json.Unmarshal(data, &saved) != nil {
		return h // no change is known
	}

	now = now.UTC()
	if saved.Present != h.Present { // its earlier time is part of this one
		saved.Former = slices.DeleteFunc(saved.Former, func(f control.FormerLimits) bool { return f.Limits == saved.Present })
		saved.Former = append(saved.Former, control.FormerLimits{Limits: saved.Present, Until: now})
	}
	for _, f := range saved.Former[max(0, len(saved.Former)-maxFormerLimits):] {
		if f.Until.After(now) { // the clock was set back
			f.Until = now
		}
		if now.Sub(f.Until) < fitness.RecordSize*s.Policy().Window() {
			h.Former = append(h.Former, f)
		}
	}
	return h
}

// SaveLimitHistory records a change of the limits. Only the service that keeps the copy of the shared settings calls it.
func (s Settings) SaveLimitHistory(now time.Time) error {
	data, err := json.Marshal(s.LimitHistory(now))
	if err != nil {
		return err
	}
	if old, err := config.ReadFile(s.limitsFile()); err == nil && slices.Equal(old, data) {
		return nil
	}
	if err := durable.MkdirPublic(filepath.Dir(s.limitsFile())); err != nil {
		return err
	}
	return durable.WriteFile(s.limitsFile(), data, 0o644)
}
