package memtest

import (
	"flag"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/membership"
)

// simulating reports whether make sim runs the tests, not make test.
func simulating() bool { return os.Getenv("SUFFRAGE_SEEDS") != "" }

// wanted is how many seeds to run: SUFFRAGE_SEEDS, or some hundred.
func wanted() int {
	if n, err := strconv.Atoi(os.Getenv("SUFFRAGE_SEEDS")); err == nil {
		return n
	}
	if testing.Short() {
		return 100
	}
	return 300
}

// firstSeed is where the seeds begin: SUFFRAGE_FIRST_SEED, or 1.
func firstSeed() int64 {
	if n, err := strconv.ParseInt(os.Getenv("SUFFRAGE_FIRST_SEED"), 10, 64); err == nil {
		return n
	}
	return 1
}

// problemSeeds returns so many seeds in which K3s has problems with its next start. It returns none if SUFFRAGE_SEED
// names the only one to run.
func problemSeeds(n int) (seeds []int64) {
	if os.Getenv("SUFFRAGE_SEED") != "" {
		return nil
	}

	for i := range n {
		seeds = append(seeds, firstProblemSeed+firstSeed()+int64(i))
	}
	return seeds
}

// everything reports whether make sim runs as many seeds as it does by default.
func everything() bool { return wanted() >= 10_000 }

// failedOnce are seeds that failed, each with what it found. They always run.
// The draws of a seed change with the simulator, so an old one may no longer
// find what it found; what matters most has its own test besides.
var failedOnce = map[int64]string{
	11:   "a request that was armed before dry-run was carried out in it",
	42:   "the power went between setting aside and the role file, and the host kept the role of a voter",
	78:   "a request that was taken back by others was waited for without end",
	181:  "a newcomer that votes and never becomes level was waited for without end",
	651:  "the request stayed armed after somebody else had changed the members",
	3694: "a start that was ordered before the fence came after it, and after the removal",
	568:  "of two voters a slow one kept every candidate out, and neither could be moved",
	7088: "the outgoing voter restarted behind its fence while the operation was held, and nothing lifted it",
	3:    "a voter whose agent did not answer was said to have none, and the owner was called to set it up",
	521:  "a voter stayed fenced after its operation was stopped, and nothing told of it",
	1332: "a stopped operation left its removal asked for, after the member was gone, and the owner was called for that too",
	8773: "somebody removed two voters during an operation, and the third ended behind the fence that it had left",
	7118: "somebody removed voters during an operation, and its newcomer went down behind its fence",
	9546: "somebody changed the members of an operation that the owner stopped, and its fence stayed",
	1922: "the controller ended between the intent to withdraw and the withdrawal, and the request had no time limit",

	927260624: "the model kept a voter for a request that the owner had withdrawn before any controller saw it",

	280494329: "the model expected a wait for the only voter, which had applied the last change",

	549755819966: "the model forbade a new voter after somebody had removed the silent one during its replacement",
	549755820506: "the same, if that removal came just before the operation began",
}

// failedOnceInK3s are the same for K3s.
var failedOnceInK3s = map[int64]string{
	5158: "K3s promoted the learner that a stopped operation had left",
	183:  "nothing: a shrink is undone there, which few seeds have",
	227:  "nothing: the same, in case the draws of that seed change",
	140:  "nothing: a host is removed in its sleep there, and retires itself",

	4575459851: "three of five voters were slow and silent, and a refusal blamed a fast one",
	705518359:  "a stopped step down had left the API server running, and a shrink removed its member",
}

// simulate runs one seed and gives what it found, and how its operations ended.
func simulate(seed int64) (s *Sim, failure string) {
	voters := []int{3, 3, 3, 5}[seed&3]
	if seed%16 == 9 { // from one, as the owner asks for
		voters = 1
	}
	s = newSim(seed, voters, 2+int(seed>>2&1))
	if voters == 1 {
		s.Host("h1").Bad = false
		s.submitRequest(membership.Request{Target: 3})
	}
	s.maybeOrderReplacement(seed)
	return s, s.whole()
}

// whole is the run: things go wrong, and then nothing does. It gives what it
// found.
func (s *Sim) whole() (failure string) {
	defer func() {
		if r := recover(); r != nil {
			v, ok := r.(Violation)
			if !ok {
				panic(r)
			}
			failure = "broken: " + string(v)
		}
	}()
	s.runChaos(150)
	// 400 rounds are half an hour: an operation that waits for its longest time
	// in each step, turns back, and one more after the cooldown.
	for range 400 {
		s.runRound()
		s.tidyUpAsOwner()
		if s.Request != nil && s.Now.Sub(s.Request.At) < time.Minute {
			continue // it may not have been looked at
		}
		if len(s.late) == 0 && s.whyUnsettled() == "" {
			return ""
		}
		s.stopAsAdvised()
	}
	return "not settled: " + s.whyUnsettled()
}

// simulateK3s is simulate in the k3s flavour.
func simulateK3s(seed int64) (s *Sim, failure string) {
	s = newSim(seed, []int{3, 3, 3, 5}[seed&3], 2+int(seed>>2&1))
	s.useK3s()
	switch seed % 16 {
	case 3: // a fifth was dead and is removed, and one is below full
		s = newSim(seed, 4, 2+int(seed>>2&1))
		s.Policy.Target, s.Policy.Maximum = 5, 6
		s.useK3s()
		s.check.lost = true
		s.presetStepDown(s.Host("h2"), time.Duration(5+seed>>4%4)*time.Hour)
	case 14: // more voters are asked for, and one is below full
		s.presetStepDown(s.Host("h2"), time.Duration(5+seed>>4%4)*time.Hour)
		s.submitRequest(membership.Request{Target: 5})
	}
	if seed%8 == 6 { // the agent of the bad voter is older
		s.Host(s.Members[len(s.Members)-1].Host).older = true
	}
	if seed%4 == 1 { // one is below full since long ago, or not so long
		s.presetStepDown(s.Host("h2"), time.Duration(5+seed>>2%4)*time.Hour)
	}
	s.maybeOrderReplacement(seed)
	return s, s.whole()
}

// refusedByOwner reports whether the newest decision waits for the owner.
func (s *Sim) refusedByOwner() bool {
	d, led := s.lastDecision()
	return led && d.Kind == membership.Refused && d.Refusals[0].Kind == membership.Owner
}

// flavours are run alike, each with seeds of its own.
var flavours = []struct {
	name     string
	simulate func(seed int64) (*Sim, string)
	failed   map[int64]string
	kinds    []string
}{
	{"etcd", simulate, failedOnce, []string{"swap", "grow", "shrink", "remove"}},
	{"k3s", simulateK3s, failedOnceInK3s, []string{"swap", "grow", "shrink", "regrade", "remove"}},
}

func TestSimulation(t *testing.T) {
	for _, f := range flavours {
		t.Run(f.name, func(t *testing.T) {
			if one, err := strconv.ParseInt(os.Getenv("SUFFRAGE_SEED"), 10, 64); err == nil {
				s, failure := f.simulate(one)
				t.Logf("%s", s.Trace(1<<20))
				if failure != "" {
					t.Fatalf("seed %d: %s", one, failure)
				}
				return
			}
			seeds := slices.Collect(maps.Keys(f.failed))
			for i := range wanted() {
				seeds = append(seeds, firstSeed()+int64(i))
			}
			for i := range wanted() / 10 {
				seeds = append(seeds, firstUndoSeed+firstSeed()+int64(i))
			}
			seeds = append(seeds, crashSeeds(wanted()/4)...)
			seeds = append(seeds, silentSeeds(wanted()/5)...)
			if f.name == "k3s" {
				seeds = append(seeds, problemSeeds(wanted()/4)...)
			}
			simulateAll(t, f.simulate, f.kinds, seeds)
		})
	}
}

func simulateAll(t *testing.T, simulate func(seed int64) (*Sim, string), kinds []string, seeds []int64) {
	began, far := time.Now(), progress{what: "seeds"}
	var mu sync.Mutex
	ended, owner, failed := map[string]int{}, map[string]int{}, 0
	next := make(chan int64)
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Add(1)
		go func() {
			defer wg.Done()
			for seed := range next {
				s, failure := simulate(seed)
				mu.Lock()
				far.one(len(seeds))
				for _, op := range s.History {
					what, _, _ := strings.Cut(op.Title(), " ") // swap, grow, shrink, remove
					ended[what+" "+string(op.Outcome)]++
				}
				if s.refusedByOwner() {
					d, _ := s.lastDecision()
					owner[string(d.Refusals[0].Code)]++
				}
				if failure != "" {
					if failed++; failed <= 5 {
						t.Errorf("seed %d: %s\n%s\nagain: SUFFRAGE_SEED=%d go test -v -run '^%s$' ./membership/memtest", seed, failure, s.Trace(60), seed, strings.ReplaceAll(t.Name(), "/", "$/^"))
					}
				}
				mu.Unlock()
			}
		}()
	}
	for _, s := range seeds {
		if t.Failed() && flag.Lookup("test.failfast").Value.String() == "true" {
			break
		}
		next <- s
	}
	close(next)
	wg.Wait()
	t.Logf("%d seeds, %d failed; operations %v; left to the owner %v; %s", len(seeds), failed, ended, owner, time.Since(began).Round(time.Millisecond))
	for _, what := range kinds {
		if len(seeds) >= 100 && (ended[what+" completed"] == 0 || ended[what+" undone"] == 0) {
			t.Errorf("%s: nothing completed or nothing undone: little was tested", what)
		}
	}
}
