package view

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

func TestSwapIsJudgedByItsReason(t *testing.T) {
	for _, c := range []struct {
		reason     string
		fsyncAfter fitness.Figure // 0: an older version ran the swap
		want       string
		lowered    *bool
	}{
		{"wal_fsync", 0.002, "fsync 100 ms → 2.00 ms", new(true)},
		{"expected_cost", 0.002, "fsync 100 ms → 2.00 ms", new(true)},
		{"wal_fsync", 0.1, "fsync 100 ms → 100 ms, NOT lowered", new(false)},
		{"wal_fsync", 0, "-", nil},
		{"memory", 0.1, "1.00 ms → 1.10 ms", new(false)},
		{"rtt", 0.002, "1.00 ms → 1.10 ms, NOT lowered", new(false)},
	} {
		op := membership.Operation{Out: "h3", In: "h4", Figures: []membership.Datum{{Name: c.reason}},
			WorstBefore: new(fitness.Figure(0.001)), WorstAfter: new(fitness.Figure(0.0011))}
		if c.fsyncAfter > 0 {
			op.Figures = append(op.Figures,
				membership.Datum{Name: "goal_fsync_before", Value: 0.1}, membership.Datum{Name: "goal_fsync_after", Value: c.fsyncAfter})
		}
		r := NewOperationRecord(op, time.Time{})
		var out strings.Builder
		r.Print(&out)
		if got := WorstChange(op); got != c.want || !reflect.DeepEqual(r.WorstLowered, c.lowered) {
			t.Errorf("a swap because of %s: %q, want %q; or worst_lowered is wrong", c.reason, got, c.want)
		}
		if strings.Contains(out.String(), "futile") != (c.reason == "rtt") ||
			strings.Contains(out.String(), "did not improve") != strings.Contains(c.want, "NOT") {
			t.Errorf("a swap because of %s:\n%s", c.reason, &out)
		}
	}
}
