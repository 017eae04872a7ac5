package backup

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

func TestFirstBackupsTakeTurns(t *testing.T) {
	voter := func(b fitness.BackupFacts) fitness.Facts {
		b.HasKey = true
		return fitness.Facts{Backup: &b, ScheduledSnapshot: &fitness.ScheduledSnapshot{}}
	}
	done, waiting := voter(fitness.BackupFacts{Sent: 1, Proven: 1}), voter(fitness.BackupFacts{})
	for why, c := range map[string]struct {
		earlier []fitness.Facts
		minutes int
	}{
		"it is the first":     {nil, 0},
		"the others are done": {[]fitness.Facts{done, voter(fitness.BackupFacts{Failed: "broken"})}, 0},
		"they will make none": {[]fitness.Facts{{}, {Backup: waiting.Backup}}, 0},
		"a proof hangs":       {[]fitness.Facts{voter(fitness.BackupFacts{Sent: 1})}, 5},
		"one of two is late":  {[]fitness.Facts{done, waiting}, 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			var turn Turn
			minutes := 0
			for ; !turn.HasCome(c.earlier) && minutes < 60; minutes++ {
				time.Sleep(time.Minute)
			}
			if minutes != c.minutes {
				t.Errorf("%s: it waits %d minutes, want %d", why, minutes, c.minutes)
			}
		})
	}
}

func TestFormerVoterIsTriedLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		former := FindFormerVoters([]membership.Operation{
			{Out: "h3", In: "h2", Outcome: membership.Undone, Ended: time.Now()},
			{Out: "h2", In: "h1", Outcome: membership.Completed, Ended: time.Now()},
			{Out: "h1", In: "h2", Outcome: membership.Completed, Ended: time.Now()},
			{Out: "h4", In: "h3", Outcome: membership.Completed, Ended: time.Now().Add(-week)},
		}, time.Now())
		if !slices.Equal(former, []string{"h2"}) {
			t.Fatalf("the former voters are %v", former)
		}
		l := newLab(t)
		l.laptops, l.FormerVoters = []string{"h3"}, func(context.Context) []string { return former }
		l.pass(0.5)
		l.wantBackup("even a laptop comes first", 1, "h3", bucketURL)
		l.h3.before = fails
		l.pass(0.5)
		l.wantBackup("only the former voter takes it", 2, "h2", bucketURL)
	})
}

func TestShortFailureIsSoonOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.sealErr = errBroken
		must(t, l.Scheduled(t.Context()))
		l.run(time.Second)
		l.failed("no bundle was made")
		l.sealErr = nil
		l.run(30 * time.Second)
		l.failed("")
	})
}
