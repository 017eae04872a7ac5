package membership

import (
	"reflect"
	"slices"
	"testing"

	"suffrage/fitness"
	"suffrage/membership/reason"
)

func TestFactsAreStoredWhole(t *testing.T) {
	all := facts{
		goal: Goal{Voters: []string{"h1", "h4"}, Beside: []string{"h1"}, Tolerated: []fitness.Signal{fitness.WALFsync},
			Gain: true, Partial: true, Best: true},
		acceptedMemory: []string{"h2"}, permitted: true, ranActive: true, predicted: 45,
		fsyncBefore: new(fitness.Figure(0.1)), fsyncAfter: new(fitness.Figure(0)), writes: WriteTimes{1, 2, 3, 4},
		levels:   []keptLevel{{incomingLevel, fitness.WALFsync, 1, 2}, {undoneLevel, fitness.Memory, 4, 3}},
		undoKind: reason.DrainTimedOut, storedBy: "h3", failedBeforeFence: "h3", missedCheck: &hostEvent{"h4", testNow},
		undo:        []undoStage{{string(Fence), hostEvent{"h4", testNow}}, {movingClients, hostEvent{"h4", testNow}}},
		replacement: &replacement{hostEvent{"h3", testNow}, "h4"},
	}
	for field, value := range reflect.ValueOf(all).Fields() {
		if value.IsZero() {
			t.Errorf("this test leaves out the fact %s", field.Name)
		}
	}

	others := []Datum{{Name: "rtt", Value: 0.3}, {Name: "goal_of_a_later_release", Value: 7}}
	op := Operation{Figures: slices.Clone(others)}
	op.updateFacts(func(f *facts) { *f = all })
	if got := op.facts(); !reflect.DeepEqual(got, all) {
		t.Errorf("got  %+v\nwant %+v", got, all)
	}
	if op.updateFacts(func(f *facts) { *f = facts{} }); !slices.Equal(op.Figures, others) {
		t.Errorf("without facts the figures are %+v, want %+v", op.Figures, others)
	}
}

// The controller writes the journal when the operation differs, so an update that changes nothing must keep the order.
func TestUnchangedFactsKeepTheirOrder(t *testing.T) {
	stored := []Datum{{Name: "goal_ran_active", Value: 1, Unit: "1"}, {Name: "goal_gain", Value: 1, Unit: "1"}, {Name: "rtt"}}
	op := Operation{Figures: slices.Clone(stored)}
	if op.recordMode(Active); !slices.Equal(op.Figures, stored) {
		t.Errorf("got %+v", op.Figures)
	}
}
