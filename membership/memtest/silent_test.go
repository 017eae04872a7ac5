package memtest

import (
	"fmt"
	"testing"
	"time"

	"suffrage/membership"
)

// silentFleet is a fleet of three voters, of which h3 is silent.
type silentFleet struct{ isK3s, isOff bool }

var silentFleets = []silentFleet{{false, true}, {false, false}, {true, true}, {true, false}}

func (f silentFleet) String() string { return fmt.Sprintf("k3s %t, off %t", f.isK3s, f.isOff) }

func (f silentFleet) start(standbys int, left time.Duration) *Sim {
	s := newSim(1, 3, standbys)
	if f.isK3s {
		s.useK3s()
	}
	s.orderReplacement()
	s.presetSilence(s.Host("h3"), f.isOff, left)
	return s
}

// hasTolerance reports whether three voters or more answer, and no operation is open.
func (s *Sim) hasTolerance() bool {
	return s.Lease.Open == nil && s.countVoters(func(h *Host) bool { return s.Member(h.Data) != nil && s.answers(s.Member(h.Data)) }) >= 3
}

// failOnViolation turns a broken invariant into a failure of the test. Defer it.
func (s *Sim) failOnViolation(t *testing.T, what string) {
	t.Helper()
	if r := recover(); r != nil {
		v, isViolation := r.(Violation)
		if !isViolation {
			panic(r)
		}
		t.Fatalf("%s: %s\n%s", what, v, s.Trace(80))
	}
}

func (s *Sim) runFor(d time.Duration) {
	for range d / roundTime {
		s.runRound()
	}
}

func switchOn(s *Sim, h *Host) {
	h.Broken = false
	s.maybeRepair(h, 1)
}

// The whole wait, with nothing preset. The old host then comes back as a standby, however often its server starts.
func TestSilentVoterIsReplacedInTime(t *testing.T) {
	for _, f := range silentFleets {
		t.Run(f.String(), func(t *testing.T) {
			s := f.start(2, silenceLimit)
			defer s.failOnViolation(t, "no fault")
			began, h3 := s.Now, s.Host("h3")
			s.runUntil(t, "three voters answer", s.hasTolerance)
			if late := s.Now.Sub(began) - silenceLimit; late < 0 || late > 5*time.Minute {
				t.Errorf("the tolerance is back %s after the order's time\n%s", late, s.Trace(60))
			}

			s.Controllers[0].Down, s.Controllers[1].Down = s.Now.Add(time.Minute), s.Now.Add(time.Minute)
			switchOn(s, h3)
			for range 5 {
				s.runRound()
				h3.Running = false
			}
			s.runUntil(t, "h3 is a standby", func() bool { return h3.isAtRest() && s.Lease.Open == nil })
			if why := s.whyUnhealthy(); why != "" || s.votesOn(h3) {
				t.Errorf("%s; h3: %s\n%s", why, h3, s.Trace(60))
			}
		})
	}
}

func TestSilentVoterStaysWithoutTheOrder(t *testing.T) {
	for name, change := range map[string]func(*Sim){
		"withdrawn": func(s *Sim) { s.Policy.ReplaceSilentAfter = 0 },
		"dry-run":   func(s *Sim) { s.setMode(membership.DryRun) },
		"paused":    (*Sim).pause,
	} {
		s := silentFleet{isK3s: true, isOff: true}.start(2, time.Minute)
		change(s)
		if s.runFor(2 * silenceLimit); len(s.History) > 0 || s.Lease.Open != nil {
			t.Errorf("%s: an operation has begun\n%s", name, s.Trace(60))
		}
	}
}

// A fleet of two voters is worse than one of three with a silent voter, which may come back.
func TestSilentVoterStaysIfItsSuccessorFailsFirst(t *testing.T) {
	for _, f := range silentFleets {
		t.Run(f.String(), func(t *testing.T) {
			s := f.start(1, time.Minute)
			defer s.failOnViolation(t, "h4 fails")
			s.runUntil(t, "the removal begins", func() bool { return s.Lease.Open != nil })
			s.powerOff(s.Host("h4"))
			if s.runFor(silenceLimit); s.Removed["m-h3"] || s.Lease.Open != nil {
				t.Errorf("h3 is removed, or the operation is still open\n%s", s.Trace(60))
			}
		})
	}
}

// Without another standby, the fleet waits for the old host.
func TestSilentVoterMayGetItsVoteBack(t *testing.T) {
	for _, f := range silentFleets {
		t.Run(f.String(), func(t *testing.T) {
			s := f.start(1, time.Minute)
			defer s.failOnViolation(t, "h4 fails")
			s.runUntil(t, "h3 is removed", func() bool { return len(s.Members) == 2 })
			s.powerOff(s.Host("h4"))
			s.pause()
			s.runFor(10 * time.Minute)
			switchOn(s, s.Host("h3"))
			s.runUntil(t, "h3 votes", s.hasTolerance)
		})
	}
}

// A host whose disk hangs cannot be fenced or cleaned up. That must not keep the fleet at two.
func TestSilentVoterThatFailsItsOrdersIsReplaced(t *testing.T) {
	for _, isK3s := range []bool{false, true} {
		s := silentFleet{isK3s: isK3s}.start(2, time.Minute)
		s.Host("h3").Ails = readOnly
		began := s.Now
		s.runUntil(t, "three voters answer", s.hasTolerance)
		if took := s.Now.Sub(began); took > 6*time.Minute {
			t.Errorf("k3s %t: that took %s\n%s", isK3s, took, s.Trace(60))
		}
	}
}

// silentFaults are what goes wrong during a replacement. Each says within what time the fleet must have its tolerance back.
var silentFaults = []struct {
	name   string
	within time.Duration
	cause  func(s *Sim)
}{
	{"the voter comes back", 5 * time.Minute, func(s *Sim) { switchOn(s, s.Host("h3")) }},
	// If it has its vote already, it is the next silent voter.
	{"the candidate loses its power", silenceLimit + 8*time.Minute, func(s *Sim) { s.powerOff(s.Host("h4")) }},
	{"the candidate's etcd does not start", 8 * time.Minute, func(s *Sim) { s.Host("h4").Broken = true }},
	{"the candidate gets slow", 5 * time.Minute, func(s *Sim) { s.Host("h4").Bad, s.Host("h4").BadSince = true, s.Now.Add(-time.Hour) }},
	{"the controller dies", 5 * time.Minute, func(s *Sim) {
		for _, p := range s.Controllers {
			switch {
			case p.inside:
				panic(crash{})
			case p.holds:
				p.endProcess(time.Minute, "crash")
			}
		}
	}},
	{"the owner brakes after the removal", 5 * time.Minute, func(s *Sim) {
		if s.Removed["m-h3"] {
			s.pause()
			s.setMode(membership.DryRun)
			s.Policy.ReplaceSilentAfter = 0
		}
	}},
}

// runWithSilentFault runs a replacement, and calls cause at one moment of it: before a round, or at one of the operator's
// points. It returns the number of moments until the fleet had its tolerance back.
func runWithSilentFault(t *testing.T, f silentFleet, at int, within time.Duration, cause func(*Sim)) (moments int) {
	t.Helper()
	s := f.start(2, 30*time.Second)
	what := fmt.Sprintf("at moment %d", at)
	defer s.failOnViolation(t, what)
	pass := func() {
		if moments++; moments == at {
			s.Logf("the fault comes")
			cause(s)
		}
	}
	s.point = func(*Controller, string) { pass() }

	var atTwo time.Duration
	for deadline := s.Now.Add(within); !s.hasTolerance() || moments < at; s.runRound() {
		if len(s.Voters()) == 2 {
			atTwo += roundTime
		}
		if s.Now.After(deadline) || atTwo > 8*time.Minute {
			t.Fatalf("%s: no tolerance after %s, and two voters for %s\n%s", what, within, atTwo, s.Trace(80))
		}
		pass()
	}

	for _, op := range s.History {
		if h4 := s.Host("h4"); op.In == "h4" && op.Failed() && h4.Up && !h4.Broken {
			t.Fatalf("%s: h4 works, but %s was %s: %s\n%s", what, op.Title(), op.Outcome, op.TurnedBack, s.Trace(80))
		}
	}
	return moments
}

func TestEveryFaultOfAReplacement(t *testing.T) {
	for _, f := range silentFleets {
		moments := runWithSilentFault(t, f, 0, 5*time.Minute, nil)
		for _, fault := range silentFaults {
			t.Run(f.String()+", "+fault.name, func(t *testing.T) {
				for at := 1; at <= moments; at++ {
					if testing.Short() && at%7 != 0 {
						continue
					}
					runWithSilentFault(t, f, at, fault.within, fault.cause)
				}
			})
		}
		t.Logf("%s: %d faults at each of %d moments", f, len(silentFaults), moments)
	}
}

// silentSeeds returns so many seeds with the order to replace a silent voter. In every third one, voters also crash.
func silentSeeds(n int) (seeds []int64) {
	for i := range n {
		seed := firstSilentSeed + firstSeed() + int64(i)
		if i%3 == 2 {
			seed += firstCrashSeed
		}
		seeds = append(seeds, seed)
	}
	return seeds
}

// maybeOrderReplacement gives the order in the seeds that have it. One voter is replaced within three minutes, unless the
// chaos prevents that.
func (s *Sim) maybeOrderReplacement(seed int64) {
	if voters := s.Voters(); seed&firstSilentSeed != 0 && len(voters) >= 3 {
		s.orderReplacement()
		h := s.Host(voters[s.rng.Intn(len(voters))].Host)
		s.presetSilence(h, !s.oneIn(3), time.Duration(s.rng.Intn(180))*time.Second)
		s.fellSilent = h
	}
}
