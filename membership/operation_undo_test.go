package membership

import (
	"strings"
	"testing"
	"time"
)

func requestUndo(f *fleet) {
	f.in.Policy.Undo = &Stop{Operation: f.in.Open.ID, By: "anna", At: f.in.Now, Reason: "wrong host"}
}

// The owner left mode active and paused while the old voter was fenced, and its removal was requested.
func TestUndoLiftsTheFenceAfterTheWithdrawal(t *testing.T) {
	f := script(t, "open h3 h4", "joined h4 voter 3m", "soaked 2m", "step remove 5s", "server h3 fenced", "asked 5s", "mode dry-run", "paused")
	f.in.View.Removals = []Removal{{Host: "h3", Member: "m-h3", Operation: f.in.Open.ID}}
	d := Decide(f.inputs())
	if warnings := strings.Join(d.Warnings, "\n"); d.MayAct() || !strings.Contains(warnings, "once it stops: suffrage operations undo") {
		t.Fatalf("want it held, with a warning of the fence:\n%s", d)
	}
	f.in.Policy.Undo = &Stop{Operation: "an earlier one"}
	if d = Decide(f.inputs()); d.MayAct() || d.Operation.TurnedBack != "" {
		t.Fatalf("the request for another operation counts:\n%s", d)
	}
	expect := func(want Verb) {
		t.Helper()
		if !d.MayAct() || d.Step == nil || d.Step.Verb != want || d.Operation.TurnedBack != "anna asked to undo it: wrong host" {
			t.Fatalf("want %s, because of %q:\n%s", want, d.Operation.TurnedBack, d)
		}
	}
	requestUndo(f)
	d = Decide(f.inputs())
	expect(WithdrawRemoval)
	f.in.Policy.Undo, f.in.View.Removals = nil, nil // an older controller has only the journal
	d = f.later(d, time.Second)
	expect(Wait) // somebody may have read the removal request
	waiting := d
	d = f.later(d, callTime)
	expect(Unfence)
	if d = f.later(waiting, 0, "removed h3"); !d.MayAct() || d.Step == nil || d.Step.Verb != Retire {
		t.Errorf("the removal has happened, so want the clean-up:\n%s", d)
	}
}

func TestWhyNotUndo(t *testing.T) {
	const swap = "open h3 h4; joined h4 voter 3m; "
	for lines, want := range map[string]string{
		"open h3 h4": "",
		"open h3 h4; joined h4 learner 5s; silent h3 1m; agent h3 1m": "",
		"growing h4 5; joined h4 voter 3m":                            "",
		"shrinking h3 1":                                              "",
		"burying h3":                                                  "",
		"regrading h3 etcd-only; called 5s":                           "",
		swap + "server h3 fenced; silent h3 1m":                       "", // only the undo lets it start again
		swap + "silent h3 1m; agent h3 1m; turned h3 was pinned":      "",
		swap + "silent h3 1m; agent h3 1m":                            "it has to finish, because h3 does not answer, so the quorum may need the vote of h4",
		swap + "removed h3":                                           "only the clean-up is left; to move the vote back afterwards: suffrage swap h4 h3",
		swap + "removed h3; mode dry-run":                             "mode dry-run holds the operation; to let it finish: suffrage mode active",
		swap + "removed h2":                                           "m-h2 was removed; check the members, then: suffrage operations stop",
		swap + "error no quorum":                                      "no quorum: suffrage status",
		"burying h3; removed h3":                                      "it has to finish, because the member of h3 is removed",
		"clearing h5":                                                 "it has to finish, because the member of h5 is removed",
	} {
		f := script(t, strings.Split(lines, "; ")...)
		why := WhyNotUndo(f.inputs())
		if got := why.Plain(); !strings.Contains(got, want) || (why == nil) != (want == "") {
			t.Errorf("%s: got %q, want %q", lines, got, want)
		}
		if requestUndo(f); why == nil && Decide(f.inputs()).Operation.TurnedBack == "" {
			t.Errorf("%s: the controller does not undo it", lines)
		}
	}
}
