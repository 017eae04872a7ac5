package membership

import (
	"slices"
	"testing"
)

func TestOperationRecordsWhatThePlanPromised(t *testing.T) {
	in := withSlowFollower(t).inputs()
	d := Decide(in)

	got := Begin(in, *d.Plan, 1, ByController, "https://h4:2380").WriteTimes()

	want := WriteTimes{Before: d.Destination.Before.Write, Promised: d.Destination.After.Write}
	if got != want || got.Promised == 0 {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestFirstOfSeveralSwapsRecordsBothPromises(t *testing.T) {
	f := newFleet(3, 3)
	for _, line := range []string{"election 5s", "delays 70ms 80ms 90ms", "days", "best"} {
		if err := f.apply(line); err != nil {
			t.Fatal(err)
		}
	}
	in := f.inputs()
	d := Decide(in)

	got := Begin(in, *d.Plan, 1, ByController, "https://h4:2380").WriteTimes()

	if got.AtDestination != d.Destination.After.Write || got.Promised <= got.AtDestination {
		t.Errorf("got %+v for %s", got, d.Destination)
	}
}

// The records stay the same here, and only the windows change.
func TestWriteTimeSinceComesFromTheWindows(t *testing.T) {
	f := withSlowFollower(t, "swapped 20m", "delays")
	in := f.inputs()
	op := in.Operations[0]
	op.WorstAfter, op.Figures = nil, nil
	fast, _ := Measured(in, op)

	in.Readings = slices.Clone(in.Readings)
	for i := range in.Readings {
		if in.Readings[i].Peer != "" {
			in.Readings[i].P50 += 0.02
		}
	}
	slow, _ := Measured(in, op)

	if a, b := fast.WriteTimes().Since, slow.WriteTimes().Since; a == 0 || b < a+0.02 {
		t.Errorf("%v s with fast windows, and %v s with round trips that take 20 ms more", a, b)
	}
}
