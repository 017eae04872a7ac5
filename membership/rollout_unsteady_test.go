package membership_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/membership"
	"suffrage/membership/rollout"
)

// crash lets a host crash now, so many times.
func (w *rolling) crash(host string, times int) {
	w.Host(host).Crashes = append(w.Host(host).Crashes, slices.Repeat([]time.Time{w.In().Now}, times)...)
}

// runFor takes steps for some time, and returns the last one.
func (w *rolling) runFor(d time.Duration) (last rollout.Step) {
	for end := w.In().Now.Add(d); w.In().Now.Before(end) && w.r.State == rollout.Running; {
		last = w.step()
	}
	return last
}

func (w *rolling) expectWorked(hosts ...string) {
	w.t.Helper()
	if !slices.Equal(w.worked, hosts) {
		w.t.Fatalf("worked on %v, want %v: %+v", w.worked, hosts, w.r)
	}
}

func TestRolloutTakesAnUnsteadyVoterFirst(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
	w.crash("h1", 1) // it leads
	last := w.runFor(14 * time.Minute)
	w.expectWorked("h1", "h4")
	const want = "voter-unsteady(h1): h1 crashed at 1 Mar 12:00 UTC"
	if !strings.HasPrefix(last.Why, want) || !strings.Contains(last.Why, "12:15") {
		t.Errorf("it waits with %q", last.Why)
	}

	w.run()
	w.expectWorked("h1", "h4", "h3", "h2")
}

func TestRolloutStopsIfTheCrashesGoOn(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
	for range 8 {
		w.crash("h2", 1)
		w.runFor(10 * time.Minute)
	}
	w.expectWorked("h2", "h4")
	if w.r.State != rollout.Stopped || !strings.Contains(w.r.Why, "voter-unsteady(h2)") {
		t.Fatalf("%s: %s", w.r.State, w.r.Why)
	}

	again := rollout.New(w.Inputs(), rollout.Rollout{Work: w.r.Work, By: w.r.By, For: w.r.For, AcceptedCrashes: []string{"h2"}})
	w.r = w.r.Continue(again)
	w.crash("h2", 1)
	w.runFor(10 * time.Minute)
	w.expectWorked("h2", "h4", "h3", "h1")
}

func TestAcceptedCrashesExcuseNoOtherVoter(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RestartEtcd, Only: []string{"h1"}, AcceptedCrashes: []string{"h2"}})
	w.crash("h2", 1)
	w.crash("h3", 1)
	if last := w.runFor(5 * time.Minute); !strings.HasPrefix(last.Why, "voter-unsteady(h3)") {
		t.Errorf("%+v", last)
	}
	w.expectWorked()
}

func TestRolloutGoesThroughSeveralUnsteadyVoters(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
	w.crash("h2", 1)
	w.crash("h3", 4)
	w.runFor(14 * time.Minute)
	w.expectWorked("h3", "h2", "h4")
}

func TestDefragmentationWaitsAndRepairDoesNot(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.Defragment})
	w.crash("h2", 1) // its turn is the first
	in := w.Inputs()
	if refusals := w.r.CanDefragment(in); len(refusals) != 1 || refusals[0].Code != membership.VoterUnsteady {
		t.Errorf("the defragmentation has the refusals %v", refusals)
	}

	w.In().View.Alarms = []membership.Alarm{{Member: "m-h1", Kind: "NOSPACE"}}
	if refusals := membership.CanRepair(w.Inputs(), *w.Member("h3")); len(refusals) > 0 {
		t.Errorf("the repair has the refusals %v", refusals)
	}
}
