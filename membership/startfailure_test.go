package membership

import (
	"strings"
	"testing"
	"time"
)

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
	op := Operation{ID: "op", Out: "h3", In: "h4", Outcome: Undone, Called: testNow.Add(-20 * time.Minute), Ended: testNow.Add(-11 * time.Minute),
		TurnedBack: drainTimedOut + " within 10m0s: 1 pod with app=ci still running: ci/job-7"}
	if d := decideAfter(t, op); d.Key() != "plan h3>h4" {
		t.Errorf("got %s", d)
	}
}
