package memtest

import (
	"testing"
	"time"

	"suffrage/membership"
)

// undoAfterDryRun is what a worried owner does: leave mode active, pause, and ask for the undo.
func undoAfterDryRun(s *Sim) {
	s.setMode(membership.DryRun)
	s.pause()
	s.requestUndo()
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

// TestUndoTrapsNoFleet stops the old voter's etcd in each round of a swap, once the new member votes. From then on
// the owner keeps asking for an undo. The fleet must not stay at three of four voters.
func TestUndoTrapsNoFleet(t *testing.T) {
	for _, withK3s := range []bool{false, true} {
		outcomes := map[membership.Outcome]bool{}
		for delay := 0; ; delay++ {
			s := newSim(1, 3, 2)
			if withK3s {
				s.useK3s()
			}
			s.Actor.Slow = 10 * time.Second
			for i := 0; i < 100 && len(s.Voters()) < 4; i++ {
				s.runRound()
			}
			for range delay {
				s.runRound()
			}
			if len(s.Voters()) < 4 {
				break
			}
			old, id := s.Host("h3"), s.Lease.Open.ID
			want := map[bool]membership.Outcome{true: membership.Undone, false: membership.Completed}[old.Fenced]
			s.noteFault(old, "its etcd ends; for good, unless it is fenced")
			old.Running, old.Broken = false, !old.Fenced
			for i := 0; i < 300 && s.Lease.Open != nil; i++ {
				if s.Policy.Undo == nil && membership.WhyNotUndo(s.Controllers[0].gatherInputs()) == nil {
					s.requestUndo()
				}
				s.runRound()
			}
			got := s.History[id].Outcome
			removedFirst := got == membership.Completed && s.Policy.Undo != nil
			if outcomes[got] = true; got != want && !removedFirst || len(s.Voters()) != 3 {
				t.Fatalf("K3s %t, after %d rounds: it ends %q, want %s\n%s", withK3s, delay, got, want, s.Trace(60))
			}
		}
		if len(outcomes) != 2 {
			t.Errorf("K3s %t: the swaps ended only %v", withK3s, outcomes)
		}
	}
}
