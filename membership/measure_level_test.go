package membership

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"suffrage/fitness"
)

func TestSeveralTimesWorse(t *testing.T) {
	card := level{0.008, 0.045}
	for name, c := range map[string]struct {
		level
		want bool
	}{
		"an equal card":                {card, false},
		"twice as slow":                {level{0.016, 0.09}, false},
		"two windows with a long tail": {level{0.008, 0.2}, false},
		"fsyncs of a second":           {level{0.008, 1}, true},
		"a failing disk":               {level{0.012, 0.2}, true},
		"a spinning disk":              {level{0.045, 0.12}, true},
		"lost pings":                   {level{0.008, fitness.Inf}, true},
	} {
		if got := c.isSeveralTimesWorse(card); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

// Equal disks never get a second swap, at any speed with and without a vote. A disk that is clearly better gets a vote.
func TestEqualCardsGetOneSwap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		idle, loaded := rapid.IntRange(2, 6).Draw(t, "idle"), rapid.IntRange(15, 300).Draw(t, "loaded")
		hours := rapid.IntRange(1, 1000).Draw(t, "hours")
		f := newFleet(3, 2)
		apply := func(format string, args ...any) {
			if err := f.apply(fmt.Sprintf(format, args...)); err != nil {
				t.Fatal(err)
			}
		}
		apply("%s", rapid.SampledFrom(Placements).Draw(t, "placement"))
		apply("days")
		apply("disk 300x%dms 576x%[1]dms h1 h2 h3", loaded)
		apply("disk 300x%dms 576x%[1]dms h4 h5", idle)
		apply("swapped %dh", hours)

		op, since := f.in.Operations[0], min(hours*fitness.HourWindows, fitness.RecordSize)
		apply("disk 300x%dms %dx%dms,%dx%[1]dms %[5]s", loaded, fitness.RecordSize-since, idle, since, op.In)
		apply("disk 300x%dms %dx%dms,%dx%[1]dms %[5]s", idle, fitness.RecordSize-since, loaded, since, op.Out)
		if d := Decide(f.inputs()); d.Destination != nil || d.WithBest != nil || !d.hasRefusal(Refusal{Code: Futile}) {
			t.Fatalf("want the refusal futile and no destination, got %s", d)
		}

		apply("disk 300x0.9ms 576x0.9ms h5")
		if d := Decide(f.inputs()); d.Plan == nil || d.Plan.In != "h5" || len(d.Destination.Swaps) != 1 {
			t.Fatalf("want one swap to h5, got %s", d)
		}
	})
}
