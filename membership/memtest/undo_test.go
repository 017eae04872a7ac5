package memtest

import (
	"testing"
	"time"

	"suffrage/membership"
)

// undoAfterDryRun is what a worried owner does: leave mode active, pause, and ask for the undo a minute later.
func undoAfterDryRun(s *Sim) {
	s.setMode(membership.DryRun)
	s.pause()
	s.late = append(s.late, lateCall{s.Now.Add(time.Minute), "the owner is back", s.requestUndo})
}

// TestUndoAtEveryStep asks to undo each kind of operation at each of its steps. It must end undone, unless its
// removal has happened, and leave a healthy fleet. make sim also ends the controller at every point on the way.
func TestUndoAtEveryStep(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	var kinds []kind
	for _, k := range allKinds() {
		atOnce, later := k, k
		atOnce.turn = (*Sim).requestUndo
		later.name, later.turn = k.name+"-in-dry-run", undoAfterDryRun
		if k.name != "dead-silent" { // it differs from dead-etcd only in its turn
			kinds = append(kinds, atOnce, later)
		}
	}
	everyKind(t, kinds, func(t *testing.T, k cachedKind, turn string) {
		points, _ := run(t, k, turn)
		for i := 1; simulating() && turn != "" && i <= points; i++ {
			run(t, k, turn, fault{"crash", i})
		}
	})
}
