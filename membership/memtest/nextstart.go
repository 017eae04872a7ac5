package memtest

import (
	"math/rand"

	"suffrage/fitness"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
)

// firstProblemSeed is the first seed in which hosts get problems with K3s's next start. Smaller seeds keep their runs,
// because tests have stored what they find.
const firstProblemSeed = 2 * firstUndoSeed

// problemCodes are the problems that the model draws. Only the last one is harmless.
var problemCodes = []string{distro.TokenWrong, distro.TokenWrong, distro.ServerGone, distro.K3sCrashing, distro.TokenIgnored}

// newProblemRand returns the random numbers for K3s's problems, or nil if the seed has none. They are a stream of their
// own, so they take no draw away from the other faults.
func newProblemRand(seed int64) *rand.Rand {
	if seed < firstProblemSeed || seed >= firstCrashSeed {
		return nil
	}
	return rand.New(rand.NewSource(-seed))
}

// disturbStarts sometimes gives a K3s host a problem, often one that the open operation changes. It also repairs some.
func (s *Sim) disturbStarts() {
	if s.k3s == nil || s.problemRand == nil {
		return
	}
	draw := s.problemRand.Intn

	for _, h := range s.Hosts {
		if h.problem != "" && draw(30) == 0 {
			s.setProblem(h, "")
		}
	}

	targets, odds := s.Hosts, 40
	if op := s.Lease.Open; op != nil && draw(4) > 0 {
		targets, odds = s.hostsOf(*op), 15
	}
	if h := targets[draw(len(targets))]; h.problem == "" && draw(odds) == 0 {
		s.setProblem(h, problemCodes[draw(len(problemCodes))])
	}
}

// repairProblems repairs the K3s of every host.
func (c *Cluster) repairProblems() {
	for _, h := range c.Hosts {
		c.setProblem(h, "")
	}
}

// hostsOf returns the hosts that an operation changes.
func (c *Cluster) hostsOf(op membership.Operation) (hosts []*Host) {
	for _, name := range op.About() {
		hosts = append(hosts, c.Host(name))
	}
	return hosts
}

// setProblem gives a host's K3s the problem with this code. The empty code repairs it. A server that runs goes on.
func (c *Cluster) setProblem(h *Host, code string) {
	if h.problem == code {
		return
	}

	c.Logf("%s: its K3s has the problem %q", h.Name, code)
	if h.wouldNotStart() {
		h.repairedAt = c.justAfterNow()
	}
	h.problem, h.problemAt = code, c.justAfterNow()
}

// failsStart reports whether a problem keeps the host's K3s down.
func (h *Host) failsStart() bool { return h.problem != "" && h.problem != distro.TokenIgnored }

// wouldNotStart reports whether a restart would leave the host's K3s down. A restart cures a crash.
func (h *Host) wouldNotStart() bool { return h.failsStart() && h.problem != distro.K3sCrashing }

// wasSparedBy reports whether the caller may have had to leave the host's server running.
func (h *Host) wasSparedBy(by *Caller) bool {
	return h.wouldNotStart() || h.repairedAt.After(by.ViewAt)
}

// reportedProblems returns what the host's agent reports about K3s.
func (h *Host) reportedProblems() []fitness.K3sProblem {
	if h.problem == "" {
		return nil
	}
	return []fitness.K3sProblem{{Code: h.problem, FailsStart: h.failsStart(), Text: h.Name + " has " + h.problem, Next: "repair it"}}
}

// checkWouldStart requires that nobody stops a running server whose next start was known to fail.
func (k *checker) checkWouldStart(h *Host, by *Caller) {
	wasKnown := h.wouldNotStart() && !h.problemAt.After(by.ViewAt)
	if wasKnown && h.Running && h.wasSeenBy(by) {
		k.fail("%s is stopped, although it would not start again: %s", h.Name, h.problem)
	}
}

// checkChosen requires that a host is neither chosen for a vote nor told to join while its K3s is known to fail.
func (k *checker) checkChosen(h *Host, by *Caller) {
	if h != nil && h.failsStart() && !h.problemAt.After(by.ViewAt) {
		k.fail("%s is chosen for a vote, although its K3s would not start: %s", h.Name, h.problem)
	}
}
