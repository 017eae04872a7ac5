package memtest

import (
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
	"time"
)

// rebootSeeds are those of the tests in which people take hosts down.
func rebootSeeds(most int) (seeds []int64) {
	if one, err := strconv.ParseInt(os.Getenv("SUFFRAGE_SEED"), 10, 64); err == nil {
		return []int64{one}
	}
	if !simulating() {
		most = min(most, 60)
	}
	for i := range min(most, wanted()) {
		seeds = append(seeds, firstSeed()+int64(i))
	}
	return append(seeds,
		1087,      // a shrink removed the one voter that the owner wanted to keep
		819605150, // the undo of a removal waited for a dead host, and the model's owner did not follow the advice
		280495293, // K3s promoted a learner during the removal of a dead voter, and the model forbade that removal
		770000126, // a host woke up without its agent while its removal was announced, and that removal was requested
	)
}

// Two persons take hosts down at any time, beside swaps, leader moves and controllers that crash. Those
// who ask never cost the quorum.
func TestSimulationOfReboots(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	var took atomic.Int64
	seeds := rebootSeeds(wanted())
	simulateAll(t, func(seed int64) (*Sim, string) {
		s, without, failure := reboots(seed, true)
		if failure == "" && without > 0 {
			failure = fmt.Sprintf("%d rounds without a quorum", without)
		}
		took.Add(s.switchedOff())
		return s, failure
	}, nil, seeds)
	if t.Logf("%d hosts were switched off", took.Load()); took.Load() < 4*int64(len(seeds)) {
		t.Error("little was tested")
	}
}

// Those who do not ask cost it often, so the test above proves something.
func TestSimulationOfRebootsWithoutAsking(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	lost, seeds := 0, rebootSeeds(60)
	for _, seed := range seeds {
		if _, without, _ := reboots(seed, false); without > 0 {
			lost++
		}
	}
	if t.Logf("the quorum was lost in %d of %d", lost, len(seeds)); lost < len(seeds)/4 {
		t.Error("little was tested")
	}
}

// reboots is a run in which hosts fail only because somebody switches them off.
func reboots(seed int64, asks bool) (s *Sim, without int, failure string) {
	s = newSim(seed, []int{3, 3, 5}[seed%3], 2)
	defer func() {
		if r := recover(); r != nil {
			v, ok := r.(Violation)
			if !ok {
				panic(r)
			}
			failure = "broken: " + string(v)
		}
	}()
	s.addPeople(seed, asks, "anna", "ben")
	s.peopleActive = true
	for range 250 {
		if s.oneIn(40) {
			h := s.randomHost()
			h.Bad, h.BadSince = !h.Bad, s.Now.Add(-time.Hour)
		}
		if p := s.Controllers[s.rng.Intn(len(s.Controllers))]; s.oneIn(60) {
			p.endProcess(s.restartDelay(), "it is killed")
		}
		if s.runRound(); !s.Quorum() {
			without++
		}
	}
	return s, without, ""
}

// Everything goes wrong, and hosts go into maintenance beside that.
func TestSimulationWithReboots(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	for _, f := range flavours {
		t.Run(f.name, func(t *testing.T) {
			var took atomic.Int64
			seeds := rebootSeeds(wanted())
			if f.name == "k3s" {
				seeds = append(seeds, problemSeeds(len(seeds)/4)...)
			}
			simulateAll(t, func(seed int64) (*Sim, string) {
				s := newSim(seed, []int{3, 5}[seed%2], 2)
				if f.name == "k3s" {
					s.useK3s()
				}
				s.addPeople(seed, true, "anna", "ben")
				failure := s.whole()
				took.Add(s.switchedOff())
				return s, failure
			}, nil, seeds)
			if t.Logf("%d hosts were switched off", took.Load()); took.Load() < int64(len(seeds)) {
				t.Error("little was tested")
			}
		})
	}
}

func (s *Sim) switchedOff() (n int64) {
	for _, p := range s.people {
		n += p.took
	}
	return n
}
