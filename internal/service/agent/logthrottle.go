package agent

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
)

const (
	repeatLogAfter = 10 * time.Minute
	maxRecentLines = 256 // texts remembered
)

// throttledHandler is a log handler for the errors of net/http. A host that is not in the roster tries
// again every few seconds, but one line in ten minutes is enough.
type throttledHandler struct {
	slog.Handler
	recent *recentLines
}

// recentLines remembers when each text was last logged.
type recentLines struct {
	mu   sync.Mutex
	when map[string]time.Time
}

func newThrottledHandler(h slog.Handler) *throttledHandler {
	return &throttledHandler{h, &recentLines{when: map[string]time.Time{}}}
}

// Handle logs a connection's error, unless it was logged recently or comes from a port check.
func (q *throttledHandler) Handle(ctx context.Context, r slog.Record) error {
	text := stripRemotePort(strings.TrimSpace(r.Message))
	if strings.HasSuffix(text, ": EOF") || !q.recent.addIfNew(text, r.Time) {
		return nil // EOF: somebody looked whether the port is open
	}
	n := slog.NewRecord(r.Time, r.Level, "connection refused or broken", r.PC)
	n.AddAttrs(slog.String("err", text))
	return q.Handler.Handle(ctx, n)
}

// addIfNew reports whether the text has not been logged recently. If so, it remembers it.
func (s *recentLines) addIfNew(text string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t, ok := s.when[text]; ok && now.Sub(t) < repeatLogAfter {
		return false
	}
	if len(s.when) >= maxRecentLines {
		clear(s.when) // a line that comes twice is better than a map that grows
	}
	s.when[text] = now
	return true
}
