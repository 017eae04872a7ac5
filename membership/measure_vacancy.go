package membership

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// candidates returns the eligible hosts that have no member, sorted.
func (a *assessment) candidates() []string {
	return only(a.names, func(name string) bool { return a.hosts[name].Mark.IsEligible() && !a.listed[name] })
}

// mayBecomeEligible reports whether a host is eligible, or only lacks a mark.
func (a *assessment) mayBecomeEligible(host string) bool {
	mark := a.hosts[host].Mark
	return mark.IsEligible() || !mark.IsManaged()
}

// vacancy is the place that a candidate would take.
type vacancy struct {
	out     string   // the voter that leaves, or "" if the fleet grows
	staying []string // the other voters
	// beside are the voters that a candidate is judged beside: those that stay, without those that
	// are known to be slow. A slow pair with a slow voter says nothing about the candidate.
	// Beside two slow voters of five, no candidate would be fast to all, and the fleet would keep
	// both. On the way to a destination, they are the destination's core.
	beside []string
	// tolerated are the signals whose limit the candidate may miss.
	tolerated []fitness.Signal
}

// latencySignals are the signals that the expected cost covers.
var latencySignals = []fitness.Signal{fitness.RTT, fitness.WALFsync, fitness.BackendCommit}

// vacancyOf returns the place that a voter would leave, or an additional place if out is "".
func (a *assessment) vacancyOf(out string) vacancy {
	staying := lists.Without(a.voters, []string{out})
	return vacancy{out: out, staying: staying, beside: lists.Without(staying, slices.Concat(a.knownSlowVoters(), a.votersSlowToOthers()))}
}

// knownSlowVoters returns the voters that are excused, or certainly were slow within the window.
func (a *assessment) knownSlowVoters() []string {
	return slices.Concat(a.blame.Certain, a.blameRecent.Certain, a.excused)
}

// votersSlowToOthers returns the voters that other hosts find slow. If two voters are slow with each other,
// neither is certainly to blame. With fewer than three voters the slow one cannot be moved, so it
// must not keep out the third.
func (a *assessment) votersSlowToOthers() []string {
	slow := only(a.blame.Suspects, func(s fitness.Suspect) bool { return s.By == "witnesses" })
	return each(slow, func(s fitness.Suspect) string { return s.Host })
}
