package memtest

import (
	"math/rand"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// firstCrashSeed is the first seed in which voters crash at random. Smaller seeds keep their runs, because tests have
// stored what they find.
const firstCrashSeed = 1 << 40

// crashLoop is a server that exits by itself again and again. Its service manager starts it again.
type crashLoop struct {
	rng *rand.Rand
	// The time between two crashes is at least shortestGap, and less than longestGap. Its zero value ends the loop.
	shortestGap, longestGap time.Duration
	next, restartAt         time.Time
	crashes                 []time.Time
	absences                []fitness.Absence
}

// beginCrashing lets a host's server crash now, and then at random.
func (s *Sim) beginCrashing(h *Host, shortestGap, longestGap time.Duration) {
	s.Logf("%s: it begins to crash", h.Name)
	h.loop.rng, h.loop.next = rand.New(rand.NewSource(s.rng.Int63())), s.Now
	h.loop.shortestGap, h.loop.longestGap = shortestGap, longestGap
	s.crashIfDue(h)
}

// endCrashing repairs all servers that crash. Their agents remember the crashes.
func (c *Cluster) endCrashing() {
	for _, h := range c.Hosts {
		h.loop.longestGap = 0
	}
}

// disturbSteadiness sometimes lets a voter begin to crash, and sometimes repairs one.
func (s *Sim) disturbSteadiness() {
	if !s.hasCrashes || !s.oneIn(25) {
		return
	}
	if h := s.randomHost(); h.loop.longestGap > 0 {
		h.loop.longestGap = 0
	} else if s.votesOn(h) {
		s.beginCrashing(h, s.Policy.Window(), 6*s.Policy.Window())
	}
}

// crashIfDue ends a running server whose time has come.
func (c *Cluster) crashIfDue(h *Host) {
	l := &h.loop
	if l.longestGap == 0 || c.Now.Before(l.next) || !h.Up || !h.Running || h.Frozen {
		return
	}
	c.Logf("%s: its server crashes", h.Name)
	l.next = c.Now.Add(l.shortestGap + time.Duration(l.rng.Int63n(int64(l.longestGap-l.shortestGap))))
	l.restartAt = c.Now.Add(roundTime)
	h.Running, h.brokeAt, h.portAt = false, c.justAfterNow(), l.restartAt.Add(h.Late)
	l.crashes = append(l.crashes, c.Now)
	l.absences = append(l.absences, fitness.Absence{From: c.Now, To: l.restartAt, Cause: fitness.Restarted})
}

// reportCrashes adds what a host's agent remembers of its crashes.
func (c *Cluster) reportCrashes(h *Host, x *membership.Host) {
	x.Crashes = append([]time.Time{}, h.loop.crashes[max(0, len(h.loop.crashes)-fitness.MaxCrashes):]...)
	if len(h.loop.absences) == 0 {
		return
	}
	var excused []fitness.Span
	if cleared := h.Mark.Cleared; cleared != nil {
		excused = []fitness.Span{{To: cleared.At}}
	}
	x.Absences = fitness.ReadAbsences(h.loop.absences, fitness.Context{Now: c.Now, Period: c.Policy.Period.Std()}, excused)
}

// hasCrashedBetween reports whether a host's server has crashed in that time.
func (h *Host) hasCrashedBetween(from, to time.Time) bool {
	return slices.ContainsFunc(h.loop.crashes, func(at time.Time) bool { return at.After(from) && !at.After(to) })
}

// wasKnownToCrash reports whether a caller had to know that a voter had crashed in the last three windows.
func (k *checker) wasKnownToCrash(h *Host, by *Caller) bool {
	from := by.ViewAt.Add(-3 * k.c.Policy.Window())
	if op := k.c.Lease.Open; op != nil && op.In == h.Name || !h.wasSeenBy(by) {
		return false
	}
	for _, op := range k.c.History {
		if op.In == h.Name && op.Ended.After(from) {
			from = op.Ended
		}
	}
	if cleared := h.Mark.Cleared; cleared != nil && cleared.At.After(from) {
		from = cleared.At
	}
	return h.hasCrashedBetween(from, by.ViewAt)
}

// checkOthersSteady requires that a voter is stopped only if the quorum also holds without those that are known to crash.
func (k *checker) checkOthersSteady(h *Host, by *Caller) {
	voters := len(k.c.Voters())
	unsteady := k.c.countVoters(func(other *Host) bool { return other != h && k.wasKnownToCrash(other, by) })
	if unsteady > 0 && voters >= 3 && voters-1-unsteady < membership.Quorum(voters) && !k.foreign {
		k.fail("%s is stopped, although %d of the other voters may crash meanwhile", h.Name, unsteady)
	}
}

// maySpare reports whether the caller may have had to leave a host's server running: it would not start again, or another
// one has crashed in the last hour.
func (k *checker) maySpare(h *Host, by *Caller) bool {
	from := by.ViewAt.Add(-fitness.HourWindows * k.c.Policy.Window())
	hasCrashed := func(other *Host) bool { return other != h && other.hasCrashedBetween(from, k.c.Now) }
	return h.wasSparedBy(by) || slices.ContainsFunc(k.c.Hosts, hasCrashed)
}
