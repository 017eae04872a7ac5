package memtest

import (
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"suffrage/membership"
)

// newCardSim returns a run in which all hosts have good links, and disks that are slow only under etcd. With an
// odd seed the soak finds that out, and with an even one it shows only after the swap.
func newCardSim(seed int64) *Sim {
	s := newSim(seed, []int{3, 3, 3, 5}[seed&3], 2+int(seed>>2&1))
	if seed&8 != 0 {
		s.useK3s()
	}
	for _, h := range s.Hosts {
		h.Bad, h.card, h.cardTime = false, true, time.Duration(1-seed&1)*90*time.Second
	}
	return s
}

// runDays lets the controllers work for ten minutes of each day. That is enough for a swap.
func (s *Sim) runDays(days int) {
	for range days {
		for range 10 * time.Minute / roundTime {
			s.runRound()
		}
		s.Now = s.Now.Add(24 * time.Hour)
	}
}

// Equal cards cause one swap in a month. A host that then gets a good disk gets a vote too.
func TestSimulationOfAMonthWithCards(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	for seed, want := range map[int64]string{0: "map[completed:1]", 3: "map[undone:1]", 12: "map[completed:1]", 13: "map[undone:1]"} {
		s := newCardSim(seed)
		s.runDays(30)
		d, _ := s.lastDecision()
		if got := fmt.Sprint(s.countOutcomes()); got != want || len(d.Refusals) != 1 || d.Refusals[0].Code != membership.Futile {
			t.Fatalf("seed %d: operations ended %s, and the decision is %s\n%s", seed, got, d, s.Trace(60))
		}

		better := s.Hosts[len(s.Hosts)-1]
		better.card = false
		s.runDays(3)
		if len(s.History) != 2 || !s.votesOn(better) {
			t.Errorf("seed %d: operations ended %v, and %s votes: %t\n%s", seed, s.countOutcomes(), better.Name, s.votesOn(better), s.Trace(60))
		}
	}
}

// The soak has undone the first swap for its slow card. It accepts that of the swap which the owner asks for anyway.
func TestOwnerSwapsCardsAnyway(t *testing.T) {
	s := newCardSim(1)
	s.runDays(1)
	endsWith(t, s, "map[completed:1 undone:1]", func(round int) {
		if round == 20 {
			s.submitRequest(membership.Request{Out: "h2", In: "h5"})
		}
	})
}

// The invariants hold with cards and random faults together.
func TestSimulationOfCards(t *testing.T) {
	var seeds []int64
	for i := range wanted() / 10 {
		seeds = append(seeds, firstSeed()+int64(i))
	}
	if one, err := strconv.ParseInt(os.Getenv("SUFFRAGE_SEED"), 10, 64); err == nil {
		seeds = []int64{one}
	}
	simulateAll(t, func(seed int64) (*Sim, string) {
		s := newCardSim(seed)
		return s, s.whole()
	}, []string{"swap"}, seeds)
}
