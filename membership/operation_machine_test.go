package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
)

// script makes a fleet from lines of a script.
func script(t *testing.T, lines ...string) *fleet {
	t.Helper()
	f := newFleet(3, 2)
	for _, l := range lines {
		if err := f.apply(l); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

// Four voters, each up or down. The outgoing one is removed only if all others answer. It may
// itself be down.
func TestRemovalBesideTheDead(t *testing.T) {
	voters := []string{"h1", "h2", "h3", "h4"} // h3 leaves, h4 is new
	for down := range 16 {
		lines := []string{"open h3 h4", "joined h4 voter 3m", "soaked 2m", "server h3 fenced"}
		var dead []string
		for i, v := range voters {
			if down&(1<<i) != 0 {
				lines = append(lines, "silent "+v+" 5s")
				dead = append(dead, v)
			}
		}
		d := Decide(script(t, lines...).inputs())
		proceeds := d.Step != nil && d.Step.Verb == RequestRemoval
		want := len(dead) == 0 || slices.Equal(dead, []string{"h3"})
		if proceeds != want {
			t.Errorf("down %v: removal asked for is %t, want %t\n%s", dead, proceeds, want, d)
		}
		if d.Step != nil && d.Step.Changes() && d.Step.Verb != Unfence && !proceeds {
			t.Errorf("down %v: %s", dead, d.Step)
		}
	}
}

// later is the fleet some time after an act was decided.
func (f *fleet) later(d Decision, t time.Duration, lines ...string) Decision {
	f.in.Open, f.in.Previous = d.Operation, d.Remember()
	f.in.Now = f.in.Now.Add(t)
	f.in.View.At = f.in.Now
	for _, l := range lines {
		if err := f.apply(l); err != nil {
			panic(err)
		}
	}
	return Decide(f.inputs())
}

// If voters become unhealthy after the removal has begun, the operation waits as long as before
// it, counted from the interruption. Then it is undone.
func TestRemovalBreaksOff(t *testing.T) {
	f := script(t, "open h3 h4", "joined h4 voter 2h", "step soak 2h", "soaked 1h")
	d := Decide(f.inputs())
	if d.Step == nil || d.Step.Verb != Fence {
		t.Fatalf("want the fence:\n%s", d)
	}
	d = f.later(d, time.Minute, "rtt h1 h2 300xlost", "called 1m")
	for range 2 {
		if d.Kind != Refused || d.Refusals[0].Code != PairUnreachable {
			t.Fatalf("want pair-unreachable:\n%s", d)
		}
		d = f.later(d, maxExtraVoterTime/2+time.Minute)
	}
	if !strings.HasPrefix(d.Operation.TurnedBack, "the voters did not stay healthy for a full soak within 1h0m0s") {
		t.Errorf("want it to turn back:\n%s", d)
	}
}

// The new member has its full time to join. What the operation waited for earlier does not
// count.
func TestNewcomerHasItsTime(t *testing.T) {
	f := script(t, "open h3 h4", "silent h1 10s")
	d := Decide(f.inputs())
	if d.Kind != Refused {
		t.Fatalf("want it held:\n%s", d)
	}
	d = f.later(d, time.Minute, "answers h1")
	if d.Step == nil || d.Step.Verb != AddLearner {
		t.Fatalf("want add-learner:\n%s", d)
	}
	f.in.Open = d.Operation
	f.joined("h4", true, d.Operation.stepBegan("join"))
	f.server("h4", []string{"stopped"})
	if d = f.later(d, 5*time.Second); d.Step == nil || d.Step.Verb != StartMember {
		t.Errorf("want its etcd started:\n%s", d)
	}
}

// One of n voters is unfit. Nothing is planned when n is below three or even.
func TestPlanByNumberOfVoters(t *testing.T) {
	for n := 1; n <= 7; n++ {
		f := newFleet(n, 2)
		f.in.Policy.Target, f.in.Policy.Maximum = max(3, n-1+n%2), 9
		if err := f.apply("wal_fsync h1 300x30ms"); err != nil {
			t.Fatal(err)
		}
		d := Decide(f.inputs())
		if want := n >= 3 && n%2 == 1; (d.Plan != nil) != want {
			t.Errorf("%d voters: planned is %t, want %t\n%s", n, d.Plan != nil, want, d)
		}
		if n < 3 && !strings.Contains(d.String(), "below-minimum") {
			t.Errorf("%d voters: not below-minimum\n%s", n, d)
		}
	}
}

// If the operation is read back from the journal, the same act is decided again.
func TestOperationIsWrittenBeforeTheAct(t *testing.T) {
	f := script(t, "open h3 h4")
	for range 3 {
		in := f.inputs()
		d := Decide(in)
		if d.Step == nil || d.Step.Verb != AddLearner {
			t.Fatalf("want add-learner:\n%s", d)
		}
		if d.Operation.Called.IsZero() || d.Operation.stepBegan("join").IsZero() {
			t.Fatalf("the intent is not in the operation: %+v", d.Operation)
		}
		if len(d.Operation.Steps) != 2 {
			t.Fatalf("steps %+v", d.Operation.Steps)
		}
		f.in.Open = d.Operation
	}
}

// A step has one record, however often the operation returns to it.
func TestStepsDoNotGrow(t *testing.T) {
	op := Operation{}
	for i := range 100 {
		op.enterStep([]string{"join", "promote", "soak"}[i%3], testNow.Add(time.Duration(i)*time.Second))
		open := 0
		for _, s := range op.Steps {
			if s.Ended.IsZero() {
				open++
			}
		}
		if open != 1 || len(op.Steps) > 3 {
			t.Fatalf("%d steps, %d open", len(op.Steps), open)
		}
	}
}

// The worst round trip after an operation is known when every pair of the remaining voters has
// a full window, and not earlier.
func TestMeasured(t *testing.T) {
	ended := func(f *fleet) Operation {
		op := Operation{ID: "op", ClusterID: "c1", Outcome: Completed}
		for _, m := range f.in.View.Members {
			op.MembersAfter = append(op.MembersAfter, m.ID)
		}
		return op
	}
	for _, c := range []struct {
		why   string
		lines []string
		spoil func(*Operation)
		want  bool
	}{
		{why: "all windows are full", want: true},
		{why: "a pair has too few samples", lines: []string{"rtt h1 h2 99x20ms"}},
		{why: "one direction was not measured", lines: []string{"unmeasured rtt h2 h1"}},
		{why: "the voters are others by now", lines: []string{"removed h3"}},
		{why: "the list was not read", lines: []string{"error no quorum"}},
		{why: "it was undone", spoil: func(op *Operation) { op.Outcome = Undone }},
		{why: "it is of another cluster", spoil: func(op *Operation) { op.ClusterID = "c0" }},
		{why: "it is known", spoil: func(op *Operation) { op.WorstAfter = new(fitness.Figure) }},
	} {
		f := newFleet(3, 2)
		op := ended(f)
		if c.spoil != nil {
			c.spoil(&op)
		}
		for _, l := range c.lines {
			if err := f.apply(l); err != nil {
				t.Fatal(err)
			}
		}
		got, ok := Measured(f.inputs(), op)
		if ok != c.want {
			t.Errorf("%s: measured is %t, want %t", c.why, ok, c.want)
		}
		if ok && fmt.Sprint(*got.WorstAfter) != "0.02" {
			t.Errorf("%s: %v, want 0.02", c.why, *got.WorstAfter)
		}
	}
}

// K3s's server joins by itself. It refuses an order to start that names a member.
func TestStartOfK3sNamesNoMember(t *testing.T) {
	for _, flavour := range []string{K3s, ""} {
		f := newFleet(3, 2)
		f.in.Policy.Flavour = flavour
		for _, line := range []string{"open h3 h4", "joined h4 learner 5s", "server h4 stopped"} {
			if err := f.apply(line); err != nil {
				t.Fatal(err)
			}
		}
		d := Decide(f.inputs())
		if d.Step == nil || d.Step.Verb != StartMember || (d.Step.Member == "") != (flavour == K3s) {
			t.Errorf("flavour %q: %+v", flavour, d.Step)
		}
	}
}

func TestSnapshotPrefersAVoterWithRoom(t *testing.T) {
	for full, want := range map[string]string{"": "h2", "h2 h3": "h1", "h1 h2 h3": "h2"} { // h1 leads
		f := script(t, "open h3 h4")
		f.in.Open.Snapshot = nil
		for _, host := range strings.Fields(full) {
			f.in.View.host(host).Facts.SnapshotRoom = new(int64(99 << 20))
		}
		if d := Decide(f.inputs()); d.Step == nil || d.Step.Verb != SaveSnapshot || d.Step.Host != want {
			t.Errorf("no room on %q: want a snapshot on %s:\n%s", full, want, d)
		}
		if got := Saver(f.inputs()); got == "" || !strings.Contains(full, want) && got != want {
			t.Errorf("no room on %q: a rollout saves on %q, want %s", full, got, want)
		}
	}
}
