package fitness

import (
	"fmt"
	"math/bits"
	"slices"
	"sort"
)

// MaxVoters is the largest number of voters that Find accepts. Its work grows as 2^n. Suffrage itself gives
// fewer votes (membership.MaxTarget), but somebody else may have added more.
const MaxVoters = 11

// Pair is two hosts whose round trip is above the voters' limit, A before B by name.
type Pair struct {
	A string `json:"a"`
	B string `json:"b"`
}

func (p Pair) String() string { return p.A + "–" + p.B }

// Fleet is the input of Find.
type Fleet struct {
	// Voters are the hosts that vote, at most MaxVoters.
	Voters []string
	// Others are the hosts that do not vote. They are the witnesses.
	Others []string
	// Own holds the voters whose disk, memory or stability is unfit. No other host can be the
	// cause of that.
	Own map[string]bool
	// Slow reports whether the round trip of a pair is above the voters' limit, in either
	// direction.
	Slow func(a, b string) bool
	// Fast reports whether a pair was measured and is within the limit. A pair that nobody
	// measured is neither slow nor fast.
	Fast func(a, b string) bool
}

// Suspect is a voter that might be moved.
type Suspect struct {
	Host string
	// By is the reason: "own", its own disk, memory or stability is unfit; "pairs", the slow
	// pairs cannot be explained without it; "witnesses", hosts that do not vote find it slow
	// too; "order", nothing tells which end of the pair is at fault.
	By string
	// Clears is how many slow pairs disappear when it stops voting.
	Clears int
}

// Blame tells which voters are at fault. An explanation is a set of voters that contains at least one end
// of every slow pair. Only the smallest explanations count.
type Blame struct {
	// Pairs are the slow pairs among the voters, sorted.
	Pairs []Pair
	// Hosts are the voters to blame, sorted: the unfit ones of Fleet.Own, and the explanation
	// that adds the fewest to them. If there are more than the cluster tolerates, they share a
	// cause, and moving one vote does not help.
	Hosts []string
	// Possible are those of Fleet.Own and of every explanation, sorted. If both ends explain a
	// pair equally well, Hosts has one of them and Possible has both. It also has both if the
	// answer depends on a pair that nobody measured.
	Possible []string
	// Links are the first explanation, without regard to Fleet.Own. MaybeLinks are the voters
	// of all explanations. Both are sorted. Slow links may share a cause. A bad disk concerns
	// its host only.
	Links, MaybeLinks []string
	// Certain are the voters that are in every explanation, sorted. Their blame does not rest on
	// a pair that nobody measured. A slow pair with one of them says nothing about the other end.
	Certain []string
	// Suspects are the voters that might be moved. The surest come first, then those that clear
	// the most pairs, then by name.
	Suspects []Suspect
}

// Find finds the fewest voters that explain all slow pairs.
//
// Counting the slow pairs of each host would blame everybody: with three voters, one slow voter
// gives each of them a slow pair. So Find looks for the fewest hosts without which no slow pair
// would be left (a smallest vertex cover). A host that is in every such set is certainly to
// blame. A host that is only in some of them is a suspect, and the witnesses decide.
//
// Trying each voter alone ("would the pairs be fine without it?") is not enough either. With
// two slow voters of five, no single removal helps.
//
// A pair that nobody measured clears neither of its ends: see findDoubtful.
//
// An unfit disk or memory does not explain slow pairs: a bad disk slows no ping.
func Find(f Fleet) Blame {
	voters := slices.Compact(slices.Sorted(slices.Values(f.Voters)))
	if len(voters) > MaxVoters {
		panic(fmt.Sprintf("fitness: blame among %d voters; callers bound them to %d", len(voters), MaxVoters))
	}
	var b Blame
	var own voterSet
	slow := make([]voterSet, len(voters)) // for each voter, the others it makes a slow pair with
	for i, x := range voters {
		if f.Own[x] {
			own |= 1 << i
		}
		for j := i + 1; j < len(voters); j++ {
			if f.Slow(x, voters[j]) {
				b.Pairs = append(b.Pairs, Pair{x, voters[j]})
				slow[i] |= 1 << j
				slow[j] |= 1 << i
			}
		}
	}
	covers := smallestCovers(slow)
	best, some, every := covers[0], voterSet(0), ^voterSet(0)
	for _, c := range covers {
		if (own | c).size() < (own | best).size() {
			best = c
		}
		some |= c
		every &= c
	}
	b.Links = covers[0].names(voters)
	b.MaybeLinks = some.names(voters)
	b.Hosts = (own | best).names(voters)

	doubtful := f.findDoubtful(voters, slow, every)
	every &^= doubtful
	for i := range voters {
		if doubtful.contains(i) {
			some |= slow[i]
		}
	}

	b.Possible = (own | some).names(voters)
	b.Certain = every.names(voters)
	for i, v := range voters {
		s := Suspect{Host: v, Clears: slow[i].size()}
		switch {
		case own.contains(i):
			s.By = "own"
		case every.contains(i):
			s.By = "pairs"
		case some.contains(i):
			s.By = f.askWitnesses(v, slow[i].names(voters))
		}
		if s.By != "" {
			b.Suspects = append(b.Suspects, s)
		}
	}
	sort.SliceStable(b.Suspects, func(i, j int) bool {
		x, y := b.Suspects[i], b.Suspects[j]
		if sure := x.By != "order"; sure != (y.By != "order") {
			return sure
		}
		return x.Clears > y.Clears
	})
	return b
}

// findDoubtful returns those of the blamed voters whose blame rests on pairs that nobody measured.
//
// If three of five voters are slow and their agents are silent, only the two fast ones report slow pairs. Those two
// are then the smallest explanation. So a blamed voter must also be in every explanation if the unmeasured pairs are
// slow, or the witnesses must blame it.
func (f Fleet) findDoubtful(voters []string, slow []voterSet, blamed voterSet) (doubtful voterSet) {
	if blamed == 0 || f.Fast == nil {
		return 0
	}

	atWorst := f.addUnmeasuredPairs(voters, slow)
	if slices.Equal(atWorst, slow) {
		return 0
	}

	for _, cover := range smallestCovers(atWorst) {
		doubtful |= blamed &^ cover
	}
	for i, v := range voters {
		if doubtful.contains(i) && f.askWitnesses(v, slow[i].names(voters)) == "witnesses" {
			doubtful &^= 1 << i
		}
	}
	return doubtful
}

// addUnmeasuredPairs returns the slow pairs, together with those that are not known to be fast. It leaves out the
// voters without a slow pair, because nothing speaks against them.
func (f Fleet) addUnmeasuredPairs(voters []string, slow []voterSet) []voterSet {
	all := slices.Clone(slow)
	for i := range voters {
		for j := i + 1; j < len(voters); j++ {
			bothInvolved := slow[i] != 0 && slow[j] != 0
			if bothInvolved && !f.Fast(voters[i], voters[j]) {
				all[i] |= 1 << j
				all[j] |= 1 << i
			}
		}
	}
	return all
}

// askWitnesses finds out whether voter v or the other ends of its slow pairs are at fault. A host that does
// not vote blames one end if that end is slow for it and the other end is fast.
//
// The result is a value for Suspect.By. It is "witnesses" if they blame v in some pair, and "" if they
// blame only the other ends. It is "order" if they blame nobody, or contradict each other.
func (f Fleet) askWitnesses(v string, others []string) (by string) {
	by = "order"
	for _, o := range others {
		mine := slices.ContainsFunc(f.Others, func(w string) bool { return f.Slow(w, v) && f.Fast(w, o) })
		theirs := slices.ContainsFunc(f.Others, func(w string) bool { return f.Slow(w, o) && f.Fast(w, v) })
		switch {
		case mine && !theirs:
			return "witnesses"
		case theirs && !mine:
			by = ""
		}
	}
	return by
}

// voterSet is a set of voters. Bit i stands for the voter at index i of the sorted list.
type voterSet uint16

func (s voterSet) contains(i int) bool { return s&(1<<i) != 0 }

func (s voterSet) size() int { return bits.OnesCount16(uint16(s)) }

// names returns the names of the voters in the set. voters is the sorted list of all.
func (s voterSet) names(voters []string) (names []string) {
	for i, v := range voters {
		if s.contains(i) {
			names = append(names, v)
		}
	}
	return names
}

// smallestCovers returns every smallest set of voters that contains an end of each slow pair. slow[i] are
// the voters to which voter i is slow. If no pair is slow, it returns only the empty set.
func smallestCovers(slow []voterSet) (smallest []voterSet) {
	for c := range voterSet(1) << len(slow) {
		if len(smallest) > 0 && c.size() > smallest[0].size() || !c.coversSlowPairs(slow) {
			continue
		}
		if len(smallest) > 0 && c.size() < smallest[0].size() {
			smallest = smallest[:0]
		}
		smallest = append(smallest, c)
	}
	return smallest
}

// coversSlowPairs reports whether the set contains at least one end of every slow pair.
func (s voterSet) coversSlowPairs(slow []voterSet) bool {
	for i, ends := range slow {
		if !s.contains(i) && ends&^s != 0 {
			return false
		}
	}
	return true
}
