package membership

import (
	"slices"
	"strings"
	"testing"
)

// withSlowFollower returns a fleet on a LAN in which h3's fsyncs take 80 ms, with further changes.
func withSlowFollower(t *testing.T, lines ...string) *fleet {
	f := newFleet(3, 1)
	for _, line := range append([]string{"delays", "wal_fsync h3 300x80ms", "days"}, lines...) {
		if err := f.apply(line); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

func TestWriteTimesNameASlowServer(t *testing.T) {
	d := Decide(withSlowFollower(t).inputs())
	if got := d.Leadership.String(); !strings.HasPrefix(got, "a write takes 2.80 ms with h1 as the leader (155 ms for h3's clients)") {
		t.Error(got)
	}
	if got := d.Destination.Gain(); got != "a write would take 2.67 ms instead of 53.5 ms (155 ms for h3's clients)" {
		t.Error(got)
	}
	for _, line := range []string{"silent h3 1h", "wal_fsync h3 300x8ms"} {
		l := Decide(withSlowFollower(t, line).inputs()).Leadership
		if slices.ContainsFunc(l.Writes, func(w WriteTime) bool { return w.Slowest.Host != "" }) {
			t.Errorf("%s: %s", line, l)
		}
	}
}

func TestOperationRecordsTheWorstFsync(t *testing.T) {
	f := withSlowFollower(t, "swapped 20m", "delays")
	op := f.in.Operations[0]
	op.WorstAfter = nil
	op, _ = Measured(f.inputs(), op)
	if before, after := op.WorstFsync(); before == nil || after == nil || *before != 0.08 || *after != 0.002 {
		t.Errorf("want 80 ms before and 2 ms after, got %+v", op.Figures)
	}
}
