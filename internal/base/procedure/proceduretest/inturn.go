package proceduretest

import (
	"context"
	"testing"

	"suffrage/internal/base/procedure"
)

// KillInTurn is KillAtEveryStep for a host that is costly to make. It kills the command at its first crash point,
// runs it again and kills it at the next one, and so on. The journal must name the command each time. It returns the
// error of the run that was not killed, and the caller judges the host.
func KillInTurn(t *testing.T, journal procedure.Journal, run func(context.Context) error) error {
	t.Helper()
	used := map[visit]bool{}
	for {
		point, err := killAtUnusedPoint(t.Context(), used, run)
		open, journalErr := journal.Interrupted()
		if point == "" {
			if len(used) < 2 || len(open) > 0 || journalErr != nil {
				t.Fatalf("after %d kills the command ends with %v, and the journal has %d entries (%v)", len(used), err, len(open), journalErr)
			}
			return err
		}
		t.Log("killed", point)
		if journalErr != nil || len(open) != 1 {
			t.Fatalf("the journal should name one command: %+v, %v", open, journalErr)
		}
	}
}

// visit tells crash points with the same name apart, such as the ends of an inner and an outer procedure.
type visit struct {
	point string
	count int
}

// killAtUnusedPoint returns where it has killed the command, or "" and the command's error.
func killAtUnusedPoint(ctx context.Context, used map[visit]bool, run func(context.Context) error) (killedAt string, err error) {
	defer func() {
		if cause := recover(); cause != nil && cause != (killed{}) {
			panic(cause)
		}
	}()
	counts := map[string]int{}
	return "", run(procedure.WithCrashPoints(ctx, func(point string) {
		counts[point]++
		if v := (visit{point, counts[point]}); !used[v] {
			used[v], killedAt = true, point
			panic(killed{})
		}
	}))
}
