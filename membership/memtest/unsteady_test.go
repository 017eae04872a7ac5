package memtest

import (
	"os"
	"slices"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// crashSeeds returns so many seeds in which voters crash at random. It returns none if SUFFRAGE_SEED names the only one
// to run.
func crashSeeds(n int) (seeds []int64) {
	if os.Getenv("SUFFRAGE_SEED") != "" {
		return nil
	}

	for i := range n {
		seeds = append(seeds, firstCrashSeed+firstSeed()+int64(i))
	}
	return seeds
}

// keepCrashing lets a voter crash so often that it is never steady.
func (s *Sim) keepCrashing(h *Host) {
	s.beginCrashing(h, s.Policy.Window(), 3*s.Policy.Window()-2*roundTime)
}

// tryUntil runs rounds until done is true. It returns the broken invariant, or says that the rounds are over.
func (s *Sim) tryUntil(rounds int, done func() bool) (failure string) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case Violation:
			failure = "broken: " + string(r)
		default:
			panic(r)
		}
	}()
	for range rounds {
		if s.runRound(); done() {
			return ""
		}
	}
	d, _ := s.lastDecision()
	return "it does not end: " + d.String()
}

// checkQuorumAnswers fails if the voters that answer are no quorum.
func (s *Sim) checkQuorumAnswers() {
	voters := s.Voters()
	if answering := slices.DeleteFunc(s.Voters(), func(m *Member) bool { return !s.answers(m) }); len(answering) <= len(voters)/2 {
		s.check.fail("only %d of %d voters answer", len(answering), len(voters))
	}
}

// h2 keeps crashing and keeps its vote, and nothing else fails. So only a step of Suffrage could cost the quorum.
func TestNoStepMeetsACrash(t *testing.T) {
	hasEnded := func(s *Sim) bool { return len(s.History) > 0 && s.Lease.Open == nil }
	for _, c := range []struct {
		name    string
		begin   func(*Sim)
		disturb func(*Sim) // called in each round with an open operation; may be nil
		done    func(*Sim) bool
	}{
		{"swap", (*Sim).useK3s, nil, func(s *Sim) bool { return hasEnded(s) && !s.votesOn(s.Host("h3")) }},
		{"undo", (*Sim).useK3s, undoAtFour, hasEnded},
		{"step down", regrading[0].begin, nil, nil},
		{"step up", regrading[1].begin, nil, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			for seed := range int64(wanted() / 10) {
				s := newSim(seed, 3, 2)
				c.begin(s)
				s.Host("h2").Mark.Pinned = &membership.Say{Value: true, By: "owner"}
				s.keepCrashing(s.Host("h2"))

				end := s.Now.Add(5 * time.Minute)
				failure := s.tryUntil(600, func() bool {
					if s.checkQuorumAnswers(); c.disturb != nil && s.Lease.Open != nil {
						c.disturb(s)
					}
					return c.done != nil && c.done(s) || c.done == nil && s.Now.After(end)
				})
				if failure != "" {
					t.Fatalf("seed %d: %s\n%s", seed, failure, s.Trace(60))
				}
			}
		})
	}
}

// An undo that waited for the end of the crashes would keep that voter's own swap from beginning.
func TestUndoEndsBesideACrashingVoter(t *testing.T) {
	for name, begin := range map[string]func(*Sim){"swap": (*Sim).useK3s, "step down": regrading[0].begin} {
		s := newSim(1, 3, 2)
		begin(s)
		failure := s.tryUntil(100, func() bool { return s.Host("h3").runs == fitness.EtcdOnly })
		if failure == "" {
			s.requestUndo()
			s.keepCrashing(s.Host("h2"))
			failure = s.tryUntil(600, func() bool { return !s.votesOn(s.Host("h2")) })
		}
		if failure != "" {
			t.Errorf("%s: %s\n%s", name, failure, s.Trace(60))
		}
	}
}

func TestThreeCrashingVotersGetTheirSwaps(t *testing.T) {
	for seed := range int64(wanted() / 5) {
		s := newSim(seed, 3, 3)
		if s.Host("h3").Bad = false; seed%2 == 1 {
			s.useK3s()
		}
		for _, h := range s.Hosts[:3] {
			s.beginCrashing(h, 2*s.Policy.Window(), 8*s.Policy.Window())
		}

		failure := s.tryUntil(2000, func() bool { return s.Lease.Open == nil && !slices.ContainsFunc(s.Hosts[:3], s.votesOn) })
		if why := s.whyUnhealthy(); failure != "" || why != "" {
			t.Fatalf("seed %d: %s %s\n%s", seed, failure, why, s.Trace(60))
		}
	}
}

// Without this, the simulation could pass although its crashes are harmless.
func TestCrashDuringAStopCostsTheQuorum(t *testing.T) {
	s := newSim(1, 3, 0)
	s.keepCrashing(s.Host("h2"))
	s.runRound()
	s.runRound()
	s.powerOff(s.Host("h3"))
	if failure := s.tryUntil(20, func() bool { return !s.Quorum() }); failure != "" {
		t.Errorf("the quorum holds: %s", failure)
	}
}
