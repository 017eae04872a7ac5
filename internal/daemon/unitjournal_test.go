package daemon

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"suffrage/fitness"
)

func TestProblemReachesTheJournalOnceForEachStart(t *testing.T) {
	problem := []fitness.K3sProblem{{Text: "it lacks A", Next: "add A"}}
	l := problemLogger{log: slog.New(slog.DiscardHandler)}
	for _, round := range []struct {
		why      string
		found    []fitness.K3sProblem
		err      error
		started  int64
		isLogged bool
	}{
		{why: "a sound host"},
		{why: "a new problem", found: problem, isLogged: true},
		{why: "systemd does not answer", err: errors.New("timeout")},
		{why: "the same problem", found: problem},
		{why: "K3s has restarted", found: problem, started: 1, isLogged: true},
		{why: "it has ended", started: 1},
		{why: "it is back", found: problem, started: 1, isLogged: true},
	} {
		var journal []string
		l.check = func(context.Context) ([]fitness.K3sProblem, error) { return round.found, round.err }
		l.running = func(context.Context) (string, time.Time) { return "k3s.service", time.Unix(round.started, 0) }
		l.write = func(unit, text string) error {
			journal = append(journal, unit+": "+text)
			return nil
		}
		found, err := l.Problems(t.Context())
		if !slices.Equal(found, round.found) || !errors.Is(err, round.err) {
			t.Errorf("%s: it reports %v, %v", round.why, found, err)
		}
		if slices.Equal(journal, []string{"k3s.service: it lacks A\n  → add A"}) != round.isLogged {
			t.Errorf("%s: the journal has %q", round.why, journal)
		}
	}
}
