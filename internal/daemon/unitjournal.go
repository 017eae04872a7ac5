package daemon

import (
	"context"
	"log/slog"
	"time"

	"suffrage/fitness"
	"suffrage/internal/service/agent"
)

// problemLogger copies problems to the journal of K3s's unit, where an owner looks after K3s's installer. It writes each
// once for each start of K3s, and is for one goroutine.
type problemLogger struct {
	check agent.K3sCheck
	// running returns the unit of K3s's role, and when its process started.
	running func(context.Context) (unit string, started time.Time)
	// write adds a text to a unit's journal.
	write func(unit, text string) error
	log   *slog.Logger

	written map[fitness.K3sProblem]time.Time
}

// Problems is an agent.K3sCheck.
func (l *problemLogger) Problems(ctx context.Context) ([]fitness.K3sProblem, error) {
	problems, err := l.check(ctx)
	if err != nil {
		return nil, err
	}
	before := l.written
	l.written = map[fitness.K3sProblem]time.Time{}
	for _, p := range problems {
		unit, started := l.running(ctx)
		l.written[p] = started
		if at, isWritten := before[p]; isWritten && at.Equal(started) {
			continue
		}
		if err := l.write(unit, p.Text+"\n  → "+p.Next); err != nil {
			l.log.Warn("a problem of K3s is missing in its journal", "unit", unit, "err", err)
		}
	}
	return problems, nil
}
