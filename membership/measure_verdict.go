package membership

import (
	"slices"

	"suffrage/fitness"
)

// isWitness reports whether the owner keeps a voter from leading.
func (a *assessment) isWitness(host string) bool {
	h := a.hosts[host]
	return h != nil && h.Mark.IsWitness()
}

// isExcused reports whether a host may be slow or silent, and makes no other host look slow. It is a
// witness that the others form a quorum without, so nothing waits for it. Or it is in maintenance and
// does not answer.
func (a *assessment) isExcused(host string) bool { return slices.Contains(a.excuses, host) }

// findExcused returns the hosts that may be slow or silent: those in maintenance that do not answer, and the
// witnesses while the other voters are a quorum.
func (a *assessment) findExcused() []string {
	var out []string
	for _, d := range a.in.Downtimes() {
		if a.in.View.isSilent(d.Host) {
			out = append(out, d.Host)
		}
	}
	others := 0
	for _, m := range respondingVoters(a.in.View) {
		if !a.isWitness(m.Host) {
			others++
		}
	}
	for _, v := range a.voters {
		if a.isWitness(v) && others >= Quorum(len(a.in.View.Voters())) {
			out = append(out, v)
		}
	}
	return out
}

// withoutExcusedReadings leaves out the readings that an excused witness may fail: it may be slow, but not
// cut off.
func (a *assessment) withoutExcusedReadings(host string, readings []fitness.Reading) []fitness.Reading {
	if !a.isExcused(host) {
		return readings
	}
	return only(readings, func(r fitness.Reading) bool { return !r.Signal.Spec().Slows() || isCutOff(&r) })
}
