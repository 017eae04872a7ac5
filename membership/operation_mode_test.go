package membership

import "testing"

func TestWhatEachModeDoesToAnOpenOperation(t *testing.T) {
	const untouched, joined = "open h3 h4", "joined h4 voter 3m"
	for _, c := range []struct {
		lines      []string
		mayAct     bool
		turnedBack string
	}{
		{[]string{untouched, "mode active"}, true, ""},
		{[]string{untouched, "mode dry-run"}, true, "the mode became dry-run before anything was changed"},
		{[]string{untouched, "mode lead"}, true, "the mode became lead before anything was changed"},
		{[]string{untouched, joined, "mode dry-run"}, true, ""},
		{[]string{untouched, joined, "mode lead"}, true, ""},
		{[]string{untouched, "older", "mode dry-run"}, false, ""},
		{[]string{untouched, joined, "older", "mode lead"}, false, ""},
		{[]string{untouched, joined, "mode newer"}, false, ""},
		{[]string{untouched, joined, "mode dry-run", "error no quorum"}, false, ""},
	} {
		in := script(t, c.lines...).inputs()
		if d := Decide(in); d.MayAct() != c.mayAct || in.MayAct() != c.mayAct || d.Operation.TurnedBack != c.turnedBack {
			t.Errorf("%q: may act %t, undone for %q\n%s", c.lines, d.MayAct(), d.Operation.TurnedBack, d)
		}
	}
}

func TestPermittedOperationBeginsInDryRun(t *testing.T) {
	f := script(t, "open h3 h4", "mode dry-run")
	f.in.Open.permit()
	if d := Decide(f.inputs()); !d.MayAct() || d.Step == nil || d.Step.Verb != AddLearner {
		t.Errorf("want it to go on:\n%s", d)
	}
}

// Dry-run stops no K3s, also if the mode changes right after the clean-up of a returned server was stored.
func TestCleanUpDoesNotBeginInDryRun(t *testing.T) {
	for mode, want := range map[string]Verb{Active: Retire, DryRun: Finish} {
		if d := Decide(script(t, "clearing h5", "returned h5", "mode "+mode).inputs()); d.Step == nil || d.Step.Verb != want {
			t.Errorf("in mode %s, want %s:\n%s", mode, want, d)
		}
	}
}
