package memtest

import (
	"fmt"
	"math/rand"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// roundTime is the time between two rounds.
const roundTime = 5 * time.Second

// firstUndoSeed is the first seed in which the owner asks to undo operations. Smaller seeds keep their draws, because
// tests have stored what they find.
const firstUndoSeed = 1 << 32

// Sim is one run: a cluster, its controllers, and what goes wrong.
type Sim struct {
	*Cluster
	Controllers  []*Controller
	Actor        *Actor
	rng          *rand.Rand
	problemRand  *rand.Rand // see newProblemRand
	people       []*person
	peopleActive bool // the people want to take hosts down
	chaos        bool // things go wrong
	undoes       bool // the owner also asks to undo operations
	hasCrashes   bool // voters also crash at random
	nested       bool // time passes inside a round of a frozen controller
	points       int  // passed so far
	calls        int
	stalls       int   // orders that were on their way when their giver stood still
	fellSilent   *Host // the voter that is silent from the start, or nil
	point        func(p *Controller, name string)
}

// newSim returns a run with two controllers, in which the last voter has been slow for an hour.
func newSim(seed int64, voters, standbys int) *Sim {
	s := &Sim{Cluster: New(voters, standbys), rng: rand.New(rand.NewSource(seed)), undoes: seed >= firstUndoSeed}
	s.Policy = membership.Policy{Mode: membership.Active, Target: voters, Maximum: voters + 1, Period: fitness.Duration(300 * time.Millisecond),
		StallTime: fitness.Duration(time.Minute), Soak: fitness.Duration(15 * time.Second), Limits: fitness.DefaultLimits()}
	s.Actor, s.problemRand, s.hasCrashes = newActor(s.Cluster), newProblemRand(seed), seed >= firstCrashSeed
	for _, name := range []string{"c1", "c2"} {
		p := newController(s.Cluster, name)
		p.operator.Point = func(name string) {
			s.points++
			if s.point != nil {
				s.point(p, name)
			}
		}
		s.Controllers = append(s.Controllers, p)
	}
	bad := s.Host(fmt.Sprintf("h%d", voters))
	bad.Bad, bad.BadSince = true, s.Now.Add(-time.Hour)
	for _, h := range s.Hosts {
		h.Rate = 60_000 // a newcomer takes a few rounds to catch up
	}
	return s
}

// runRound lets one round of time pass for everybody.
func (s *Sim) runRound() {
	s.Step(roundTime / 2)
	s.Actor.Step()
	s.Step(roundTime / 2)
	for _, p := range s.Controllers {
		p.Round(s.restartDelay())
	}
	for _, p := range s.people {
		p.takeTurn()
	}
}

// restartDelay returns how long a controller that ends stays down.
func (s *Sim) restartDelay() time.Duration {
	if s.chaos {
		return time.Duration(s.rng.Intn(40)) * time.Second
	}
	return roundTime
}

// lastDecision returns the newest decision of the controller that holds the Lease, if one does.
func (s *Sim) lastDecision() (membership.Decision, bool) {
	for _, p := range s.Controllers {
		if p.holds && p.id() == s.Lease.Holder && p.rounds > 0 && !s.Now.Before(p.Down) {
			return p.Last, true
		}
	}
	return membership.Decision{}, false
}

// whyUnsettled says what keeps a run from having ended well, or returns "".
func (s *Sim) whyUnsettled() string {
	d, led := s.lastDecision()
	switch {
	case s.check.foreign && !s.Quorum():
		return "" // somebody else removed those that served
	case !led:
		return "nobody leads"
	case d.Kind == membership.Refused && s.Request != nil && s.Lease.Open == nil && !slices.ContainsFunc(d.Refusals, func(r membership.Refusal) bool {
		return r.Code != membership.NoCandidate && r.Code != membership.Quarantine
	}):
		return "" // more voters are asked for, and there are no good ones
	}
	called := false
	for _, r := range d.Refusals {
		if r.Kind == membership.Owner {
			called = true
			if lacks := s.check.whyShouldHaveEnded(r); lacks != "" {
				return lacks
			}
		}
	}
	if s.Lease.Open != nil {
		return "operation " + s.Lease.Open.ID + " is open: " + d.String()
	}
	// The owner has to repair somebody else's change of the members. In all other cases
	// the cluster must be healthy, even if the owner is called.
	if called && s.check.foreign {
		return ""
	}
	return s.whyUnhealthy()
}

// stopAsAdvised lets the owner stop the open operation if somebody else has changed the members, or if it waits for
// a host that the owner keeps switched off.
func (s *Sim) stopAsAdvised() {
	d, led := s.lastDecision()
	if !led || len(d.Refusals) == 0 {
		return
	}
	r := d.Refusals[0]
	waitsForDead := r.Code == membership.FenceNotProven && r.Kind == membership.Owner && s.isKeptOff(s.Host(r.Subject))
	if (r.Code == membership.MembershipChanged || waitsForDead) && (s.Policy.Stop == nil || s.Policy.Stop.Operation != d.Operation.ID) {
		s.Logf("owner: stop operation %s", d.Operation.ID)
		s.Policy.Stop = &membership.Stop{Operation: d.Operation.ID, By: "owner", At: s.justAfterNow()}
	}
}

// whyUnhealthy says what is wrong with the cluster when no operation is open.
func (s *Sim) whyUnhealthy() string {
	votes := map[string]bool{}
	for _, m := range s.Members {
		h := s.Host(m.Host)
		votes[m.Host] = true
		switch {
		case m.Learner:
			return m.ID + " is a learner"
		case !s.answers(m):
			return m.ID + " does not answer"
		case h.Fenced || h.Role != "voter":
			return fmt.Sprintf("%s votes: %s", h.Name, h)
		}
	}
	if n := len(s.Members); n != s.Policy.Target {
		return fmt.Sprintf("%d voters, target %d", n, s.Policy.Target)
	}
	for _, r := range s.Removals {
		return "removal of " + r.Host + " is asked for"
	}
	for _, h := range s.Hosts {
		if !votes[h.Name] && !h.leftover && !h.isAtRest() {
			return fmt.Sprintf("%s holds no vote: %s", h.Name, h)
		}
	}
	return ""
}

// countOutcomes counts how operations ended.
func (s *Sim) countOutcomes() map[string]int {
	out := map[string]int{}
	for _, op := range s.History {
		out[string(op.Outcome)]++
	}
	return out
}

func (s *Sim) pickRandom(names ...string) string { return names[s.rng.Intn(len(names))] }

// randomHost returns any host, but often one of the two that the open operation changes.
func (s *Sim) randomHost() *Host {
	if op := s.Lease.Open; op != nil && s.oneIn(2) {
		if h := s.Host(s.pickRandom(op.In, op.Out)); h != nil {
			return h
		}
	}
	return s.Hosts[s.rng.Intn(len(s.Hosts))]
}

// oneIn returns true with a chance of one in so many.
func (s *Sim) oneIn(of int) bool { return s.rng.Intn(of) == 0 }

// votesOn reports whether a voter is on the host.
func (c *Cluster) votesOn(h *Host) bool {
	return slices.ContainsFunc(c.Members, func(m *Member) bool { return m.Host == h.Name && !m.Learner })
}
