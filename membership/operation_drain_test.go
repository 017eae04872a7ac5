package membership

import (
	"testing"
	"time"
)

// The time in which a guard refused does not count for the pods. A guard that comes and goes cannot
// keep the operation open for ever.
func TestDrainTimeoutAfterARefusal(t *testing.T) {
	for _, tt := range []struct {
		note  string
		begun time.Duration // the operation, that long ago
		again bool
	}{
		{"voter-not-responding(h2): its etcd does not answer", 9 * time.Minute, true},
		{"voter-not-responding(h2): its etcd does not answer", 11 * time.Minute, false},
		{"drain h3: 1 pod still ending: shop/db-0", 9 * time.Minute, false},
	} {
		f := newFleet(3, 2)
		for _, line := range []string{"regrading h3 etcd-only", "by anna", "checks *", "drains h3", "draining 9m", "delayed " + tt.note} {
			if err := f.apply(line); err != nil {
				t.Fatal(err)
			}
		}
		f.in.Open.Begun = f.in.Now.Add(-tt.begun)
		d := Decide(f.inputs())
		if d.Step == nil || d.Step.Verb != Drain || d.Operation.stepBegan(drainStep).Equal(f.in.Now) != tt.again {
			t.Errorf("%+v: the drain began at %s:\n%s", tt, d.Operation.stepBegan(drainStep), d)
		}
	}
}

// The timeout starts again whenever a swap comes back to its drain, but not while it stays there.
func TestDrainTimeoutAfterTheSoak(t *testing.T) {
	for steps, again := range map[string]bool{"step drain 9m": false, "step drain 9m; step soak 1m": true} {
		f := newFleet(3, 2)
		f.mustApply(t, "soaked-swap h3 h4; drains h3; "+steps)
		d := Decide(f.inputs())
		if d.Step == nil || d.Step.Verb != Drain || d.Operation.stepBegan(drainStep).Equal(f.in.Now) != again {
			t.Errorf("%s: the drain began at %s:\n%s", steps, d.Operation.stepBegan(drainStep), d)
		}
	}
}

func TestUncordon(t *testing.T) {
	drained := []StepRecord{{Name: drainStep, Begun: testNow}}
	own := Downtime{Since: testNow}.ID()
	swap := Operation{Out: "h3", In: "h4", Steps: drained}
	forMemory := Operation{Regrade: "h3", To: "etcd-only", By: ByController, Steps: drained}
	for _, tt := range []struct {
		name    string
		op      Operation
		outcome Outcome
		want    string // the mark that is lifted on h3
	}{
		{"a swap frees an etcd-only server too", swap, Completed, CordonEtcdOnly},
		{"an undone swap lifts only its own cordon", swap, Undone, own},
		{"so does a stopped one", swap, Stopped, own},
		{"an undone swap without a drain", Operation{Out: "h3", In: "h4"}, Undone, ""},
		{"a step down for memory keeps the cordon", forMemory, Completed, ""},
		{"unless it is undone", forMemory, Undone, CordonEtcdOnly},
		{"the owner's step down", Operation{Regrade: "h3", To: "etcd-only", By: "anna", Steps: drained}, Completed, own},
		{"a step up", Operation{Regrade: "h3", To: "full"}, Completed, CordonEtcdOnly},
		{"an undone step up", Operation{Regrade: "h3", To: "full"}, Undone, ""},
		{"a dead host may be in maintenance", Operation{Out: "h3", Dead: true}, Completed, ""},
	} {
		tt.op.Begun = testNow
		if host, mark := tt.op.Uncordon(tt.outcome); mark != tt.want || (host == "h3") != (mark != "") {
			t.Errorf("%s: lifts %q on %q, want %q", tt.name, mark, host, tt.want)
		}
	}
	if own >= CordonEtcdOnly {
		t.Errorf("lifting %q would not lift %q", CordonEtcdOnly, own)
	}
}
