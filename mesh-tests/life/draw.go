package life

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
)

// model is what the drawing expects of the fleet. It only keeps pointless steps out of a plan: the run looks at the
// real fleet, and skips a step whose hosts are missing.
type model struct {
	voters, standbys, spares int
	away                     bool // a host is switched off
}

// Coverage counts the kinds of steps that were tried, and their pairs. A pair is two steps that follow each other or
// run side by side, or a step and its interruption.
type Coverage struct {
	setups, kinds map[string]int
	pairs         map[[2]string]bool
}

// NewCoverage returns a Coverage in which nothing was tried.
func NewCoverage() *Coverage {
	return &Coverage{map[string]int{}, map[string]int{}, map[[2]string]bool{}}
}

// Add counts a plan as tried.
func (c *Coverage) Add(p Plan) {
	if len(p.Steps) > 0 {
		c.setups[p.Fleet.Setup]++
	}
	previous := ""
	for _, s := range p.Steps {
		c.addStep(previous, s)
		previous = s.Kind
	}
}

func (c *Coverage) addStep(previous string, s Step) {
	c.kinds[s.Kind]++
	if previous != "" {
		c.pairs[[2]string{previous, s.Kind}] = true
	}
	if s.At > 0 {
		c.pairs[[2]string{s.Kind, s.Then.Kind}] = true
	}
}

// String gives the share of the pairs that were tried, and the count of each set-up and kind.
func (c *Coverage) String() string {
	all := len(kinds) * len(kinds)
	var untried []string
	for _, k := range kinds {
		if k.reports > 0 {
			all += len(interruptions)
		}
		if c.kinds[k.name()] == 0 && !k.is(neverDrawn) {
			untried = append(untried, k.name())
		}
	}
	text := fmt.Sprintf("%d of %d pairs of steps were tried (%.1f %%)", len(c.pairs), all, 100*float64(len(c.pairs))/float64(all))
	if len(untried) > 0 {
		text += "; never tried: " + strings.Join(untried, ", ")
	}
	steps := 0
	for _, n := range c.kinds {
		steps += n
	}
	return fmt.Sprintf("%s\nlives: %s\n%d steps: %s", text, formatCounts(setupNames(), c.setups), steps, formatCounts(kindNames(), c.kinds))
}

func formatCounts(names []string, counts map[string]int) string {
	var each []string
	for _, name := range names {
		each = append(each, fmt.Sprint(name, " ", counts[name]))
	}
	return strings.Join(each, ", ")
}

// Scope says what may be drawn.
type Scope struct {
	Setups []string
	// Release runs in place of this tree, if it is set.
	Release string
	// Cores is the size of the machine that the fleets have to fit.
	Cores int
}

// allows reports whether the program under test can take a kind of step.
func (s Scope) allows(k *kind) bool {
	return s.Release == "" || !k.is(labOnly|unreleased)
}

// mostHosts returns the size of the largest fleet that fits the cores. Four hosts are the least that allow a swap.
func (s Scope) mostHosts(f Fleet) int {
	most := s.Cores + 3
	if f.NeedsKubernetes() {
		most--
	}
	return min(max(most, 4), maxHosts)
}

// Draw returns the plan of a seed. It prefers what tried lacks, and does not change tried.
func Draw(seed uint64, steps int, scope Scope, tried *Coverage) Plan {
	d := drawing{scope: scope, rand: rand.New(rand.NewPCG(seed, 0)), tried: &Coverage{tried.setups, maps.Clone(tried.kinds), maps.Clone(tried.pairs)}}
	p := Plan{Drawn: true, Fleet: d.fleet()}
	d.setup = findSetup(p.Fleet.Setup)
	d.model = model{voters: p.Fleet.Voters, standbys: p.Fleet.Standbys, spares: p.Fleet.Spares}
	for left := steps; left > 0; left-- {
		k := d.dueKind(p, left)
		if k == nil {
			k = d.kind(d.previous, func(k *kind) bool { return !k.is(switchesOff) || left > 3 })
		}
		p.Steps = append(p.Steps, d.step(k))
	}
	return p
}

type drawing struct {
	scope Scope
	rand  *rand.Rand
	tried *Coverage
	setup *setup
	model
	previous string
	// sinceRestart and sinceOff count steps.
	sinceRestart, sinceOff int
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

func (d *drawing) fleet() Fleet {
	names := slices.Clone(d.scope.Setups)
	d.rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	f := Fleet{Voters: pick(d.rand, []int{3, 3, 3, 5}), Mode: pick(d.rand, []string{"dry-run", "active"})}
	f.Setup = slices.MinFunc(names, func(a, b string) int { return d.tried.setups[a] - d.tried.setups[b] })
	most := d.scope.mostHosts(f)
	if f.Voters > most {
		f.Voters = 3
	}
	f.Standbys = min(pick(d.rand, []int{0, 1, 1, 2}), most-f.Voters)
	f.Spares = min(d.rand.IntN(2), most-f.hosts())
	f.Small = d.rand.IntN(3)
	return f
}

// A host stays off for at most maxAway steps, and a restart follows at most maxBetweenRestarts others.
const maxAway, maxBetweenRestarts = 2, 5

// dueKind returns the kind that must come now, if any. Each life ends with a restart.
func (d *drawing) dueKind(p Plan, left int) *kind {
	switch first := d.setup.firstStep; {
	case len(p.Steps) == 0 && first != "":
		return findKind(first)
	case d.away && (d.sinceOff >= maxAway || left <= 2):
		return findKind("switch-on")
	case !d.away && (d.sinceRestart >= maxBetweenRestarts && left > 2 || left == 1):
		return findKind("restart")
	}
	return nil
}

// kind draws among the kinds that fit the fleet. Each earlier use makes a kind less likely, and a tried pair much less.
func (d *drawing) kind(after string, allowed func(*kind) bool) *kind {
	var chosen *kind
	total := 0.0
	for i := range kinds {
		k := &kinds[i]
		mayBeDrawn := !k.is(scheduled|neverDrawn) && d.scope.allows(k) && d.setup.has(k.only)
		if !mayBeDrawn || !k.fits(d.model) || !allowed(k) {
			continue
		}
		weight := math.Pow(float64(1+d.tried.kinds[k.name()]), -4)
		if k.is(major) {
			weight *= 3
		}
		if d.tried.pairs[[2]string{after, k.name()}] {
			weight /= 20
		}
		if total += weight; d.rand.Float64()*total < weight {
			chosen = k
		}
	}
	return chosen
}

func (d *drawing) step(k *kind) Step {
	s := Step{Action: d.action(k)}
	if k.reports > 0 && d.rand.IntN(2) == 0 {
		s.At = 1 + d.rand.IntN(k.reports)
		if k.is(alone) || d.away || d.rand.IntN(2) == 0 {
			s.Then.Kind = pick(d.rand, interruptions)
		} else {
			s.Then = d.action(d.kind(s.Kind, func(k *kind) bool { return k.is(beside) }))
		}
	}
	if k.effect != nil {
		k.effect(&d.model, s.Args)
	}
	d.tried.addStep(d.previous, s)
	d.previous = s.Kind
	d.sinceRestart++
	d.sinceOff++
	if s.Kind == "restart" {
		d.sinceRestart = 0
	}
	if k.is(switchesOff) {
		d.sinceOff = 0
	}
	return s
}

func (d *drawing) action(k *kind) Action {
	a := Action{Kind: k.name(), Args: []string{}}
	for _, slot := range k.slots() {
		a.Args = append(a.Args, pick(d.rand, d.choices(slot)))
	}
	return a
}

// choices returns the words that may fill a slot.
func (m model) choices(slot string) []string {
	numbered := func(role string, n int) (roles []string) {
		for i := range n {
			roles = append(roles, fmt.Sprint(role, i+1))
		}
		return roles
	}
	if m.away { // it may be a voter
		m.voters--
	}
	switch slot {
	case "VOTER":
		return append(numbered("voter", m.voters), "leader")
	case "STANDBY":
		return numbered("standby", m.standbys)
	case "SPARE":
		return numbered("spare", m.spares)
	case "HOST":
		return slices.Concat(numbered("voter", m.voters), numbered("standby", m.standbys), []string{"leader", "ca", "controller"})
	}
	return strings.Split(slot, "|")
}
