package memtest

import (
	"fmt"
	"testing"
)

// endsWith runs 100 rounds, calls script before each, and wants the one operation to end so.
func endsWith(t *testing.T, s *Sim, want string, script func(round int)) {
	t.Helper()
	defer func() {
		if r := recover(); r != nil {
			t.Fatalf("broken: %v\n%s", r, s.Trace(60))
		}
	}()
	for round := range 100 {
		script(round)
		s.runRound()
	}
	if got := fmt.Sprint(s.countOutcomes()); got != want {
		t.Errorf("operations ended %s, want %s\n%s", got, want, s.Trace(60))
	}
}

// The agent ends after it has written the new settings, and before the restart.
func TestRegradeWithoutItsRestart(t *testing.T) {
	s := newSim(1, 3, 2)
	regrading[0].begin(s)
	h := s.Host("h3")
	h.agentLoss = 3
	endsWith(t, s, "map[completed:1]", func(int) { s.maybeRepair(h, 1) })
}

// A swap is undone while its new server has started but not joined, and that host's agent is silent.
// The server joins much later.
func TestEveryStepBackWaitsForASilentAgent(t *testing.T) {
	s := newSim(1, 3, 1)
	s.useK3s()
	h := s.Host("h4")
	h.Stuck = true
	endsWith(t, s, "map[undone:1]", func(round int) {
		switch {
		case h.Running && h.Agent && h.Stuck:
			s.noteFault(h, "its agent dies")
			h.Agent = false
			pinned(s)
		case round == 50:
			h.Stuck = false
		case round == 52:
			s.maybeRepair(h, 1)
		}
	})
}
