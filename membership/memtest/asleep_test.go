package memtest

import (
	"fmt"
	"testing"

	"suffrage/membership"
)

// sleepsAtFour lets the outgoing host h3 fall asleep as soon as four vote, and wakes it after 60 rounds. It returns
// how many voted just before that.
func sleepsAtFour(t *testing.T, s *Sim, boots bool) (voters int) {
	t.Helper()
	h, wakes := s.Host("h3"), 0
	endsWith(t, s, "map[completed:1]", func(round int) {
		switch {
		case wakes == 0 && len(s.Voters()) == 4:
			s.noteFault(h, "it falls asleep")
			h.Gone, wakes = true, round+60
		case wakes == 0:
		case round == wakes:
			voters = len(s.Voters())
			s.maybeRepair(h, 1)
			h.Agent = !boots
		case boots && round > wakes && round < wakes+5: // its server restarts again and again before its agent runs
			h.Running = false
		case round == wakes+5:
			s.maybeRepair(h, 1)
		}
	})
	if why := s.whyUnhealthy(); why != "" || !h.isAtRest() || h.swap != "" {
		t.Errorf("%s; h3: %s, stored swap %q\n%s", why, h, h.swap, s.Trace(60))
	}
	return voters
}

func TestEverySleeperIsRemoved(t *testing.T) {
	for _, k3s := range []bool{false, true} {
		for _, boots := range []bool{false, true} {
			t.Run(fmt.Sprintf("k3s %t, boots %t", k3s, boots), func(t *testing.T) {
				s := newSim(1, 3, 1)
				if k3s {
					s.useK3s()
				}
				if voters := sleepsAtFour(t, s, boots); voters != 3 {
					t.Errorf("%d voted while h3 slept\n%s", voters, s.Trace(60))
				}
			})
		}
	}
}

func TestEverySleeperWithAnOlderAgentIsAwaited(t *testing.T) {
	s := newSim(1, 3, 1)
	s.useK3s()
	s.Host("h3").older = true
	if voters := sleepsAtFour(t, s, false); voters != 4 {
		t.Errorf("%d voted while h3 slept\n%s", voters, s.Trace(60))
	}
}

// The controller has journaled the removal of a sleeper, and crashes before it requests that. Then the host wakes up.
// The checker demands that its API server stops first.
func TestSleeperThatWakesBeforeItsRemovalStepsDown(t *testing.T) {
	s := newSim(1, 3, 1)
	s.useK3s()
	h, slept, crashed := s.Host("h3"), false, false
	s.point = func(_ *Controller, name string) {
		if name == "before "+string(membership.RequestRemoval) && h.Gone {
			s.maybeRepair(h, 1)
			crashed = true
			panic(crash{})
		}
	}
	endsWith(t, s, "map[completed:1]", func(int) {
		if !slept && len(s.Voters()) == 4 {
			s.noteFault(h, "it falls asleep")
			h.Gone, slept = true, true
		}
	})
	if !crashed {
		t.Errorf("no controller crashed before the request\n%s", s.Trace(60))
	}
}

// The removal of a sleeper is announced. Then the host wakes up without its agent, and its API server runs again.
func TestEverySleeperThatWakesWithoutItsAgentIsAwaited(t *testing.T) {
	s := newSim(1, 3, 2)
	s.useK3s()
	s.Host("h5").Agent = false // it may have clients, so a removal is announced first
	h, slept, woke := s.Host("h3"), false, 0

	endsWith(t, s, "map[completed:1]", func(round int) {
		switch {
		case !slept && len(s.Voters()) == 4:
			s.noteFault(h, "it falls asleep")
			h.Gone, slept = true, true
		case woke == 0 && s.Removals["h3"] != nil:
			s.noteFault(h, "it wakes up without its agent")
			h.Gone, h.Agent, woke = false, false, round
		case woke > 0 && round == woke+10:
			if !s.votesOn(h) || s.Removals["h3"] != nil {
				t.Errorf("the swap did not wait for the agent\n%s", s.Trace(60))
			}
			s.maybeRepair(h, 1)
		}
	})
}

func TestUndoneSwapIsForgotten(t *testing.T) {
	s := newSim(1, 3, 1)
	h, stored := s.Host("h3"), false
	endsWith(t, s, "map[undone:1]", func(int) {
		if h.swap != "" && !stored {
			stored = true
			pinned(s)
		}
	})
	if !stored || h.swap != "" {
		t.Errorf("h3 stored a swap: %t; now it has %q", stored, h.swap)
	}
}
