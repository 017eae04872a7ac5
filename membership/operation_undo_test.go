package membership

import (
	"strings"
	"testing"
	"time"

	"suffrage/membership/reason"
)

func requestUndo(f *fleet) {
	f.in.Policy.Undo = &Stop{Operation: f.in.Open.ID, By: "anna", At: f.in.Now, Reason: "wrong host"}
}

// The owner left mode active and paused while an older controller had fenced the old voter, and requested its removal.
func TestUndoLiftsTheFenceAfterTheWithdrawal(t *testing.T) {
	f := script(t, "open h3 h4", "joined h4 voter 3m", "soaked 2m",
		"step remove 5s", "server h3 fenced", "asked 5s", "older", "mode dry-run", "paused")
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
		swap + "server h3 fenced stopped; silent h3 1m":               "", // only the undo lets it start again
		swap + "silent h3 1m; agent h3 1m; turned h3 was pinned":      "",
		swap + "silent h3 1m; agent h3 1m":                            "it has to finish, because h3 does not answer, so the quorum may need the vote of h4",

		swap + "server h3 stopped; silent h3 1m":              "h3 does not answer",
		swap + "server h3 fenced running; silent h3 1m":       "h3 does not answer",
		swap + "server h3 fenced stopped aside; silent h3 1m": "h3 does not answer",
		swap + "server h2 fenced stopped; silent h2 1m":       "h2 does not answer",
		swap + "silent h4 1m":                                 "",
		"growing h4 5; joined h4 voter 3m; silent h2 1m":      "h2 does not answer",
		"k3s; open h3 h4; joined h4 learner 5s; silent h3 1m": "h3 does not answer",

		swap + "removed h3":                      "only the last steps are left",
		swap + "removed h3; older; mode dry-run": "mode dry-run holds the operation; to let it finish: suffrage mode active",
		swap + "removed h2":                      "m-h2 was removed; check the members, then: suffrage operations stop",
		swap + "error no quorum":                 "no quorum: suffrage status",
		"burying h3; removed h3":                 "it has to finish, because the member of h3 is removed",
		"clearing h5":                            "it has to finish, because the member of h5 is removed",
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

const slowServer = "host h4: start-member: failed: agent: get K3s's settings from host h2 at 10.0.0.2:7400: no answer in time"

// failStart returns the ended operation of a swap whose order to start h4 failed with an error.
func failStart(t *testing.T, err, changes string) Operation {
	t.Helper()
	f := newFleet(3, 1)
	f.mustApply(t, "k3s; open h3 h4; step join 40s; called 5s; delayed start-member h4: "+err+"; "+changes)
	op := End(f.in, *Decide(f.inputs()).Operation, Undone)
	op.Ended = op.Ended.Add(-11 * time.Minute) // the cooldown is over
	return op
}

// decideAfter is the decision after these operations, while h3 is still unfit.
func decideAfter(t *testing.T, ended ...Operation) Decision {
	t.Helper()
	f := newFleet(3, 1)
	f.mustApply(t, "k3s; wal_fsync h3 300x30ms")
	f.in.Operations = ended
	return Decide(f.inputs())
}

func TestFailedStartBlamesTheRightHost(t *testing.T) {
	for _, tc := range []struct{ name, err, changes, reason, next string }{
		{"a server is slow", slowServer, "failed start-member h4 " + slowServer,
			"h2 did not send K3s's settings to h4: " + slowServer + "; on h2: ", "plan h3>h4"},
		{"another controller saw the error", slowServer, "",
			"h2 did not send K3s's settings to h4: ", "plan h3>h4"},
		{"the standby's own disk", "read-only file system", "failed start-member h4 read-only file system",
			"the order to start h4 failed: read-only file system; on h4: ", "refused quarantine(h4)"},
		{"a later order started K3s, which ended", slowServer, "server h4 voter unfenced",
			"the etcd of h4 did not start within 30s: read K3s's log on h4", "refused quarantine(h4)"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			op := failStart(t, tc.err, tc.changes)
			if !strings.HasPrefix(op.TurnedBack, tc.reason) {
				t.Errorf("undone because %q, want %q", op.TurnedBack, tc.reason)
			}
			if d := decideAfter(t, op); d.Key() != tc.next {
				t.Errorf("afterwards: %s\nwant %s", d, tc.next)
			}
		})
	}
}

// No quarantine slows these attempts down, so the pause between them has to grow.
func TestFailedStartsPause(t *testing.T) {
	op := failStart(t, slowServer, "")
	if d := decideAfter(t, op, op); d.Key() != "refused cooldown()" || !strings.Contains(d.Refusals[0].Detail, "h2 did not send") {
		t.Errorf("got %s", d)
	}
}

func TestFailedDrainQuarantinesNobody(t *testing.T) {
	op := Operation{ID: "op", Out: "h3", In: "h4", Outcome: Undone,
		Called: testNow.Add(-20 * time.Minute), Ended: testNow.Add(-11 * time.Minute),
		TurnedBack: "the drain did not finish within 10m0s: 1 pod with app=ci still running: ci/job-7"}
	if d := decideAfter(t, op); d.Key() != "plan h3>h4" {
		t.Errorf("got %s", d)
	}
}

// The owner's words are part of the stored sentence, and must not pass for a reason that excuses the new host.
func TestUndoIsJudgedByItsKind(t *testing.T) {
	f := newFleet(3, 1)
	f.open("h3", "h4")
	requestUndo(f)
	f.in.Policy.Undo.Reason = "h2 did not send K3s's settings to h4"
	op := *Decide(f.inputs()).Operation
	if op.undoKind() != reason.Requested || op.excusesNewcomer() {
		t.Errorf("%q has the kind %q, and excuses h4: %t", op.TurnedBack, op.undoKind(), op.excusesNewcomer())
	}

	op.markUndone(&reason.Undo{Kind: reason.DrainTimedOut})
	if op.TurnedBack = "the same in other words"; !op.excusesNewcomer() {
		t.Error("a failed drain does not excuse h4")
	}
	if op.unmarkUndone(); op.undoKind() != "" {
		t.Errorf("an operation that goes on has the kind %q", op.undoKind())
	}

	if stored := (Operation{TurnedBack: "h2 did not send K3s's settings to h4: timeout"}); !stored.excusesNewcomer() {
		t.Error("an operation of the last release does not excuse h4")
	}
}
