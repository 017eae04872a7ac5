package backup

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/snapshots"
)

// soon is long before the next scheduled snapshot, and before the first retry.
const soon = 3*holderInterval + time.Second

// runWithKeeper runs the worker beside a schedule whose time does not come.
func (l *lab) runWithKeeper(d time.Duration) {
	ctx, cancel := context.WithTimeout(l.t.Context(), d)
	defer cancel()
	k := snapshots.Keeper{Schedule: snapshots.Config{At: []string{"23:00"}}.Schedule(), Save: l.Scheduled, Log: l.Log}
	k.Due, k.CatchUp = l.LacksSnapshot, l.CatchUp
	var keeping sync.WaitGroup
	keeping.Go(func() { _ = k.Run(ctx) }) // it ends with the context
	l.run(d)
	keeping.Wait()
}

func (l *lab) wantBackup(why string, saves int, places ...string) {
	l.t.Helper()
	if f := l.Facts(); !slices.Equal(f.Places, places) || l.saves != saves {
		l.t.Errorf("%s: %d snapshots, and the backup is at %v; want %d and %v", why, l.saves, f.Places, saves, places)
	}
}

func TestLostCopyIsReplaced(t *testing.T) {
	for _, c := range []struct {
		why    string
		change func(*lab)
		saves  int
		places []string
	}{
		{"nothing happens", func(*lab) {}, 1, []string{"h2"}},
		{"the holder sleeps", func(l *lab) { l.h2.before = fails }, 1, []string{"h2"}},
		{"the holder leaves", func(l *lab) { l.left = append(l.left, "h2") }, 1, []string{"h3"}},
		{"another machine has the holder's name", func(l *lab) { clear(l.h2.files) }, 1, []string{"h2"}},
		{"the holder leaves, and the snapshot was pruned", func(l *lab) {
			l.left, l.state.Snapshot.Path = append(l.left, "h2"), l.Dir+"/pruned"
		}, 2, []string{"h3"}},
		{"the holder leaves, and no other host takes it", func(l *lab) { l.left, l.h3.before = append(l.left, "h2"), fails }, 1, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t)
			l.left = []string{bucketURL}
			l.pass(0.5)
			c.change(l)
			l.runWithKeeper(soon)
			l.wantBackup(c.why, c.saves, c.places...)
			if c.places == nil {
				l.failed("not sent to h3")
				return
			}
			l.failed("")
			if holder := map[string]*shelf{"h2": l.h2, "h3": l.h3}[c.places[0]]; len(holder.files) != 1 {
				t.Errorf("%s: the holder has %v", c.why, holder.names())
			}
		})
	}
}

func TestLossIsReportedWithoutSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.pass(0.5)
		l.left, l.state.Snapshot.Path = []string{"h2"}, l.Dir+"/pruned"
		l.run(soon)
		l.failed("is gone, and so is that snapshot")
	})
}

func TestBucketDoesNotHideLostCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.pass(0.5)
		l.left = []string{"h2"}
		l.run(soon)
		l.wantBackup("the holder leaves", 1, bucketURL, "h3")
	})
}

func TestFormerVoterForgetsHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.pass(0.5)
		l.saveErr = snapshots.ErrNoVote
		l.pass(0.5)
		l.left = []string{"h2"}
		l.run(soon)
		l.wantBackup("the holder leaves", 2, bucketURL)
	})
}

func TestReinstalledHolderFailsNoProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.pass(1)
		clear(l.h2.files)
		if f, err := l.Now(t.Context()); err != nil || f.Failed != "" || len(l.h2.files) != 1 {
			t.Errorf("%+v, %v; h2 has %v", f, err, l.h2.names())
		}
	})
}

func TestFirstBackupDoesNotWaitForSchedule(t *testing.T) {
	for why, block := range map[string]func(*lab){
		"no key":        func(l *lab) { l.keyless = true },
		"no other host": func(l *lab) { l.left = []string{"h2", "h3", bucketURL} },
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t)
			block(l)
			if l.runWithKeeper(time.Hour); l.saves > 0 {
				t.Errorf("%d snapshots with %s", l.saves, why)
			}
			l.keyless, l.left = false, nil
			l.runWithKeeper(soon)
			l.wantBackup("after "+why, 1, "h2", bucketURL)
			l.Worker = NewWorker(l.Options)
			l.runWithKeeper(10 * time.Hour)
			l.wantBackup("hours later, and after a restart", 1, "h2", bucketURL)
		})
	}
}

func TestFailingFirstBackupMakesNoStorm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.saveErr = errBroken
		l.runWithKeeper(10 * time.Hour)
		l.failed("no snapshot was saved")
		l.wantBackup("the schedule's three tries", 3)
	})
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.sealErr = errBroken
		l.runWithKeeper(10 * time.Hour)
		l.failed("no bundle was made")
		l.wantBackup("each retry uses the same snapshot", 1)
	})
}

func TestNowWaitsForARunningBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		drilling := make(chan struct{}, 2)
		l.Drill = func(context.Context, string, string) error {
			drilling <- struct{}{}
			time.Sleep(time.Minute)
			return nil
		}
		var running sync.WaitGroup
		running.Go(func() { l.runWithKeeper(time.Hour) })
		defer running.Wait()
		<-drilling
		if f, err := l.Now(t.Context()); err != nil || f.Failed != "" || f.Keys != "digest" {
			t.Errorf("%+v, %v", f, err)
		}
	})
}

func TestRotationBringsAProvenBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.pass(0.5)
		for _, step := range []struct {
			why, secrets string
			saves        int
		}{
			{"an older version made the backup", "first", 2},
			{"nothing changes", "first", 2},
			{"this host lacks the new token", "", 2},
			{"it has the new token", "second", 3},
			{"nothing changes again", "second", 3},
		} {
			l.Secrets = func(context.Context) string { return step.secrets }
			l.Worker = NewWorker(l.Options)
			l.runWithKeeper(soon)
			l.wantBackup(step.why, step.saves, "h2", bucketURL)
			if l.drills != step.saves {
				t.Errorf("%s: %d proofs, want %d", step.why, l.drills, step.saves)
			}
		}
	})
}
