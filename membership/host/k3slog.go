package host

import (
	"context"
	"sync"
	"time"
)

const (
	// joinWatchTime is how long after an order to start the agent looks for K3s's errors.
	joinWatchTime = time.Hour
	// logInterval is the time between two reads of the log of one process.
	logInterval = 10 * time.Second
	// logTimeout keeps a slow journal from delaying the server's facts.
	logTimeout = 2 * time.Second
)

// joinErrorCache caches K3s's last error, because Facts runs several times a second.
type joinErrorCache struct {
	mu          sync.Mutex
	since, read time.Time
	unit        UnitState
	text        string
}

// readJoinError returns the last error that K3s has logged since the order to start, without secrets.
// It is empty if there is none, or if the log cannot be read.
func (s *Server) readJoinError(ctx context.Context, since time.Time, unit UnitState) string {
	k, w := s.options.K3s, &s.joinErrorCache
	if k.Log == nil || time.Since(since) > joinWatchTime {
		return ""
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since.Equal(since) && w.unit == unit && time.Since(w.read) < logInterval {
		return w.text
	}
	w.since, w.unit, w.read, w.text = since, unit, time.Now(), ""
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	settings, err := k.Settings(ctx)
	if err != nil {
		return "" // its secrets are unknown
	}
	if log, err := k.Log(ctx, since); err == nil {
		w.text = settings.LastError(log)
	}
	return w.text
}
